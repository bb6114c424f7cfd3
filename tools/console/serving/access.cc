#include "conclave/console/serving/access.h"

#include <algorithm>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/url.h"

namespace conclave::console {
namespace {

std::string_view authority_of(std::string_view origin) {
  const std::size_t slashes = origin.find("://");
  return slashes == std::string_view::npos ? "" : origin.substr(slashes + 3);
}

std::string host_in(std::string_view authority) {
  if (authority.starts_with('[')) return std::string(authority.substr(1, authority.find(']') - 1));
  return std::string(authority.substr(0, authority.find(':')));
}

bool is_own_host(const AccessRules& rules, const std::string& host) {
  const auto is_it = [&](const std::string& name) { return lower_cased(name) == host; };
  const auto has_it = [&](const std::string& url) { return host_in(authority_of(url)) == host; };
  return !host.empty() && (is_bindable_host(host) || std::ranges::any_of(rules.hosts, is_it) ||
                           std::ranges::any_of(rules.origins, has_it));
}

}  // namespace

Result<std::string> normal_origin(std::string_view url) {
  const std::string lower = normalized_address(trimmed(url));
  const bool is_tls = lower.starts_with("https://");
  std::string_view authority = authority_of(lower);
  authority = authority.substr(0, authority.find_first_of("/?#"));
  if ((!is_tls && !lower.starts_with("http://")) || host_in(authority).empty() ||
      authority.find_first_of("*@ ") != std::string_view::npos) {
    return Error{
        Errc::invalid_argument,
        "\"" + std::string(url) + "\" is not of the form https://HOST or http://HOST:PORT"};
  }
  const std::string_view usual_port = is_tls ? ":443" : ":80";
  if (authority.ends_with(usual_port)) authority.remove_suffix(usual_port.size());
  return (is_tls ? "https://" : "http://") + std::string(authority);
}

std::optional<http::Response> cross_site_refusal(const AccessRules& rules,
                                                 const http::Request& request) {
  const std::string authority = lower_cased(request.header("host").value_or(""));
  if (!is_own_host(rules, host_in(authority))) {
    return http::text_response(421, "this console is not known as \"" + authority +
                                        "\"; if it should be, name its URL with --origin");
  }
  if (const auto given = request.header("origin")) {
    const std::string origin = lower_cased(*given);
    if (authority_of(origin) != authority && !std::ranges::contains(rules.origins, origin)) {
      return http::text_response(403, "pages of " + origin + " may not use this console; if that" +
                                          " is its own address, name it with --origin");
    }
  }
  // Browsers often omit Origin, so check Sec-Fetch-Site. Other sites may link to the page itself.
  const std::string_view site = request.header("sec-fetch-site").value_or("none");
  const bool opens_page = request.method == "GET" && request.path.ends_with('/') &&
                          request.header("sec-fetch-dest") == "document";
  if (site != "none" && site != "same-origin" && !opens_page) {
    return http::text_response(403, "pages of other sites may not use this console");
  }
  // Require JSON. A form cannot send it, and a cross-origin script would need CORS permission.
  if (request.method != "GET" &&
      !request.header("content-type").value_or("").starts_with("application/json")) {
    return http::text_response(415, "the body must be application/json");
  }
  return std::nullopt;
}

std::string action_refusal(const AccessRules& rules, bool is_logged_in) {
  if (rules.read_only) return "this console was started with --read-only";
  if (is_logged_in || rules.listens_on_loopback || rules.allows_anonymous) return {};
  return "this console does not listen on loopback, so actions need a login or --allow-actions";
}

http::Response with_protections(http::Response response) {
  response.headers.insert(
      response.headers.end(),
      {{"Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        "require-trusted-types-for 'script'"},
       {"Cross-Origin-Resource-Policy", "same-origin"},
       {"Cross-Origin-Opener-Policy", "same-origin"},
       {"Referrer-Policy", "same-origin"},
       {"Cache-Control", "no-store"}});
  return response;
}

}  // namespace conclave::console
