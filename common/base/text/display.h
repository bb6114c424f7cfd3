#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/strings/str_join.h>

#include "conclave/base/clock.h"

// Pieces of messages for people.
namespace conclave {

// The text with "?" for control characters, which could steer the reader's terminal.
std::string printable(std::string text);
// The texts, separated by `between`.
template <class Texts>
std::string joined(const Texts& texts, std::string_view between) {
  const auto append = [](std::string* out, const auto& text) { *out += text; };
  return absl::StrJoin(texts, absl::string_view(between.data(), between.size()), append);
}
// A word quoted for a shell, within single quotes if necessary.
std::string shell_word(std::string_view word);
// A word for bash and zsh that shows every byte in printable ASCII: $'data\r'.
std::string bash_word(const std::string& word);
// "1.679708ms", "2s"
std::string go_duration(Duration duration);
// Reads a time that is not negative, as Go writes it: "1h30m", "1.5s". A huge one is clamped.
std::optional<Duration> parse_go_duration(std::string_view text);
// A time in seconds since 1970, in a format of strftime().
std::string utc_text(std::int64_t seconds, const char* format = "%Y-%m-%dT%H:%M:%SZ");
// "3 s", "12 min", "5 h", "2 d"
std::string age_text(std::chrono::milliseconds age);

}  // namespace conclave
