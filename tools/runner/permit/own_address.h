#pragma once

#include <string>

namespace conclave::runner {

// Whether `host`, an IP address or a name in its canonical form, is known not to be this machine.
// It may block for as long as the name servers take, and is false if they do not answer.
bool is_foreign_host(const std::string& host);

}  // namespace conclave::runner
