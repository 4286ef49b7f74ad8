#include "replicator/members/short_name.h"

#include <algorithm>

namespace tanist {
namespace {

bool is_short_for(std::string_view typed, std::string_view name) {
    name = name.substr(name.rfind('/') + 1);  // npos + 1 is 0
    name = name.substr(0, name.rfind(':'));
    const bool is_address = name.find_first_not_of("0123456789.") == name.npos;
    return typed == name || (!is_address && typed == name.substr(0, name.find('.')));
}

}  // namespace

Result<std::string> expand_short_name(const std::vector<std::string>& names,
                                      const std::string& typed) {
    if (typed.empty() || std::find(names.begin(), names.end(), typed) != names.end()) return typed;
    const std::string* found = nullptr;
    for (const std::string& name : names) {
        if (!is_short_for(typed, name)) continue;
        if (found != nullptr) {
            return invalid(typed + " can mean " + *found + " or " + name + "; give the whole name");
        }
        found = &name;
    }
    return found != nullptr ? *found : typed;
}

}  // namespace tanist
