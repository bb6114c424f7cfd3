#include "conclave/cli/args/suggestions.h"

#include <algorithm>
#include <initializer_list>
#include <vector>

#include "conclave/base/text/spelling.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/printer.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

// Longer words get no suggestion, because they resemble no command and are slow to compare.
constexpr std::size_t kComparedBytesMax = 100;

// A word that other tools have for one of our commands.
struct VerbHabit {
  std::string_view group;
  std::string_view typed;
  std::string_view ours;
};
constexpr VerbHabit kVerbHabits[] = {
    {"", "election", "elect"},
    {"", "elections", "elect"},
    {"", "leader", "elect"},
    {"", "flock", "lock"},
    {"", "kv", "get, put or del"},
    {"", "members", "member list"},
    {"rollout", "list", "rollout status"},
    {"rollout", "ls", "rollout status"},
};

bool verb_has_flag(const Verb& verb, FlagId flag) {
  return std::ranges::contains(verb.flags, flag.name, &Flag::name);
}

}  // namespace

std::string suggested_verb(std::span<const Verb> verbs, std::string_view group,
                           std::string_view typed) {
  if (typed.size() > kComparedBytesMax) return {};
  for (const VerbHabit& habit : kVerbHabits) {
    if (habit.group == group && habit.typed == typed) {
      return "; did you mean " + std::string(habit.ours) + "?";
    }
  }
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
  // One or two letters are short flags, perhaps of the user's command.
  if (typed.size() < 3 || typed.size() > kComparedBytesMax) return {};
  std::vector<std::string_view> names(flags.size());
  std::ranges::transform(flags, names.begin(), &Flag::name);
  const auto nearest = nearest_word(typed, names);
  return nearest ? "; did you mean --" + std::string(*nearest) + "?" : "";
}

std::string pointer_for_flag(const Verb* verb, std::string_view typed) {
  const auto is_one_of = [typed](std::initializer_list<std::string_view> spellings) {
    return std::ranges::contains(spellings, typed);
  };
  if (is_one_of({"--json", "-json", "-o", "-ojson", "--output", "--format", "-format"})) {
    return "; for JSON, write -w json";
  }
  if (verb == nullptr) return {};
  if (verb->takes_command && is_one_of({"-c", "--command", "-shell"})) {
    return "; to run a shell line, write -- sh -c 'LINE'";
  }
  if (verb->name == "lock" && typed == "-s")
    return "; to hold the lock as a reader, write --shared";
  if (verb->name == "lock" && is_one_of({"-x", "--exclusive"})) {
    return "; a lock is exclusive unless you give --shared";
  }
  if (!verb->takes_command || !verb_has_flag(*verb, kTimeoutFlag)) return {};
  if (is_one_of({"--wait", "-try"})) return "; to limit the wait, write --timeout TIME";
  if (!is_one_of({"-n", "--nb", "--nonblock", "--no-wait"})) return {};
  std::string pointer = "; to give up instead of waiting, write --timeout 0";
  // In Consul, -n is the number of holders.
  if (typed != "-n" || (verb->name != "lock" && verb->name != "semaphore")) return pointer;
  return pointer + "; for N holders at once, use conclave semaphore NAME --limit N";
}

std::string pointer_for_write_out(const Verb& verb, std::string_view value) {
  const std::string meaning = "-w is short for --write-out, the output format; ";
  if (verb_has_flag(verb, kTimeoutFlag) && parse_duration(value)) {
    return meaning + "to limit the wait, write --timeout " + printable(std::string(value));
  }
  const bool is_format = with_format(value, {}) || (!value.empty() && value == verb.extra_format);
  if (!verb_has_flag(verb, kWatchFlag) || is_format) return {};
  return meaning + "to follow changes, write --watch";
}

}  // namespace conclave::cli
