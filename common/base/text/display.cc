#include "conclave/base/text/display.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <absl/time/time.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/terminal_text.h"

namespace conclave {

std::string printable(std::string text) {
  text = without_steering(text);
  return text;
}

std::string shell_word(std::string_view word) {
  constexpr std::string_view plain =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./:=,@%+-";
  if (!word.empty() && word.find_first_not_of(plain) == std::string_view::npos) {
    return std::string(word);
  }
  return "'" + absl::StrReplaceAll(std::string(word), {{"'", "'\\''"}}) + "'";
}

std::string bash_word(const std::string& word) {
  // Write quotes as hex escapes: in a shell without $'…', an escaped quote would end the word.
  return "$'" + absl::StrReplaceAll(absl::CHexEscape(word), {{"\\'", "\\x27"}}) + "'";
}

std::string go_duration(Duration duration) {
  const auto count = static_cast<double>(duration.count());
  const auto decimal = [](double value) {
    char digits[64];
    return std::string(digits,
                       std::to_chars(digits, digits + 64, value, std::chars_format::fixed).ptr);
  };
  if (count == 0) return "0s";
  if (count < 1e3) return decimal(count) + "ns";
  if (count < 1e6) return decimal(count / 1e3) + "µs";
  return count < 1e9 ? decimal(count / 1e6) + "ms" : decimal(count / 1e9) + "s";
}

std::optional<Duration> parse_go_duration(std::string_view text) {
  // Abseil also reads a sign and "inf", but not "µs".
  if (text.find_first_of(".0123456789") != 0) return std::nullopt;
  const std::string plain = absl::StrReplaceAll(std::string(text), {{"µs", "us"}});
  absl::Duration time;
  if (!absl::ParseDuration(plain, &time)) return std::nullopt;
  return absl::ToChronoNanoseconds(time);
}

std::string utc_text(std::int64_t seconds, const char* format) {
  return absl::FormatTime(format, absl::FromUnixSeconds(seconds), absl::UTCTimeZone());
}

std::string age_text(std::chrono::milliseconds age) {
  const std::int64_t seconds = std::max<std::int64_t>(0, age.count() / 1000);
  if (seconds < 60) return formatted("{} s", seconds);
  if (seconds < 3600) return formatted("{} min", seconds / 60);
  if (seconds < 86'400) return formatted("{} h", seconds / 3600);
  return formatted("{} d", seconds / 86'400);
}

}  // namespace conclave
