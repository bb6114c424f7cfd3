#include "conclave/cli/args/suggestions.h"

#include <algorithm>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/spelling.h"

namespace conclave::cli {
namespace {

// Longer words get no suggestion, because they resemble no command and are slow to compare.
constexpr std::size_t kComparedBytesMax = 100;

}  // namespace

std::string suggested_verb(std::span<const Verb> verbs, std::string_view group,
                           std::string_view typed) {
  if (typed.size() > kComparedBytesMax) return {};
  std::vector<std::string_view> words;
  // Two-word verbs to suggest, such as "lease grant" if the user typed "grant" or "lease-grant".
  std::vector<std::string_view> whole_names;
  for (const Verb& verb : verbs) {
    const std::size_t space = verb.name.find(' ');
    const std::string_view first = verb.name.substr(0, space);
    if (group.empty()) words.push_back(first);
    if (space == std::string_view::npos) continue;
    const std::string_view second = verb.name.substr(space + 1);
    if (first == group) words.push_back(second);
    if (group.empty() && (second == typed || edit_distance(typed, verb.name) <= 1)) {
      whole_names.push_back(verb.name);
    }
  }
  if (!whole_names.empty()) return "; did you mean " + joined(whole_names, " or ") + "?";
  const auto nearest = nearest_word(typed, words);
  if (!nearest) return {};
  return "; did you mean " + std::string(group) + (group.empty() ? "" : " ") +
         std::string(*nearest) + "?";
}

std::string suggested_flag(std::span<const Flag> flags, std::string_view typed) {
  typed = typed.substr(0, typed.find('='));
  typed.remove_prefix(std::min(typed.find_first_not_of('-'), typed.size()));
  // Suggest nothing for one or two letters, which may be short flags of the user's command.
  if (typed.size() < 3 || typed.size() > kComparedBytesMax) return {};
  std::vector<std::string_view> names(flags.size());
  std::ranges::transform(flags, names.begin(), &Flag::name);
  const auto nearest = nearest_word(typed, names);
  return nearest ? "; did you mean --" + std::string(*nearest) + "?" : "";
}

}  // namespace conclave::cli
