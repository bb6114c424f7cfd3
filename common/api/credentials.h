#pragma once

#include <string>

namespace conclave::api {

// The proof of identity that a client sends with a call. While authentication is off, the server
// does not look at it.
struct Credentials {
  std::string token{};  // from Authenticate
  std::string
      certificate_name{};  // the common name in its certificate, if that may stand for a user
  bool is_member = false;  // the member itself reads, and needs no rights
};

}  // namespace conclave::api
