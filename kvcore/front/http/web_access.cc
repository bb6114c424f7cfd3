#include "conclave/front/http/web_access.h"

#include <algorithm>

#include "conclave/base/text/address_spelling.h"

namespace conclave::front {
namespace {

bool is_same_name(std::string_view left, std::string_view right) {
  return normalized_address(left) == normalized_address(right);
}

// Removes the scheme's default port and a trailing slash, which browsers never put in Origin.
std::string_view as_browsers_write(std::string_view origin) {
  if (origin.ends_with('/')) origin.remove_suffix(1);
  const std::string_view usual = is_same_name(origin.substr(0, 6), "https:") ? ":443" : ":80";
  if (origin.ends_with(usual)) origin.remove_suffix(usual.size());
  return origin;
}

}  // namespace

bool WebAccess::allows_any_origin() const {
  return std::ranges::contains(origins, "*");
}

bool WebAccess::allows_origin(std::string_view origin) const {
  return origin.empty() || std::ranges::any_of(origins, [origin](const std::string& listed) {
           return listed == "*" ||
                  is_same_name(as_browsers_write(listed), as_browsers_write(origin));
         });
}

bool WebAccess::allows_host(std::string_view authority) const {
  // The colons of an IPv6 address are in brackets.
  const std::size_t colon = authority.rfind(':');
  const bool has_port =
      colon != std::string_view::npos && authority.find(']', colon) == std::string_view::npos;
  const std::string_view host = has_port ? authority.substr(0, colon) : authority;
  return std::ranges::any_of(hosts, [host](const std::string& listed) {
    return listed == "*" || is_same_name(listed, host);
  });
}

}  // namespace conclave::front
