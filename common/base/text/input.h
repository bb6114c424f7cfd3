#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace conclave {

// Flags and variables that were copied from files or web pages may contain invisible characters.
// The command and the server remove those characters with the functions below.

struct InvisibleCharacter {
  std::string_view bytes;
  std::string_view name;
  bool may_be_inside;  // whether it is allowed inside a name
};
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
inline constexpr InvisibleCharacter kInvisibleCharacters[] = {
    {" ", "a blank", true},
    {"\t", "a tab", false},
    {"\r", "a line end", false},
    {"\n", "a line end", false},
    {kByteOrderMark, "a byte order mark (U+FEFF)", false},
    {"\xc2\xa0", "a no-break space (U+00A0)", true},
    {"\xc2\xad", "a soft hyphen (U+00AD)", false},
    {"\xc2\x85", "a line end (U+0085)", false},
    {"\xe2\x80\x8b", "a space without width (U+200B)", false},
    {"\xe2\x80\x8e", "a direction mark (U+200E)", true},
    {"\xe2\x80\x8f", "a direction mark (U+200F)", true},
    {"\xe2\x80\xa8", "a line end (U+2028)", false},
    {"\xe2\x80\xa9", "a line end (U+2029)", false},
    {"\xe2\x80\xaa", "a direction mark (U+202A)", true},
    {"\xe2\x80\xac", "a direction mark (U+202C)", true},
    {"\xe2\x80\xaf", "a no-break space (U+202F)", true},
    {"\xe2\x81\xa0", "a word joiner (U+2060)", false},
    {"\xe3\x80\x80", "a wide space (U+3000)", true},
};

// For an address, a number, a time or a choice: removes all invisible characters around it.
inline std::string_view without_padding(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const InvisibleCharacter& each : kInvisibleCharacters) {
      if (text.starts_with(each.bytes)) text.remove_prefix(each.bytes.size());
      if (text.ends_with(each.bytes)) text.remove_suffix(each.bytes.size());
    }
  }
  return text;
}

inline std::string_view without_line_end(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  return text;
}

// For a text in which blanks count, such as a path: removes a byte order mark and one line end.
inline std::string_view as_line(std::string_view text) {
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  return without_line_end(text);
}

// For a list: removes the padding, and lets line ends separate the items as commas do.
inline std::string as_list(std::string_view text) {
  std::string list(without_padding(text));
  std::ranges::replace(list, '\n', ',');
  return list;
}

// Names an invisible character beyond ASCII in the text, such as "a no-break space (U+00A0)".
// Returns an empty text if there is none.
inline std::string invisible_character_in(std::string_view text) {
  for (const InvisibleCharacter& each : kInvisibleCharacters) {
    if (each.bytes.size() > 1 && text.find(each.bytes) != text.npos) return std::string(each.name);
  }
  return {};
}

// Appends the name of an invisible character to an error, since the quoted input looks correct.
inline std::string naming_invisible_character(std::string text) {
  const std::string name = invisible_character_in(text);
  if (name.empty() || text.find(name) != text.npos) return text;
  return text + " (the input has " + name + ")";
}

}  // namespace conclave
