#include "conclave/conclaved/flag_values.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"

namespace conclave::server {

std::optional<std::uint64_t> parse_number(std::string_view text, std::uint64_t max) {
  const auto value = parse_integer<std::uint64_t>(text);
  return value && *value <= max ? value : std::nullopt;
}

std::optional<bool> parse_bool(std::string_view text) {
  const std::string lower = lower_cased(text);
  if (lower == "true" || lower == "t" || lower == "1") return true;
  if (lower == "false" || lower == "f" || lower == "0") return false;
  return std::nullopt;
}

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  const std::optional<Duration> time = parse_go_duration(text);
  if (!time || *time > std::chrono::days(100 * 365)) return std::nullopt;
  return std::chrono::floor<std::chrono::milliseconds>(*time);
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> parts = absl::StrSplit(std::string(text), ',', absl::SkipWhitespace());
  for (std::string& part : parts) absl::StripAsciiWhitespace(&part);
  return parts;
}

}  // namespace conclave::server
