#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/render/names.h"
#include "conclave/render/template.h"

namespace conclave::render {

// A node in the tree of a parsed template. template.cc builds the tree, and filler.cc renders it.
struct Template::Part {
  enum class Kind : std::uint8_t { text, line_end, variable, section, inverted };
  Kind kind = Kind::text;
  std::string text{};  // the literal text, or the name inside a {{tag}}
  int line = 0;
  std::vector<const Field*> fields{};  // the fields that the name before any dot may refer to
  std::string member{};                // the rest of a dotted name, such as "a.b" in value.a.b
  std::vector<Part> parts{};
  bool is_json = false;
  // True if this section may use a name that is neither a field of its item nor a --set value.
  bool uses_outer_scope = false;
};

// Builds a template error. `what` may quote the template, so its control characters become spaces.
inline Error error_at(int line, std::string what) {
  std::ranges::replace_if(
      what, [](unsigned char c) { return c < 0x20; }, ' ');
  return {Errc::invalid_argument, "line " + std::to_string(line) + ": " + what};
}

inline std::string tag_text(const Template::Part& part) {
  return "\"" + part.text.substr(0, 60) + "\"";
}

}  // namespace conclave::render
