#include "replicator/store/aws_account.h"

#include <map>
#include <sstream>

#include <mutex>
#include <set>
#include "replicator/config/trust.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr uint64_t kProfileBytesMax = 1u << 20;
using Profile = std::map<std::string, std::string>;

std::string trimmed(const std::string& text) {
    const size_t first = text.find_first_not_of(" \t\r");
    if (first == std::string::npos) return "";
    return text.substr(first, text.find_last_not_of(" \t\r") - first + 1);
}

// Adds the values of one section that `profile` does not have yet. The file may be absent.
Status read_profile(const std::string& path, const std::string& name, Profile& profile) {
    const Result<Bytes> bytes = read_trusted_file(path, kProfileBytesMax);
    if (!bytes) return bytes.error().code == Errc::not_found ? ok_status() : bytes.error();
    std::istringstream lines(std::string(bytes->begin(), bytes->end()));
    bool inside = false;
    for (std::string line; std::getline(lines, line);) {
        line = trimmed(line);
        if (line.starts_with('[')) {
            inside =
                line.starts_with("[" + name + "]") || line.starts_with("[profile " + name + "]");
        } else if (const size_t equals = line.find('='); inside && equals != std::string::npos) {
            profile.emplace(trimmed(line.substr(0, equals)), trimmed(line.substr(equals + 1)));
        }
    }
    return ok_status();
}

std::string variable(const char* name) { return from_environment(name).value_or(""); }

std::string first_given(std::initializer_list<std::string> values) {
    for (const std::string& value : values) {
        if (!value.empty()) return value;
    }
    return "";
}

struct AllowedBuckets {
    std::mutex mutex;
    std::set<std::string> locations;
};

// Never destroyed: the threads of an engine in an application outlive exit().
AllowedBuckets& allowed_buckets() {
    static auto* buckets = new AllowedBuckets;
    return *buckets;
}

bool may_use_environment_keys(const Location& location) {
    const Result<Location> named = parse_location(variable("TANIST_ARCHIVE"));
    if (named && to_string(*named) == to_string(location)) return true;
    const std::lock_guard lock(allowed_buckets().mutex);
    return !has_left_root() || allowed_buckets().locations.contains(to_string(location));
}

}  // namespace

void allow_environment_keys(const Location& location) {
    const std::lock_guard lock(allowed_buckets().mutex);
    allowed_buckets().locations.insert(to_string(location));
}

Result<AwsAccount> find_aws_account(const Location& location) {
    const std::string home = variable("HOME") + "/.aws/";
    const std::string name = first_given({variable("AWS_PROFILE"), "default"});
    const std::string keys =
        first_given({variable("AWS_SHARED_CREDENTIALS_FILE"), home + "credentials"});
    Profile profile;
    Status read = read_profile(keys, name, profile);
    const Status config =
        read_profile(first_given({variable("AWS_CONFIG_FILE"), home + "config"}), name, profile);
    if (read) read = config;
    const bool in_file = variable("AWS_ACCESS_KEY_ID").empty();
    if (!in_file && !may_use_environment_keys(location)) {
        return invalid("a user's file names " + to_string(location) +
                       ", so root's keys are not sent there; name it in root's --config or "
                       "environment, or run this as the database's owner");
    }
    const AwsAccount account{
        .key_id = in_file ? profile["aws_access_key_id"] : variable("AWS_ACCESS_KEY_ID"),
        .secret = in_file ? profile["aws_secret_access_key"] : variable("AWS_SECRET_ACCESS_KEY"),
        .session_token = in_file ? profile["aws_session_token"] : variable("AWS_SESSION_TOKEN"),
        .region = first_given({location.region, variable("AWS_REGION"),
                               variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"}),
        .endpoint = first_given({location.endpoint, variable("AWS_ENDPOINT_URL_S3"),
                                 variable("AWS_ENDPOINT_URL"), profile["endpoint_url"]}),
        .ca_file = first_given({variable("AWS_CA_BUNDLE"), profile["ca_bundle"]})};
    if (!account.key_id.empty() && !account.secret.empty()) return account;
    return invalid("no credentials for S3: " +
                   (read ? keys + " has no keys under [" + name + "]" : read.error().message) +
                   "; correct that file, or start this process again with AWS_ACCESS_KEY_ID and "
                   "AWS_SECRET_ACCESS_KEY");
}

}  // namespace tanist
