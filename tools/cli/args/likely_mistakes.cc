#include "conclave/cli/args/likely_mistakes.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/format/text.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::cli {
namespace {

// Without COMMAND, `elect db pause` or `elect db ./serve` becomes the leader, and does nothing.
void add_misplaced_operands(const Arguments& arguments, std::vector<std::string>& hints) {
  const Verb& verb = *arguments.verb;
  // A user who gives a less common flag has probably read the help.
  const auto shows_intent = [&arguments](const Flag& flag) {
    return arguments.is_in_effect(flag) && flag != kTtlFlag && flag != kTimeoutFlag;
  };
  if (!verb.holds_turn || !arguments.command.empty()) return;
  if (std::ranges::any_of(verb.flags, shows_intent)) return;
  for (const std::string& word : arguments.operands) {
    const auto flag = std::ranges::find(verb.flags, word, &Flag::name);
    // --list and --status are aliases, and a verb's table has only one of the two.
    const bool is_action = word == kListFlag.name || word == kStatusFlag.name ||
                           (flag != verb.flags.end() && flag->acts_on_existing);
    if (!is_action && !(word.contains('/') && runner::why_cannot_start(word).empty())) continue;
    hints.push_back(
        formatted("{} is taken as an operand, so this command joins a queue; {}", go_quoted(word),
                  is_action ? "you may mean --" + word : "to run it, put -- before it"));
  }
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
      if (const auto program = runner::program_of(std::string(line))) programs.push_back(*program);
    }
  }
  for (const std::string& program : programs) {
    const std::string flaw = runner::flaw_of_script(program);
    if (!flaw.empty()) hints.push_back(printable(program) + " " + flaw);
  }
}

// Detects a --ttl meant as milliseconds. Common TTLs, such as 3600, are not multiples of 500.
void add_ttl_in_milliseconds(const Arguments& arguments, std::vector<std::string>& hints) {
  if (!arguments.takes(kTtlFlag) || !arguments.has(kTtlFlag)) return;
  const std::int64_t seconds = parse_number(arguments.raw_text(kTtlFlag)).value_or(0);
  if (seconds < 1000 || seconds % 500 != 0) return;
  hints.push_back(
      formatted("--ttl {0} means {0} seconds; for milliseconds, write --ttl {0}ms", seconds));
}

// Whether `text`, the value of etcdctl's variable for `flag`, equals the value that we use.
bool equals_used_value(const Arguments& arguments, TextFlag flag, std::string text) {
  const std::string used = arguments.get(flag);
  if (text == used || flag != kEndpointsFlag) return text == used;
  if (text.starts_with("http://")) text.erase(0, std::string_view("http://").size());
  if (text.ends_with('/')) text.pop_back();
  if (text.starts_with("localhost:")) text.replace(0, text.find(':'), "127.0.0.1");
  return text == used;
}

}  // namespace

std::vector<std::string> likely_mistakes(const Arguments& arguments) {
  std::vector<std::string> hints;
  add_misplaced_operands(arguments, hints);
  add_ttl_in_milliseconds(arguments, hints);
  add_script_flaws(arguments, hints);
  return hints;
}

std::string unread_variables(const Arguments& arguments, const Environment& environment) {
  std::string theirs;
  std::string ours;
  int count = 0;
  // Only these flags choose a cluster or a user. A warning about other flags would just be noise.
  for (const TextFlag flag :
       {kEndpointsFlag, kCacertFlag, kCertFlag, kKeyFlag, kUserFlag, kPasswordFlag}) {
    const std::string own = variable_of(flag);
    const std::string other = "ETCDCTL" + own.substr(own.find('_'));
    const std::string text(trimmed(environment(other).value_or("")));
    const bool is_replaced = flag != kEndpointsFlag && arguments.has(flag);
    if (text.empty() || is_replaced || equals_used_value(arguments, flag, text)) continue;
    theirs.append(count == 0 ? "" : ", ").append(other);
    ours.append(count++ == 0 ? "" : ", ").append(own);
  }
  if (count == 0) return {};
  return theirs + (count == 1 ? " is" : " are") + " set but ignored: conclave reads " + ours;
}

}  // namespace conclave::cli
