#include "conclave/base/text/url.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <arpa/inet.h>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"

namespace conclave {
namespace {

Error malformed(std::string_view text, std::string_view what) {
  return {Errc::invalid_argument, "\"" + std::string(text) + "\" " + std::string(what)};
}

constexpr std::string_view kForm = "is not of the form http://host:port";

// In lower case; empty if there is none.
std::string scheme_of(std::string_view text) {
  const std::size_t end = text.find("://");
  return lower_cased(text.substr(0, end == std::string_view::npos ? 0 : end));
}

Result<std::vector<Url>> parse_list(std::string_view text, Result<Url> (*parse)(std::string_view)) {
  std::vector<Url> urls;
  for (const std::string_view part : split_at(text, ',')) {
    Result<Url> url = parse(part);
    if (!url) return url.error();
    urls.push_back(*std::move(url));
  }
  return urls;
}

}  // namespace

std::string Url::address() const {
  if (is_local()) return socket_path;
  const bool is_ipv6 = host.contains(':');
  return (is_ipv6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

Result<Url, std::string_view> parse_host_and_port(std::string_view text) {
  using namespace std::string_view_literals;
  if (text.ends_with('/')) text.remove_suffix(1);
  if (text.find_first_of("/?#@ ") != text.npos) return "has more than a host and a port"sv;
  const std::size_t colon = text.rfind(':');
  if (colon == text.npos || text.ends_with(']')) return "has no port; host:port is expected"sv;
  const auto port = parse_integer<std::uint16_t>(text.substr(colon + 1));
  if (!port) return "has a port that is not a number from 0 to 65535"sv;
  std::string_view host = text.substr(0, colon);
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  if (has_brackets) host = host.substr(1, host.size() - 2);
  if (host.empty()) return "has no host"sv;
  if (host.find_first_of(has_brackets ? "[]" : ":[]") != host.npos) {
    return "has an IPv6 address that is not in one pair of brackets"sv;
  }
  return Url{"", std::string(host), *port};
}

Result<Url> parse_url(std::string_view text) {
  text = trimmed(text);
  if (!text.contains("://")) return malformed(text, kForm);
  const std::string scheme = scheme_of(text);
  if (scheme != "http" && scheme != "https") {
    return malformed(text, "has a scheme that is neither http nor https");
  }
  auto url = parse_host_and_port(text.substr(scheme.size() + 3));
  if (!url) return malformed(text, url.error());
  const bool is_ipv6 = url->host.contains(':') && is_bindable_host(url->host);
  if (text.contains('[') && !is_ipv6) return malformed(text, kForm);
  url->scheme = scheme;
  return *std::move(url);
}

Result<Url> parse_host_port_or_url(std::string_view text) {
  return text.contains("://") ? parse_url(text) : parse_url("http://" + std::string(text));
}

Result<Url> parse_client_url(std::string_view text) {
  text = trimmed(text);
  const std::string scheme = scheme_of(text);
  if (scheme != "unix" && scheme != "unixs") return parse_url(text);
  Url url{scheme, "", 0, std::string(text.substr(scheme.size() + 3))};
  if (!url.is_local()) return malformed(text, "has no path");
  return url;
}

Result<std::vector<Url>> parse_urls(std::string_view text) {
  return parse_list(text, parse_url);
}

Result<std::vector<Url>> parse_client_urls(std::string_view text) {
  return parse_list(text, parse_client_url);
}

std::vector<std::string> url_texts(const std::vector<Url>& urls) {
  std::vector<std::string> texts;
  texts.reserve(urls.size());
  for (const Url& url : urls) texts.push_back(url.text());
  return texts;
}

bool is_bindable_host(const std::string& host) {
  in6_addr address{};
  return host == "localhost" || inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

bool is_wildcard_host(const std::string& host) {
  return host == "0.0.0.0" || normalized_host(host) == "::";
}

Url advertised_url(Url url) {
  if (is_wildcard_host(url.host)) url.host = "localhost";
  return url;
}

std::string percent_encoded(std::string_view text, std::string_view also) {
  std::string encoded;
  for (const char c : text) {
    if (absl::ascii_isprint(c) && !also.contains(c)) {
      encoded += c;
    } else {
      encoded += '%' + absl::AsciiStrToUpper(hex_encoded({&c, 1}));
    }
  }
  return encoded;
}

std::string percent_decoded(std::string_view text) {
  std::string decoded;
  while (!text.empty()) {
    const bool may_be_encoded = text[0] == '%' && text.size() >= 3;
    const auto byte =
        may_be_encoded ? parse_integer<unsigned char>(text.substr(1, 2), 16) : std::nullopt;
    decoded += byte ? static_cast<char>(*byte) : text[0];
    text.remove_prefix(byte ? 3 : 1);
  }
  return decoded;
}

Result<std::vector<NamedUrls>> parse_named_urls(std::string_view text) {
  std::vector<NamedUrls> all;
  while (!text.empty()) {
    const std::string_view part = take_until(text, ',');
    const std::size_t equals = part.find('=');
    Result<Url> url = parse_url(part.substr(equals == std::string_view::npos ? 0 : equals + 1));
    if (equals == std::string_view::npos || equals == 0 || !url) {
      return Error{Errc::invalid_argument,
                   "\"" + std::string(part) + "\" is not of the form NAME=http://host:port"};
    }
    const std::string name(part.substr(0, equals));
    auto named = std::ranges::find(all, name, &NamedUrls::name);
    if (named == all.end()) named = all.insert(all.end(), {name, {}});
    named->urls.push_back(*std::move(url));
  }
  return all;
}

}  // namespace conclave
