#include "conclave/client/settings/duration_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <string>
#include <system_error>

#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/text.h"

namespace conclave::client {
namespace {

constexpr double kDay_ms = 86'400'000;
// Added to the present in nanoseconds, a much longer time would overflow.
constexpr double kLongest_ms = 100 * 365 * kDay_ms;

struct TimeUnit {
  std::string_view names;  // each between blanks
  double milliseconds;
};
constexpr TimeUnit kTimeUnits[] = {{" ns ", 1e-6},
                                   {" us \u00b5s \u03bcs ", 1e-3},
                                   {" ms msec ", 1},
                                   {" s sec secs second seconds ", 1000},
                                   {" m min mins minute minutes ", 60'000},
                                   {" h hr hrs hour hours ", 3'600'000},
                                   {" d day days ", kDay_ms},
                                   {" w week weeks ", 7 * kDay_ms}};

// 0: there is no such unit. Capitals are taken, but "M" is a month to many.
double milliseconds_of(std::string_view unit) {
  if (unit == "M") return 0;
  const std::string word = " " + lower_cased(unit) + " ";
  for (const TimeUnit& known : kTimeUnits) {
    if (known.names.contains(word)) return known.milliseconds;
  }
  return 0;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  text = trimmed(text);
  if (text.empty()) return std::nullopt;
  double total_ms = 0;
  for (bool is_first = true; !text.empty(); is_first = false) {
    double amount = 0;
    const auto [end, failure] =
        std::from_chars(text.data(), text.data() + text.size(), amount, std::chars_format::fixed);
    if (failure != std::errc() || amount < 0 || !std::isfinite(amount)) return std::nullopt;
    text = trimmed(text.substr(static_cast<std::size_t>(end - text.data())));
    const std::string_view unit = text.substr(0, text.find_first_of(" \t.0123456789"));
    const double unit_ms = is_first && text.empty() ? 1000 : milliseconds_of(unit);
    if (unit_ms == 0) return std::nullopt;
    total_ms += amount * unit_ms;
    text = trimmed(text.substr(unit.size()));
  }
  // To many flags 0 means "not at all" or "no limit", which a short time does not.
  if (total_ms == 0) return std::chrono::milliseconds(0);
  return std::chrono::milliseconds(std::llround(std::clamp(total_ms, 1.0, kLongest_ms)));
}

}  // namespace conclave::client
