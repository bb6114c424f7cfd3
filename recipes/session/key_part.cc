#include "conclave/session/key_part.h"

#include <algorithm>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"

namespace conclave::session {
namespace {

constexpr std::size_t kLongestPart = 256;

}  // namespace

std::string encode_part(std::string_view text) {
  return absl::StrReplaceAll({text.data(), text.size()},
                             {{"/", "%2f"}, {"+", "%2b"}, {"%", "%25"}});
}

std::string decode_part(std::string_view text) {
  return percent_decoded(text);
}

Result<void> check_part(std::string_view field, std::string_view text) {
  const auto wrong = [field](const std::string& what) {
    return Error{Errc::invalid_argument, std::string(field) + " " + what};
  };
  if (text.empty()) return wrong("must not be empty");
  if (text.size() > kLongestPart) {
    return wrong(formatted("must not be longer than {} bytes", kLongestPart));
  }
  if (std::ranges::any_of(text, is_ascii_control))
    return wrong("must not contain control characters");
  return {};
}

std::string hex16(std::uint64_t value) {
  return absl::StrCat(absl::Hex(value, absl::kZeroPad16));
}

}  // namespace conclave::session
