#pragma once

#include <string>
#include <vector>

namespace conclave::front {

// Which requests other than gRPC are served. "*" stands for all.
struct WebAccess {
  bool has_api = true;                    // the API in JSON; else there are only pages
  std::vector<std::string> origins{"*"};  // web sites whose pages may read answers
  // The host names that requests may use, as a defence against DNS rebinding. The server skips this
  // check over TLS, where the certificate prevents the attack.
  std::vector<std::string> hosts{"*"};
};

}  // namespace conclave::front
