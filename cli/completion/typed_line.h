#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// What may follow on a command line that somebody is typing. Pure.

// A shell's line up to the cursor, without its quoting. Nothing in it is expanded.
struct TypedLine {
  std::vector<std::string> words;  // the whole ones, without the program's name
  std::string begun;               // the word at the cursor
  bool is_in_quotes = false;
};
TypedLine typed_line(std::string_view line);

struct Completion {
  std::string word;
  std::string meaning{};
};

struct Completions {
  std::vector<Completion> completions;      // verbs or flags; not all of them fit the begun word
  const summary::Recipe* recipe = nullptr;  // whose items' names may follow
  std::string before_name{};                // "--service=", or a list's earlier items
  std::vector<std::string> global_flags{};  // those on the line, which say how to reach the store
};
Completions completions_of(const TypedLine& line, std::span<const Verb> verbs);

enum class Shell : std::uint8_t { bash, zsh, fish };
std::optional<Shell> shell_named(std::string_view name);

// A line for each completion that fits. For bash, which inserts it as it is: what is still to be
// typed, escaped. For the others, which quote by themselves: the word, a tab and the meaning.
std::string answer_for(Shell shell, const TypedLine& line,
                       const std::vector<Completion>& completions);

}  // namespace conclave::cli
