#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::tls {

// Converts cipher suite names from their Go or IANA form to an OpenSSL cipher list. Skips TLS 1.3
// suites, which are not configurable.
//
// Errors: Errc::invalid_argument if a suite is unknown (the message says which), or if the list has
// no TLS 1.2 suite.
Result<std::string> cipher_list(const std::vector<std::string>& names);

}  // namespace conclave::tls
