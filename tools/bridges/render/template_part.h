#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/render/names.h"
#include "conclave/render/template.h"

namespace conclave::render {

// A parsed template is a tree of these: template.cc makes it, filler.cc fills it in.
struct Template::Part {
  enum class Kind : std::uint8_t { text, line_end, variable, section, inverted };
  Kind kind = Kind::text;
  std::string text{};  // of a tag, its name
  int line = 0;
  std::vector<const Field*> fields{};  // that the name may stand for, up to its first dot
  std::string member{};                // the name after its first dot
  std::vector<Part> parts{};
  bool is_json = false;
  // A name within it may stand for something outside the section's item, other than --set.
  bool uses_outer_scope = false;
};

// `what` may quote the template, whose line ends must not get into the message.
inline Error error_at(int line, std::string what) {
  std::ranges::replace_if(
      what, [](unsigned char c) { return c < 0x20; }, ' ');
  return {Errc::invalid_argument, "line " + std::to_string(line) + ": " + what};
}

inline std::string tag_text(const Template::Part& part) {
  return "\"" + part.text.substr(0, 60) + "\"";
}

}  // namespace conclave::render
