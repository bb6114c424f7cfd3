#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"

// Pieces of messages for people.
namespace conclave {

// The text with "?" for control characters, which could steer the reader's terminal.
std::string printable(std::string text);
// The texts, separated by `between`.
template <class Texts>
std::string joined(const Texts& texts, std::string_view between) {
  std::string out;
  bool first = true;
  for (const auto& text : texts) {
    if (!first) out += between;
    out += text;
    first = false;
  }
  return out;
}
// A word quoted for a shell, within single quotes if necessary.
std::string shell_word(std::string_view word);
// "1.679708ms", "2s"
std::string go_duration(Duration duration);
// "3 s", "12 min", "5 h", "2 d"
std::string age_text(std::chrono::milliseconds age);

}  // namespace conclave
