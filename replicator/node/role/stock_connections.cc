#include "replicator/node/role/stock_connections.h"

#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr size_t kNamedProcessesMax = 2;  // all notices share 255 bytes
constexpr Nanos kOperatorRestartsWithin = 10min;

// A search reads every descriptor of the machine, and an idle daemon may take only 0.1 % of a core.
Nanos pause_after_search(Nanos took, bool is_urgent) {
    return is_urgent ? std::clamp<Nanos>(100 * took, 2s, 10s)
                     : std::clamp<Nanos>(5000 * took, 20s, 5min);
}

Result<std::vector<WalUser>> find_stock_users(const Layout& layout) {
    if (!layout.is_group()) {
        return find_wal_users(layout.control(), [&](const std::string& name) {
            return std::vector<std::string>(name == base_name(layout.db) ? 1 : 0, layout.db);
        });
    }
    const Patterns patterns = TANIST_TRY(Patterns::read(layout));
    return find_wal_users(layout.control(), [&](const std::string& name) {
        std::vector<std::string> paths;
        for (const std::string& one : patterns.names_with(name))
            paths.push_back(layout.path_of(one));
        return paths;
    });
}

std::string describe_stock_users(const std::vector<WalUser>& users, size_t named_max) {
    if (users.empty()) return "";
    std::string names;
    for (size_t i = 0; i < std::min(users.size(), named_max); ++i)
        names += (i == 0 ? "" : ", ") + printable(users[i].name);
    if (users.size() > named_max)
        names += " and " + std::to_string(users.size() - named_max) + " more";
    return "connections without the extension may stay read-only in " + names +
           "; restart each writer once its node is the primary";
}

}  // namespace

void StockConnections::maintain(const Layout& layout, Control& control, Role role) {
    const bool leads = role == Role::primary;
    const bool watches = leads ? !found_.empty() : role != Role::witness;
    const bool is_urgent = leads ? boot_now() < urgent_until_ : is_asked_.load();
    const bool is_due =
        boot_now() - searched_ >= search_took_ + pause_after_search(search_took_, is_urgent);
    if ((leads && mark_ended_ns_.load() != 0) || (watches && is_due)) search(layout, role);
    control.set_notice(Topic::read_only, leads ? warning() : "");
}

void StockConnections::search(const Layout& layout, Role role) {
    int64_t ended_ns = mark_ended_ns_.load();
    is_asked_ = false;
    searched_ = boot_now();
    Result<std::vector<WalUser>> users = find_stock_users(layout);
    search_took_ = boot_now() - searched_;
    if (!users) return;  // the former result stays until a search works
    if (role == Role::primary) {
        std::erase_if(*users, [&](const WalUser& user) {
            if (ended_ns != 0) return user.started.ns > ended_ns;
            return std::ranges::find(found_, user) == found_.end();
        });
        if (ended_ns != 0 && !users->empty()) {
            note(NoteLevel::warning, describe_stock_users(*users, users->size()),
                 {{"database", layout.named()}});
        }
        if (ended_ns != 0) urgent_until_ = searched_ + kOperatorRestartsWithin;
        mark_ended_ns_.compare_exchange_strong(ended_ns, 0);
    }
    const std::lock_guard lock(mutex_);
    found_ = std::move(*users);
}

std::string StockConnections::warning() {
    is_asked_ = true;
    const std::lock_guard lock(mutex_);
    return describe_stock_users(found_, kNamedProcessesMax);
}

}  // namespace tanist
