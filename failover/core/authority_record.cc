#include "failover/core/authority_record.h"

#include <algorithm>
#include <sstream>

#include "replicator/base/hash.h"

namespace tanist::failover {

std::string to_string(const AuthorityRecord& record) {
    const Policy& policy = record.policy;
    std::ostringstream out;
    out << "tanist=1 group=" << to_string(record.group) << " epoch=" << record.promised.value
        << " holder=" << to_string(record.holder) << " base=" << to_string(record.base)
        << " end=" << record.end.value << " config=" << record.config.epoch.value << ':'
        << record.config.version << " policy=" << policy.id.epoch.value << ':' << policy.id.step
        << " k=" << int{policy.k} << " level=" << static_cast<int>(policy.level)
        << " paused=" << policy.paused << " in_use=" << record.in_use << " write=" << record.writer
        << ':' << record.serial;
    return out.str() + " sum=" + std::to_string(hash64(view_of(out.str())));
}

// The comparison at the end checks the names, the ranges and the sum.
std::optional<AuthorityRecord> parse_authority_record(const std::string& text) {
    std::string words = text;
    std::replace_if(
        words.begin(), words.end(), [](char c) { return c == '=' || c == ':'; }, ' ');
    std::istringstream in(words);
    AuthorityRecord record;
    Policy& policy = record.policy;
    std::string name, version, group, holder;
    int k = 0, level = 0;
    in >> name >> version >> name >> group >> name >> record.promised.value >> name >> holder;
    in >> name >> record.base.epoch.value >> record.base.lsn.value >> name >> record.end.value;
    in >> name >> record.config.epoch.value >> record.config.version;
    in >> name >> policy.id.epoch.value >> policy.id.step >> name >> k >> name >> level;
    in >> name >> policy.paused >> name >> record.in_use >> name >> record.writer >> record.serial;
    parse_hex(group, record.group.bytes.data(), record.group.bytes.size());
    parse_hex(holder, record.holder.bytes.data(), record.holder.bytes.size());
    policy.k = static_cast<uint8_t>(std::clamp<int>(k, 0, kMembersMax - 1));
    policy.level = static_cast<AckLevel>(std::clamp(level, 1, 3));
    if (to_string(record) != text) return std::nullopt;
    return record;
}

}  // namespace tanist::failover
