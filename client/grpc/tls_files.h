#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/client/tls_options.h"

namespace conclave::client {

// The contents of a client's TLS files; empty for a file that is not named.
struct TlsTexts {
  std::string authorities{};
  std::string certificate{};
  std::string key{};

  friend bool operator==(const TlsTexts&, const TlsTexts&) = default;
};

// "the certificate FILE expires at …" if less than 30 days and less than a quarter of its lifetime
// are left, and otherwise empty. Blocks while it reads the file.
std::string expiry_warning(const std::string& cert_file);

// Reads and checks a client's TLS files. gRPC would accept unusable files, and then fail each call
// as if the store were unreachable.
//
// Not thread-safe. Blocks while it reads the files.
class TlsFiles {
 public:
  // Errors: io if a file cannot be read; the message names the file. invalid_argument if only one
  // of certificate and key is given.
  static Result<TlsFiles> read(TlsOptions options);

  // Set if the files were unusable when last read. The error is Errc::io, and names the file.
  const std::optional<Error>& problem() const { return problem_; }
  // Reads the files again, except pipes. While they cannot be used, as between the renewal of a
  // certificate and that of its key, texts() stays as it is. A valid certificate is not replaced by
  // one that has expired or is not valid yet. Returns whether texts() has changed.
  bool refresh();
  const TlsTexts& texts() const { return texts_; }
  // Returns a likely cause of gRPC's `failure`, such as an unusable file or an expired certificate.
  // Returns "" if no cause is known.
  std::string suspicion(std::string_view failure) const;

 private:
  explicit TlsFiles(TlsOptions options) : options_(std::move(options)) {}

  TlsOptions options_;
  TlsTexts read_;   // the contents as last read
  TlsTexts texts_;  // the last usable contents
  std::optional<Error> problem_;
};

}  // namespace conclave::client
