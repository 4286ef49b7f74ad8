// Base64 with padding (RFC 4648), in which etcd's JSON carries keys and values.
#pragma once

#include <string>

namespace tanist {

std::string to_base64(const std::string& bytes);
std::string from_base64(const std::string& text);  // "" if the text is no Base64

}  // namespace tanist
