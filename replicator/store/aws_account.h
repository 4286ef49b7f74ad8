// Finds credentials, region and endpoint where Amazon's own tools look: in the environment, then in
// ~/.aws/credentials and ~/.aws/config. Source: "AWS SDKs and Tools Reference Guide". No program is
// run and no server is asked for them.
#pragma once

#include <string>

#include "replicator/config/location.h"

namespace tanist {

struct AwsAccount {
    std::string key_id;
    std::string secret;
    std::string session_token;  // "": none
    std::string region;
    std::string endpoint;  // "": Amazon's
    std::string ca_file;   // "": the system's certificates
};

// Values of `location` take precedence. Reads the files anew, so that keys can be replaced while a
// daemon runs. invalid: there are no credentials.
Result<AwsAccount> find_aws_account(const Location& location);

// If root works as a user (has_left_root()), the keys in its environment serve only the buckets
// that root itself has named: TANIST_ARCHIVE, and those given here. Any thread.
void allow_environment_keys(const Location& location);

}  // namespace tanist
