#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave {

// An address: http://host:port or https://host:port for members. Clients may also be served on a
// local socket: unix://path or, with TLS, unixs://path.
struct Url {
  std::string scheme;  // in lower case
  std::string host;    // an IPv6 address without its brackets
  std::uint16_t port = 0;
  std::string socket_path{};  // only for a local socket, which has no host or port

  bool is_tls() const { return scheme == "https" || scheme == "unixs"; }
  bool is_local() const { return !socket_path.empty(); }
  std::string address() const;  // host:port, as resolvers take it, or the path
  std::string text() const { return scheme + "://" + address(); }

  friend bool operator==(const Url&, const Url&) = default;
};

// Parses HOST:PORT or [ADDRESS]:PORT, and one "/" after it, into a Url without a scheme. The error
// completes a sentence about the text: "has no host".
Result<Url, std::string_view> parse_host_and_port(std::string_view text);

// Parses a member's URL. Like etcd, accepts blanks around it and capital letters in the scheme.
// Errors: Errc::invalid_argument; the message says what is wrong but not where the text came from.
Result<Url> parse_url(std::string_view text);
// The same, but also takes HOST:PORT, which stands for http://HOST:PORT.
Result<Url> parse_host_port_or_url(std::string_view text);
// Parses a URL that clients are served on, which may also be a local socket.
Result<Url> parse_client_url(std::string_view text);

// Parse a comma-separated list of at least one URL.
Result<std::vector<Url>> parse_urls(std::string_view text);
Result<std::vector<Url>> parse_client_urls(std::string_view text);

std::vector<std::string> url_texts(const std::vector<Url>& urls);

// True for "localhost" and for IP addresses: hosts that a server can bind to without a resolver.
bool is_bindable_host(const std::string& host);

// True for the addresses that mean "every address of this machine".
bool is_wildcard_host(const std::string& host);

// The URL that clients are told for a socket that listens on `url`. Clients cannot connect to a
// wildcard address, so "localhost" replaces it.
Url advertised_url(Url url);

// Writes %XX for each byte that is not printable ASCII, and for those in `also`.
std::string percent_encoded(std::string_view text, std::string_view also);
// Reverses that. A percent sign without two hex digits after it stays as it is.
std::string percent_decoded(std::string_view text);

struct NamedUrls {
  std::string name;
  std::vector<Url> urls;
};
// Parses NAME=URL,NAME=URL,… A name may occur several times, with another URL each time. The result
// is in the order in which the names first occur. Errors: Errc::invalid_argument, naming the part
// that is malformed.
Result<std::vector<NamedUrls>> parse_named_urls(std::string_view text);

}  // namespace conclave
