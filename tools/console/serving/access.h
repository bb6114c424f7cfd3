#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/http/message.h"

namespace conclave::console {

// Who may look, and who may act. Pure.
struct AccessRules {
  // The names of this machine. "localhost" and IP addresses always pass.
  std::vector<std::string> hosts{};
  // Where browsers find the console behind a proxy, from normal_origin().
  std::vector<std::string> origins{};
  bool listens_on_loopback = true;
  bool admits_network = false;  // other machines may look without a login
  bool read_only = false;
  bool allows_anonymous = false;  // to act without a login on another address than loopback
};

// "https://ops.example" from any URL there. Errors: invalid_argument.
Result<std::string> normal_origin(std::string_view url);

// Why the request is refused: another site's page has sent it, or it is for a name that another
// site may have pointed at this address.
std::optional<http::Response> cross_site_refusal(const AccessRules& rules,
                                                 const http::Request& request);
// Why the visitor may not act at all, for people. Empty: the user's rights decide.
std::string action_refusal(const AccessRules& rules, bool is_logged_in);

// The headers of every answer: the page loads nothing from elsewhere, and no other can embed it.
http::Response with_protections(http::Response response);

}  // namespace conclave::console
