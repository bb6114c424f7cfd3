#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::front {

// Splits the bytes of a request into consecutive JSON values, in whatever pieces the bytes arrive.
// It only finds the end of each value; the parser finds errors within it.
class JsonValues {
 public:
  void add(std::string_view bytes);

  // The next object or array; nothing if it has not arrived completely.
  std::optional<std::string> next();

  // The text that next() has not returned. Blanks before and between values are skipped at once, so
  // they take no memory.
  std::string_view rest() const { return std::string_view(text_).substr(begin_); }

 private:
  void skip_blanks();

  std::string text_;
  std::size_t begin_ = 0;  // of the text that next() has not returned
  std::size_t seen_ = 0;   // how far next() has read
  int depth_ = 0;          // of nested brackets there
  bool is_in_string_ = false;
  bool is_escaped_ = false;
};

}  // namespace conclave::front
