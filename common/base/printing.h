#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <format>
#include <iosfwd>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

// Errors, fences and all of Conclave's enums work with std::format and with streams. If your
// program has its own formatter or operator<< for one of these types, yours is used.
//
//   const std::string line = std::format("{} with fence {}", session.state(), lock->fence());
namespace conclave {

// is_conclave_type() is declared after the concept, so that only types of this namespace find it.
template <class T>
concept HasText = requires(const T& value) {
  is_conclave_type(value);
  to_text(value);
};
void is_conclave_type(const auto& value);

namespace printing_detail {

// Before C++26, only the compiler's name for a function tells the name of an enumerator. GCC and
// Clang end that name with "::enumerator]".
template <auto Value>
constexpr auto name() {
  const std::string_view function = std::source_location::current().function_name();
  const std::string_view last = function.substr(function.rfind("::") + 2);
  const bool is_cast = last.find(')') != std::string_view::npos;
  return is_cast ? std::string_view("unnamed") : last.substr(0, last.size() - 1);
}

template <class Enum, std::size_t... Values>
std::string_view name_among(Enum value, std::index_sequence<Values...>) {
  static constexpr std::array kNames{name<static_cast<Enum>(Values)>()...};
  const auto index = static_cast<std::size_t>(value);
  return index < kNames.size() ? kNames[index] : "unnamed";
}

}  // namespace printing_detail

// Returns the name that an enumerator from 0 to 31 has in the source, or else "unnamed".
template <class Enum>
std::string_view enumerator_name(Enum value) {
  return printing_detail::name_among(value, std::make_index_sequence<32>());
}

// The inverse of enumerator_name().
template <class Enum>
std::optional<Enum> enumerator_named(std::string_view name) {
  for (int number = 0; number < 32 && name != "unnamed"; ++number) {
    if (enumerator_name(static_cast<Enum>(number)) == name) return static_cast<Enum>(number);
  }
  return std::nullopt;
}

// Returns what name_of() returns for this enum, if there is such a function.
template <class Enum>
requires(std::is_enum_v<Enum> && !std::convertible_to<Enum, int>) std::string to_text(Enum value) {
  if constexpr (requires { name_of(value); }) {
    return std::string(name_of(value));
  } else {
    return std::string(enumerator_name(value));
  }
}

template <class Traits, HasText T>
std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& out,
                                             const T& value) {
  return out << to_text(value);
}

}  // namespace conclave

// `Char` is a parameter, so that a program's formatter for all enums is more specialized than this.
template <conclave::HasText T, std::same_as<char> Char>
// NOLINTNEXTLINE(bugprone-std-namespace-modification): the concept admits only our own types
struct std::formatter<T, Char> : std::formatter<std::string_view, char> {
  auto format(const T& value, auto& context) const {
    return std::formatter<std::string_view, char>::format(to_text(value), context);
  }
};
