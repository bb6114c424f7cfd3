#pragma once

#include <string>

namespace conclave {

// PEM files. The client uses them for "https://" endpoints and, if any file is set, also for
// endpoints that begin with neither "http://" nor "https://".
struct TlsOptions {
  std::string ca_file{};    // the authorities to trust; empty: those of the system
  std::string cert_file{};  // this client's certificate; give the key, too, or neither
  std::string key_file{};
  std::string server_name{};  // expected in the server's certificate, if not the endpoint's host
};

}  // namespace conclave
