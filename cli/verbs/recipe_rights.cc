#include "conclave/cli/verbs/recipe_rights.h"

#include <string>
#include <string_view>
#include <utility>

#include "conclave/console/reading/recipes.h"

namespace conclave::cli {

std::optional<console::Section> recipe_section_of(const Verb& verb) {
  using console::Section;
  constexpr std::pair<std::string_view, Section> kFirstWords[] = {
      {"lock", Section::locks},        {"unlock", Section::locks},
      {"elect", Section::elections},   {"semaphore", Section::semaphores},
      {"rollout", Section::rollouts},  {"once", Section::jobs},
      {"register", Section::services}, {"discover", Section::services},
      {"override", Section::services}};
  for (const auto& [word, section] : kFirstWords) {
    if (verb.name.substr(0, verb.name.find(' ')) == word) return section;
  }
  return std::nullopt;
}

Error with_needed_rights(const Arguments& arguments, Error error) {
  if (error.reason != ErrorReason::missing_right || arguments.operands.empty()) return error;
  const std::optional<console::Section> section = recipe_section_of(*arguments.verb);
  if (!section) return error;
  const std::string keys = recipe_of(*section).prefixes_of(arguments.operands.front()).front();
  const char* right = arguments.verb->name == "discover" ? "read" : "readwrite";
  error.message += std::string("; the user needs: conclave role grant-permission ROLE ") + right +
                   " '" + keys + "' --prefix";
  return error;
}

}  // namespace conclave::cli
