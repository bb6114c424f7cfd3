#pragma once

#include "conclave/base/result.h"
#include "conclave/conclaved/flags.h"

namespace conclave::server {

// Makes the self-signed certificates that --auto-tls and --peer-auto-tls ask for, in the data
// directory, and sets their paths in `config`. Errors: Errc::io.
Result<void> make_own_certificates(Config& config);

}  // namespace conclave::server
