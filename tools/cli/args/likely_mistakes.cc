#include "conclave/cli/args/likely_mistakes.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string_view>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

// The flag that somebody means who writes `word` as if it were a subcommand.
std::optional<std::string_view> action_meant(const Arguments& arguments, std::string_view word) {
  if (word == "list" || word == "ls" || word == "status" || word == "show" || word == "info") {
    word = arguments.takes(kListFlag) ? "list" : "status";
  }
  for (const std::string_view action :
       {"list", "status", "history", "leader", "listen", "watch", "pause", "resume", "step-down",
        "freeze", "unfreeze", "help"}) {
    if (word == action && arguments.takes(BooleanFlag(action))) return action;
  }
  return std::nullopt;
}

std::optional<std::string> operand_for_action(const Arguments& arguments) {
  const Verb& verb = *arguments.verb;
  if (!verb.holds_turn || !arguments.command.empty()) return std::nullopt;
  // Somebody who gives any other flag has read the help.
  const auto shows_intent = [&arguments](const Flag& flag) {
    return arguments.is_in_effect(flag) && flag != kTimeoutFlag && flag != kTtlFlag &&
           flag != kLimitFlag;
  };
  if (std::ranges::any_of(verb.flags, shows_intent)) return std::nullopt;
  const std::vector<std::string>& operands = arguments.operands;
  for (std::size_t i = operands.size(); i-- > 0;) {
    const auto action = action_meant(arguments, operands[i]);
    if (!action) continue;
    const bool has_name =
        *action != kHelpFlag.name && (operands.size() > 1 || *action != kListFlag.name);
    return go_quoted(operands[i]) + " is taken as " + (i == 0 ? "NAME" : "VALUE") +
           ", so this command joins a queue; did you mean conclave " + std::string(verb.name) +
           (has_name ? " NAME" : "") + " --" + std::string(*action) + "?";
  }
  return std::nullopt;
}

// Seconds that people really use, such as 3600 or 86400, are no multiples of 500.
std::optional<std::string> ttl_in_milliseconds(const Arguments& arguments) {
  if (!arguments.takes(kTtlFlag) || !arguments.has(kTtlFlag)) return std::nullopt;
  const std::string text = cleaned_input(kTtlFlag.kind, arguments.raw_text(kTtlFlag));
  if (text.find_first_not_of("0123456789") != std::string::npos) return std::nullopt;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(arguments.get(kTtlFlag)).count();
  if (seconds < 1000 || seconds % 500 != 0) return std::nullopt;
  return "--ttl " + text + " means " + text + " seconds; for milliseconds, write --ttl " + text +
         "ms";
}

}  // namespace

std::vector<std::string> likely_mistakes(const Arguments& arguments) {
  std::vector<std::string> hints;
  for (const auto& hint : {operand_for_action(arguments), ttl_in_milliseconds(arguments)}) {
    if (hint) hints.push_back(*hint);
  }
  return hints;
}

}  // namespace conclave::cli
