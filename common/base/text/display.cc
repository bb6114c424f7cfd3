#include "conclave/base/text/display.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>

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
  std::string out = "'";
  for (const char letter : word) {
    if (letter == '\'') {
      out += "'\\''";
    } else {
      out += letter;
    }
  }
  return out + "'";
}

std::string go_duration(Duration duration) {
  const auto count = static_cast<double>(duration.count());
  // Prints that many decimals, without the zeros at their end.
  const auto decimal = [](double value, int decimals) {
    std::array<char, 64> digits{};
    std::snprintf(digits.data(), digits.size(), "%.*f", decimals, value);
    std::string text = digits.data();
    while (text.back() == '0') text.pop_back();
    if (text.back() == '.') text.pop_back();
    return text;
  };
  if (count == 0) return "0s";
  if (count < 1e3) return decimal(count, 1) + "ns";
  if (count < 1e6) return decimal(count / 1e3, 3) + "µs";
  if (count < 1e9) return decimal(count / 1e6, 6) + "ms";
  return decimal(count / 1e9, 9) + "s";
}

std::string age_text(std::chrono::milliseconds age) {
  const std::int64_t seconds = std::max<std::int64_t>(0, age.count() / 1000);
  if (seconds < 60) return std::to_string(seconds) + " s";
  if (seconds < 3600) return std::to_string(seconds / 60) + " min";
  if (seconds < 86'400) return std::to_string(seconds / 3600) + " h";
  return std::to_string(seconds / 86'400) + " d";
}

}  // namespace conclave
