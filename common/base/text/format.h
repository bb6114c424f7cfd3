#pragma once

#include <format>
#include <string>
#include <string_view>
#include <type_traits>

namespace conclave {

namespace format_detail {

// Converts all string types to one type, so that fewer templates are instantiated.
template <class T>
using Plain = std::conditional_t<std::is_convertible_v<T, std::string_view>, std::string_view, T>;

std::string format_any(std::string_view pattern, std::format_args values);

}  // namespace format_detail

// Like std::format, with the pattern checked by the compiler. Prefer this function: a direct call
// of std::format compiles the whole formatter into each source, which costs seconds and 100 kB.
template <class... Values>
std::string formatted(std::format_string<format_detail::Plain<Values>...> pattern,
                      const Values&... values) {
  return format_detail::format_any(
      pattern.get(),
      std::make_format_args(static_cast<const format_detail::Plain<Values>&>(values)...));
}

}  // namespace conclave
