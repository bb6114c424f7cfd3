#include "conclave/front/http/head_rules.h"

#include <algorithm>
#include <cstring>

#include "conclave/base/text/numbers.h"

namespace conclave::front {
namespace {

enum Pseudo : std::uint8_t { method = 1, scheme = 2, path = 4, authority = 8 };

bool is_name(std::string_view text) {
  return !text.empty() && std::none_of(text.begin(), text.end(), [](unsigned char byte) {
    return byte <= ' ' || byte == ':' || byte >= 127 || (byte >= 'A' && byte <= 'Z');
  });
}

bool is_value(std::string_view text) {
  // Passes over eight bytes at a time while none of them is '\r' or below.
  constexpr std::uint64_t kOnes = 0x0101010101010101;
  for (std::uint64_t word = 0; text.size() >= sizeof(word); text.remove_prefix(sizeof(word))) {
    std::memcpy(&word, text.data(), sizeof(word));
    if (((word - kOnes * ('\r' + 1)) & ~word & (kOnes * 0x80)) != 0) break;
  }
  return std::none_of(text.begin(), text.end(),
                      [](char byte) { return byte == '\0' || byte == '\r' || byte == '\n'; });
}

}  // namespace

void HeadRules::add(std::string_view name, std::string_view value) {
  if (name.starts_with(':')) {
    add_pseudo(name, value);
  } else {
    has_regular_ = true;
    const bool is_usual = name == "content-type" || name == "user-agent" || name == "te";
    if ((!is_usual && !is_name(name)) || !allows(name, value)) is_broken_ = true;
  }
  if (!is_value(value)) is_broken_ = true;
}

void HeadRules::add_pseudo(std::string_view name, std::string_view value) {
  std::uint8_t field = 0;
  if (name == ":method") {
    field = method;
    is_connect_ = value == "CONNECT";
  } else if (name == ":scheme") {
    field = scheme;
  } else if (name == ":path") {
    field = path;
  } else if (name == ":authority") {
    field = authority;
  }
  const bool is_fine = field != 0 && (pseudo_ & field) == 0 && !has_regular_ &&
                       (!value.empty() || field == authority);
  if (!is_fine) is_broken_ = true;
  pseudo_ |= field;
}

// HTTP/2 forbids fields that describe the connection, since they could mislead a proxy that passes
// the request on by HTTP/1.1.
bool HeadRules::allows(std::string_view name, std::string_view value) {
  if (name == "te") return value == "trailers";
  if (name == "content-length") {
    const auto length = parse_integer<std::uint64_t>(value);
    if (!length || content_length_.value_or(*length) != *length) return false;
    content_length_ = length;
  }
  return name != "upgrade" && name != "connection" && name != "keep-alive" &&
         name != "proxy-connection" && name != "transfer-encoding";
}

bool HeadRules::is_kept() const {
  const int needed = is_connect_ ? method | authority : method | scheme | path;
  return !is_broken_ && (pseudo_ & needed) == needed;
}

}  // namespace conclave::front
