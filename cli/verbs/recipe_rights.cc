#include "conclave/cli/verbs/recipe_rights.h"

#include <string>
#include <string_view>
#include <utility>

#include "conclave/console/reading/recipes.h"
#include "conclave/rollout/entries.h"

namespace conclave::cli {
namespace {

constexpr const char* kGrantCommand = "conclave role grant-permission ROLE ";

// A host gets no right to write the plan, which has the version that all other hosts install.
std::string rights_of_rollout_host(const std::string& name) {
  const rollout::Keys keys(name);
  std::string text = std::string(kGrantCommand) + "read '" + keys.root + "' --prefix";
  for (const auto& [first, end] : keys.host_ranges()) {
    text.append(" && ")
        .append(kGrantCommand)
        .append("write '")
        .append(first)
        .append("' '")
        .append(end)
        .append("'");
  }
  return text +
         "; with --drain-host also read on the prefix '+svc/', and write on the prefix "
         "'+svc/SERVICE/ID/' of each of its instances";
}

}  // namespace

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
  const std::string_view verb = arguments.verb->name;
  if (verb == "rollout run") {
    error.message += "; a host needs: " + rights_of_rollout_host(arguments.operands.front());
    return error;
  }
  const bool only_reads = verb == "discover" || verb == "rollout status" ||
                          verb == "rollout wait" || verb == "rollout watch";
  const bool is_operator = *section == console::Section::rollouts && !only_reads;
  const std::string keys = recipe_of(*section).prefixes_of(arguments.operands.front()).front();
  error.message +=
      std::string(is_operator ? "; an operator, but no host, needs: " : "; the user needs: ") +
      kGrantCommand + (only_reads ? "read '" : "readwrite '") + keys + "' --prefix";
  return error;
}

}  // namespace conclave::cli
