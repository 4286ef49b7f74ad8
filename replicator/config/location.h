// The location of a store: a directory, or a prefix in an S3 bucket. Pure.
#pragma once

#include <string>

#include "replicator/base/result.h"

namespace tanist {

struct Location {
    std::string bucket;    // "": a directory
    std::string path;      // the directory, or the prefix in the bucket; no slash at its end
    std::string endpoint;  // "https://HOST:PORT"; "": from the environment, else Amazon's
    std::string region;    // "": from the environment

    // An operator has chosen this directory to restore from, so root reads it as its owner.
    bool read_as_owner = false;

    Location child(const std::string& name) const;
};

// "DIR", or "s3://BUCKET/PREFIX?endpoint=URL&region=NAME". Prefix and parameters are optional.
Result<Location> parse_location(const std::string& text);
// Returns text that parse_location() accepts. It never holds a secret.
std::string to_string(const Location& location);

// Returns the text before the first `separator`, and leaves what follows it in `text`.
std::string take_until(std::string& text, char separator);

}  // namespace tanist
