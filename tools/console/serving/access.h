#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/http/message.h"

namespace conclave::console {

// The rules for who may view the console, and who may perform actions. This code is pure.
struct AccessRules {
  // The names that the Host header may use. "localhost" and IP addresses are always accepted.
  std::vector<std::string> hosts{};
  // The origins of the proxies in front of the console, in the form that normal_origin() returns.
  std::vector<std::string> origins{};
  bool listens_on_loopback = true;
  bool admits_network = false;  // if true, other hosts may view the console without a login
  bool has_tls = false;         // if true, other hosts may log in even without admits_network
  bool read_only = false;
  bool allows_anonymous = false;  // if true, actions need no login even on a non-loopback address
};

// Returns the origin of a URL, such as "https://ops.example". Errors: invalid_argument.
Result<std::string> normal_origin(std::string_view url);

// Returns an error response if another site's page sent the request (CSRF), or if the request's
// Host header is unknown, as it would be after DNS rebinding. Otherwise returns nullopt.
std::optional<http::Response> cross_site_refusal(const AccessRules& rules,
                                                 const http::Request& request);
// Returns why the console forbids this visitor all actions, or "" if it does not forbid them.
std::string action_refusal(const AccessRules& rules, bool is_logged_in);

// Adds headers that keep the page from loading content from other sites or being embedded in them.
http::Response with_protections(http::Response response);

}  // namespace conclave::console
