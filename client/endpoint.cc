#include "conclave/client/endpoint.h"

#include <string_view>

#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/url.h"

namespace conclave::client {

namespace {

Error malformed(const std::string& text, std::string_view what) {
  return {Errc::invalid_argument, "endpoint \"" + text + "\": " + std::string(what)};
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  const bool there = lower_cased(text.substr(0, prefix.size())) == prefix;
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
  } else if (rest.contains("://")) {
    return malformed(text, "only http://, https://, unix:// and unixs:// are known");
  }
  const auto address = parse_host_and_port(rest);
  if (!address) return malformed(text, "it " + std::string(address.error()));
  if (address->port == 0) return malformed(text, "its port is not a number from 1 to 65535");
  if (address->host.find_first_of("\t\n%,") != std::string::npos) {
    return malformed(text, "its host holds a character that no host has");
  }
  out.host = address->host;
  out.port = address->port;
  return out;
}

}  // namespace conclave::client
