#include "conclave/cli/args/likely_mistakes.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include <absl/strings/str_replace.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/format/text.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::cli {
namespace {

// These flags make a verb perform another action instead of joining the queue.
constexpr std::string_view kActionFlags[] = {
    "list",      "status",    "history",  "leader", "listen", "watch",  "pause",    "resume",
    "step-down", "hand-over", "go-alone", "forget", "break",  "freeze", "unfreeze", "help"};
// Maps other tools' words to our action flags. The first match that the verb supports is used.
constexpr std::pair<std::string_view, std::string_view> kActionSynonyms[] = {
    {"list", "status"},
    {"status", "list"},
    {"ls", "list"},
    {"ls", "status"},
    {"show", "list"},
    {"show", "status"},
    {"info", "list"},
    {"info", "status"},
    {"unpause", "resume"},
    {"failover", "step-down"},
    {"switchover", "step-down"},
    {"resign", "step-down"},
    {"promote", "hand-over"}};

// Makes "StepDown", "step_down" and "step-down" equal.
std::string bare_letters(std::string_view word) {
  return absl::StrReplaceAll(lower_cased(word), {{"-", ""}, {"_", ""}});
}

// Returns the action flag that the user probably meant by typing `word` as a subcommand.
std::optional<FlagId> action_meant(const Verb& verb, std::string_view word) {
  const std::string letters = bare_letters(word);
  if (letters == kHelpFlag.name) return kHelpFlag;
  std::vector<std::string_view> names;
  for (const std::string_view action : kActionFlags) {
    if (bare_letters(action) == letters) names.push_back(action);
  }
  for (const auto& [synonym, action] : kActionSynonyms) {
    if (synonym == letters) names.push_back(action);
  }
  for (const std::string_view name : names) {
    const auto flag = std::ranges::find(verb.flags, name, &Flag::name);
    if (flag != verb.flags.end()) return static_cast<const FlagId&>(*flag);
  }
  return std::nullopt;
}

// Returns the corrected command line, with `action` as a flag. `others` are the remaining words.
std::string line_meant(const Verb& verb, FlagId action, const std::vector<std::string>& others) {
  std::vector<std::string> name;
  if (action != kHelpFlag && !others.empty()) name = {others.front()};
  if (action != kHelpFlag && action != kListFlag && others.empty()) name = {"NAME"};
  AdvisedFlag flag{dashed(action)};
  if (action.kind != ValueKind::boolean)
    flag.value = action.kind == ValueKind::number ? "N" : "VALUE";
  if (flag.value && others.size() > 1) flag.value = others[1];
  return advised_command(verb.name, name, {flag});
}

std::optional<std::string> operand_for_action(const Arguments& arguments) {
  const Verb& verb = *arguments.verb;
  if (!verb.holds_turn) return std::nullopt;
  // Give no hint if the user has passed a less common flag, and so has probably read the help.
  const auto shows_intent = [&arguments](const Flag& flag) {
    return arguments.is_in_effect(flag) && flag != kTimeoutFlag && flag != kTtlFlag &&
           flag != kLimitFlag;
  };
  if (std::ranges::any_of(verb.flags, shows_intent)) return std::nullopt;
  std::vector<std::string> words = arguments.operands;
  words.append_range(arguments.command);
  for (std::size_t i = words.size(); i-- > 0;) {
    const std::optional<FlagId> action = action_meant(verb, words[i]);
    if (!action) continue;
    // If there are more words than the action has use for, they are a real command.
    const std::size_t words_max = action->kind == ValueKind::boolean ? 2 : 3;
    if (words.size() > words_max) continue;
    // `conclave lock list -- true` names its lock on purpose, and `ls` and `info` are programs.
    if (i == 0 && !arguments.command.empty()) continue;
    if (i >= arguments.operands.size() &&
        (i > arguments.operands.size() || words[i] == "ls" || words[i] == "info"))
      continue;
    const char* const role = i >= arguments.operands.size() ? "COMMAND" : i == 0 ? "NAME" : "VALUE";
    std::vector<std::string> others = words;
    others.erase(others.begin() + static_cast<std::ptrdiff_t>(i));
    return formatted("{} is taken as {}, so this command joins a queue; you may mean: {}",
                     go_quoted(words[i]), role, printable(line_meant(verb, *action, others)));
  }
  return std::nullopt;
}

// `conclave lock ./deploy.sh` runs nothing, and holds the lock "./deploy.sh" until a signal comes.
std::optional<std::string> program_as_operand(const Arguments& arguments) {
  const Verb& verb = *arguments.verb;
  const auto runs_nothing = [&arguments](const Flag& flag) {
    return arguments.is_in_effect(flag) && !flag.runs_command &&
           (flag.acts_on_existing || flag.excludes.find("COMMAND") != flag.excludes.npos);
  };
  if (!verb.takes_command || std::ranges::any_of(verb.flags, runs_nothing)) return std::nullopt;
  // A lock may be named after the script that it guards, as with flock(1).
  if (!arguments.command.empty() &&
      (std::ranges::count(arguments.operands, arguments.command.front()) > 0 ||
       runner::why_cannot_start(arguments.command.front()).empty())) {
    return std::nullopt;
  }
  std::string_view roles = verb.operands;
  for (const std::string& word : arguments.operands) {
    std::string role(take_until(roles, ' '));
    std::erase_if(role, [](char letter) { return letter == '[' || letter == ']'; });
    // A plain word, such as "sync", is a usual name even if PATH has such a program.
    const bool is_program =
        word.starts_with("./") || word.starts_with("../") ||
        (word.find_first_of("./") != word.npos &&
         runner::why_cannot_start(word.starts_with('/') ? word : "./" + word).empty());
    if (!is_program) continue;
    return formatted("{} is taken as {}, and does not run; to run it, write: {} {} -- {}",
                     go_quoted(word), role, advised_command(verb.name), verb.operands,
                     printable(shell_word(word)));
  }
  return std::nullopt;
}

// Warns of scripts that cannot run. The shell would only say "not found", perhaps hours later.
void add_script_flaws(const Arguments& arguments, std::vector<std::string>& hints) {
  const Verb& verb = *arguments.verb;
  std::vector<std::string> programs;
  // The other verbs diagnose their COMMAND when it fails.
  if (verb.name == "watch" && !arguments.command.empty()) programs = {arguments.command.front()};
  for (const Flag& flag : verb.flags) {
    // Skip the hooks of `elect`, because a candidate checks them itself and publishes the result.
    if (flag.kind != ValueKind::line || (verb.name == "elect" && flag.name != "check")) continue;
    const std::string lines = arguments.raw_text(flag);
    for (const std::string_view line : split_at(lines, '\0')) {
      if (flag.name != "check" && (line.starts_with("http://") || line.starts_with("https://"))) {
        hints.push_back(dashed(flag) + " takes a shell line; for HTTP, write 'curl -fsS URL'");
      }
      if (const auto program = runner::program_of(std::string(line))) programs.push_back(*program);
    }
  }
  for (const std::string& program : programs) {
    const std::string flaw = runner::flaw_of_script(program);
    if (!flaw.empty()) hints.push_back(printable(program) + " " + flaw);
  }
}

// Detects a --ttl meant as milliseconds. Common TTLs, such as 3600, are not multiples of 500.
std::optional<std::string> ttl_in_milliseconds(const Arguments& arguments) {
  if (!arguments.takes(kTtlFlag) || !arguments.has(kTtlFlag)) return std::nullopt;
  const std::string text = cleaned_input(kTtlFlag.kind, arguments.raw_text(kTtlFlag));
  if (text.find_first_not_of("0123456789") != std::string::npos) return std::nullopt;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(arguments.get(kTtlFlag)).count();
  if (seconds < 1000 || seconds % 500 != 0) return std::nullopt;
  return formatted("--ttl {} means {} seconds; for milliseconds, write --ttl {}ms", text, text,
                   text);
}

}  // namespace

std::vector<std::string> likely_mistakes(const Arguments& arguments) {
  std::vector<std::string> hints;
  for (const auto& hint : {operand_for_action(arguments), program_as_operand(arguments),
                           ttl_in_milliseconds(arguments)}) {
    if (hint) hints.push_back(*hint);
  }
  add_script_flaws(arguments, hints);
  return hints;
}

}  // namespace conclave::cli
