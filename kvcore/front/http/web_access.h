#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::front {

// Which requests that a browser can send are served. "*" stands for all.
struct WebAccess {
  bool has_api = true;                 // the API in JSON; else there are only pages
  std::vector<std::string> origins{};  // web sites whose pages may send requests
  // The host names that requests may use, as a defence against DNS rebinding. The server skips this
  // check over TLS, where the certificate prevents the attack.
  std::vector<std::string> hosts{"*"};

  bool allows_any_origin() const;
  // `origin` is the header field. A browser sends it with every request that can change something
  // or whose answer a page can read, so one without it is allowed.
  bool allows_origin(std::string_view origin) const;
  // `authority` is the Host field, with or without a port.
  bool allows_host(std::string_view authority) const;
};

}  // namespace conclave::front
