#include "conclave/client/endpoint.h"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "conclave/base/text/text.h"

namespace conclave::client {

namespace {

Error malformed(const std::string& text, std::string_view what) {
  return {Errc::invalid_argument, "endpoint \"" + text + "\": " + std::string(what)};
}

char lower(char letter) {
  return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  const bool there = text.size() >= prefix.size() &&
                     std::ranges::equal(text.substr(0, prefix.size()), prefix, {}, lower);
  if (there) text.remove_prefix(prefix.size());
  return there;
}

}  // namespace

Result<Endpoint> parse_endpoint(const std::string& text) {
  Endpoint out;
  std::string_view rest = trimmed(text);
  const bool local_tls = take_prefix(rest, "unixs:");
  if (local_tls || take_prefix(rest, "unix:")) {
    if (local_tls) out.scheme = Endpoint::Scheme::https;
    take_prefix(rest, "//");
    while (rest.starts_with("//")) rest.remove_prefix(1);
    if (rest.empty()) return malformed(text, "it has no path");
    out.socket_path = rest;
    return out;
  }
  if (take_prefix(rest, "http://")) {
    out.scheme = Endpoint::Scheme::http;
  } else if (take_prefix(rest, "https://")) {
    out.scheme = Endpoint::Scheme::https;
  } else if (rest.find("://") != std::string_view::npos) {
    return malformed(text, "only http://, https://, unix:// and unixs:// are known");
  }
  if (rest.ends_with('/')) rest.remove_suffix(1);

  const std::size_t colon = rest.rfind(':');
  if (colon == std::string_view::npos || rest.ends_with(']')) {
    return malformed(text, "it has no port; host:port is expected");
  }
  std::string_view host = rest.substr(0, colon);
  const std::string_view port = rest.substr(colon + 1);
  const auto parsed = std::from_chars(port.data(), port.data() + port.size(), out.port);
  if (parsed.ec != std::errc() || parsed.ptr != port.data() + port.size() || out.port == 0) {
    return malformed(text, "its port is not a number from 1 to 65535");
  }
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return malformed(text, "an IPv6 address belongs in brackets");
  }
  if (host.empty()) return malformed(text, "it has no host");
  if (host.find_first_of("/?#@[] \t\n%,") != std::string_view::npos) {
    return malformed(text, "its host holds a character that no host has");
  }
  out.host = host;
  return out;
}

}  // namespace conclave::client
