#include "conclave/conclaved/flag_values.h"

#include <algorithm>
#include <charconv>

#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"

namespace conclave::server {
namespace {

struct Unit {
  std::string_view name;
  double milliseconds;
};

constexpr Unit kUnits[] = {{"ns", 1e-6}, {"us", 1e-3},  {"\u00b5s", 1e-3}, {"ms", 1},
                           {"s", 1000},  {"m", 60'000}, {"h", 3'600'000}};
constexpr double kDurationMax_ms = 3'600'000.0 * 24 * 365 * 100;

}  // namespace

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
  if (text == "0") return std::chrono::milliseconds(0);
  if (text.empty()) return std::nullopt;
  double total_ms = 0;
  while (!text.empty()) {
    double amount = 0;
    const auto [end, error] =
        std::from_chars(text.data(), text.data() + text.size(), amount, std::chars_format::fixed);
    if (error != std::errc() || amount < 0 || text.front() == '-') return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    const std::string_view name = text.substr(0, text.find_first_of("0123456789."));
    const Unit* unit = std::ranges::find(kUnits, name, &Unit::name);
    if (unit == std::end(kUnits)) return std::nullopt;
    total_ms += amount * unit->milliseconds;
    text.remove_prefix(name.size());
  }
  if (!(total_ms <= kDurationMax_ms)) return std::nullopt;
  return std::chrono::milliseconds(static_cast<std::int64_t>(total_ms));
}

std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> parts;
  for (std::string_view part : split_at(text, ',')) {
    while (part.starts_with(' ')) part.remove_prefix(1);
    while (part.ends_with(' ')) part.remove_suffix(1);
    if (!part.empty()) parts.emplace_back(part);
  }
  return parts;
}

}  // namespace conclave::server
