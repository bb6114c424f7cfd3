#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::tls {

struct SelfSigned {
  std::string certificate;  // files in PEM form
  std::string private_key;
};

// Creates a self-signed certificate for these host names and IP addresses in the directory,
// creating that with mode 0700 if needed. Reuses an existing certificate unless it expires within a
// day.
//
// Caveat: such a certificate allows encryption, but does not prove who holds it.
//
// Errors: Errc::io, naming the file.
Result<SelfSigned> self_signed_in(const std::string& directory,
                                  const std::vector<std::string>& hosts,
                                  std::chrono::hours validity);

}  // namespace conclave::tls
