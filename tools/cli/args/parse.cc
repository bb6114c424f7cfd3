#include "conclave/cli/args/parse.h"

#include <algorithm>
#include <cctype>
#include <exception>
#include <iterator>
#include <map>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <boost/program_options.hpp>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/args/database_flag.h"
#include "conclave/cli/args/help.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/suggestions.h"
#include "conclave/cli/format/printer.h"
#include "conclave/cli/format/text.h"
#include "conclave/client/settings/variables.h"

namespace conclave::cli {
namespace {

namespace options = boost::program_options;

// Boost's parser takes quadratic time, so the number of words is limited.
constexpr std::size_t kFlagWordsMax = 10'000;
constexpr std::size_t kWarningsMax = 20;

constexpr Flag kHelpRow{kHelpFlag, {.letter = 'h', .help = "print this and exit"}};

constexpr std::string_view kCommandFlagsHint = " (flags of the command go after --)";

bool is_flag(const std::string& word) {
  return word.size() > 1 && word[0] == '-';
}

// Whether `word` is the flag, without a value.
bool names(const std::string& word, const Flag& flag) {
  return word == dashed(flag) || (flag.letter != 0 && word == std::string{'-', flag.letter});
}

// For messages: "--ttl", "-q (--quiet)".
std::string both_spellings(const Flag& flag) {
  if (flag.letter == 0) return dashed(flag);
  return std::string{'-', flag.letter} + " (" + dashed(flag) + ")";
}

// Returns the flag that `word` names, with or without a value, or null if it is not in `flags`.
const Flag* flag_given_by(const std::string& word, std::span<const Flag> flags) {
  if (!is_flag(word)) return nullptr;
  const std::string name = word.substr(0, word.starts_with("--") ? word.find('=') : 2);
  const auto found = std::ranges::find_if(flags, [&](const Flag& it) { return names(name, it); });
  return found == flags.end() ? nullptr : &*found;
}

// Rewrites the flags so that Boost parses them as etcdctl does. Boost would otherwise take the "a"
// of "--prefix a" as a value, and keep the "=" of "-w=json". It still rejects "--password=", which
// usually comes from an unset variable. Words that are not flags go to `operands`.
std::vector<std::string> spelled_for_boost(std::span<const std::string> words,
                                           std::span<const Flag> flags,
                                           std::vector<std::string>& operands) {
  const auto flag_named = [flags](const std::string& word) {
    const Flag* const flag = flag_given_by(word, flags);
    return flag != nullptr && names(word, *flag) ? flag : nullptr;
  };
  std::vector<std::string> out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t equals = words[i].find('=');
    const Flag* const flag = flag_named(words[i].substr(0, equals));
    if (flag == nullptr) {
      (is_flag(words[i]) ? out : operands).push_back(words[i]);
      continue;
    }
    out.push_back(dashed(*flag));
    if (equals != std::string::npos) {
      out.back() += words[i].substr(equals);
    } else if (flag->kind == ValueKind::boolean) {
      out.back() += "=true";
    } else if (++i < words.size()) {
      // Attach a value that looks like a flag with "=", or Boost would report a missing value.
      const Flag* const alike = flag_named(words[i]);
      if (alike != nullptr && alike->kind == ValueKind::boolean) {
        out.back() += "=" + words[i];
      } else {
        out.push_back(words[i]);
      }
    }
  }
  return out;
}

// Returns what is wrong with the value; nullopt if it is valid.
std::optional<std::string> value_error(const Flag& flag, const std::string& text) {
  switch (flag.kind) {
    case ValueKind::boolean:
      if (parse_boolean(text).has_value()) return std::nullopt;
      return "takes true or false, not " + go_quoted(text);

    case ValueKind::number:
      if (parse_number(text)) return std::nullopt;
      return "takes a whole number, not " + go_quoted(text);
    case ValueKind::duration:
      if (parse_duration(text)) return std::nullopt;
      return client::kDurationComplaint + go_quoted(text);
    default:
      return std::nullopt;
  }
}

std::vector<Flag> flags_of_no_verb() {
  std::vector<Flag> flags{kHelpRow};
  for (const Flag& flag : global_flags()) flags.push_back(flag);
  return flags;
}

// Whether the flag in `word` takes the next word as its value.
bool takes_next_word(const std::string& word) {
  const Flag* const flag = flag_given_by(word, global_flags());
  return flag != nullptr && flag->kind != ValueKind::boolean && names(word, *flag);
}

// Returns the index of the next word from `from` that is neither a flag nor a global flag's value.
std::size_t next_plain_word(std::span<const std::string> words, std::size_t from) {
  std::size_t index = from;
  while (index < words.size() && is_flag(words[index]))
    index += takes_next_word(words[index]) ? 2 : 1;
  return std::min(index, words.size());
}

// The words of Verb::operands up to its first flag.
std::vector<std::string_view> operand_words(const Verb& verb) {
  if (verb.operands.empty()) return {};
  return items_of(verb.operands.substr(0, verb.operands.find(" --")), ' ');
}

std::size_t operands_min(const Verb& verb) {
  const auto is_needed = [](std::string_view word) { return !word.starts_with('['); };
  const auto needed = std::ranges::count_if(operand_words(verb), is_needed);
  return static_cast<std::size_t>(verb.checks_last_operand ? needed - 1 : needed);
}

// Returns an operand's name without brackets, such as "VALUE" for index 1 of "NAME [VALUE]".
std::string_view operand_word(const Verb& verb, std::size_t index) {
  const std::string_view word =
      operand_words(verb).at(std::min(index, operand_words(verb).size() - 1));
  return word.starts_with('[') ? word.substr(1, word.size() - 2) : word;
}

// For messages: "the name", "the service".
std::string subject_of(const Verb& verb, std::size_t index) {
  const std::string_view word = operand_word(verb, index);
  return "the " + lower_cased(word.substr(0, word.find('[')));
}

// Adds "--" to a flag's name. An operand's name, which is in capitals, is returned unchanged.
std::string as_typed(std::string_view word) {
  const bool is_operand = std::isupper(static_cast<unsigned char>(word.front())) != 0;
  return (is_operand ? "" : "--") + std::string(word);
}

// Splits a list into the items to validate. Items are trimmed, as they will be when used, except
// for exclusive names, which are never changed.
std::vector<std::string_view> items_to_check(const Flag& flag, std::string_view text,
                                             char separator) {
  if (!flag.is_list) return {text};
  return flag.kind == ValueKind::exclusive_name ? split_at(text, separator)
                                                : items_of(text, separator);
}

// Whether `flag` has an effect with `action`. Actions such as --list ignore the flags for queueing.
bool goes_with_action(const Flag& flag, const Flag& action) {
  if (flag == kTimeoutFlag) return action.waits;
  return flag.goes_with_actions || (flag.acts_on_existing && !flag.runs_command);
}

}  // namespace

std::string variable_of(FlagId flag) {
  const std::string name = absl::AsciiStrToUpper(std::string(flag.name));
  return "CONCLAVE_" + absl::StrReplaceAll(name, {{"-", "_"}});
}

class Parser {
 public:
  Parser(std::span<const std::string> words, std::span<const Verb> verbs,
         const Environment& environment, const VariableOrigin& origin_of)
      : words_(words.begin(), words.end()),
        verbs_(verbs),
        environment_(environment),
        origin_of_(origin_of) {}

  Result<Arguments> parse() {
    split_command();
    find_help();
    arguments_.help_is_short = std::ranges::count(words_, "-h") > 0;
    if (auto found = find_verb(); !found) return found.error();
    collect_flags();
    find_program();
    const Result<void> words = read_words();
    if (auto checked = check_flags_after_program(); !checked) return checked.error();
    if (!words) return words.error();
    if (arguments_.help) return std::move(arguments_);
    if (auto read = read_environment(); !read) return read.error();
    if (auto checked = check_operands(); !checked) return checked.error();
    if (arguments_.verb != nullptr) {
      if (auto cleaned = clean_operands(); !cleaned) return cleaned.error();
      if (auto expanded = expand_database(); !expanded) return expanded.error();
      if (auto checked = check_combinations(); !checked) return checked.error();
    }
    if (auto chosen = choose_password(); !chosen) return chosen.error();
    if (auto checked = check_format(); !checked) return checked.error();
    return std::move(arguments_);
  }

 private:
  Error wrong(std::string what) const {
    what = abridged_message(std::move(what));
    // Escape CR, or a terminal would overwrite the beginning of the message.
    absl::StrReplaceAll({{"\r", "\\r"}}, &what);
    const std::string verb =
        arguments_.verb == nullptr ? "" : " " + std::string(arguments_.verb->name);
    return usage_error(
        formatted("{}{} conclave{} --help", what, what.ends_with('?') ? " See" : "; see", verb));
  }

  void split_command() {
    const auto dashes = std::find(words_.begin(), words_.end(), "--");
    if (dashes == words_.end()) return;
    after_dashes_.assign(dashes + 1, words_.end());
    has_dashes_ = true;
    words_.erase(dashes, words_.end());
  }

  // `conclave help WORDS` is `conclave WORDS --help`.
  void find_help() {
    for (std::size_t at = next_plain_word(words_, 0); at < words_.size() && words_[at] == "help";
         at = next_plain_word(words_, at)) {
      words_[at] = "--help";
      begins_with_help_ = true;
    }
  }

  Result<void> find_verb() {
    const std::size_t first = next_plain_word(words_, 0);
    if (first == words_.size()) {
      find_version();
      return {};
    }
    const std::size_t second = next_plain_word(words_, first + 1);
    bool group = false;
    for (const Verb& verb : verbs_) {
      const std::size_t space = verb.name.find(' ');
      if (verb.name.substr(0, space) != words_[first]) continue;
      if (space == std::string_view::npos) {
        arguments_.verb = &verb;
        words_.erase(words_.begin() + static_cast<std::ptrdiff_t>(first));
        return {};
      }
      group = true;
      if (second >= words_.size() || verb.name.substr(space + 1) != words_[second]) continue;
      arguments_.verb = &verb;
      words_.erase(words_.begin() + static_cast<std::ptrdiff_t>(second));
      words_.erase(words_.begin() + static_cast<std::ptrdiff_t>(first));
      return {};
    }
    const bool asks_help = arguments_.help_is_short || std::ranges::count(words_, "--help") > 0;
    if (asks_help && words_[first] == kAllCommands) group = true;
    if (!group) return unknown_word(first, "unknown command ", {});
    std::string known;
    for (const Verb& verb : verbs_) {
      if (!verb.name.starts_with(words_[first] + " ")) continue;
      known +=
          (known.empty() ? "" : ", ") + std::string(verb.name.substr(words_[first].size() + 1));
    }
    if (asks_help && (!begins_with_help_ || second >= words_.size() || known.empty())) {
      arguments_.group = words_[first];
      words_ = {"--help"};
      return {};
    }
    const std::string complaint = "conclave " + words_[first] + " takes one of " + known + ", not ";
    if (second >= words_.size()) return wrong(complaint + "nothing");
    return unknown_word(second, complaint, words_[first]);
  }

  // Report an unknown flag first, because the supposed command may really be that flag's value.
  Error unknown_word(std::size_t at, const std::string& complaint, std::string_view group) const {
    for (std::size_t i = 0; i < at; ++i) {
      // Strip the flag's value, which follows the = of a long flag or the letter of a short flag.
      const std::string name = words_[i].starts_with("--")
                                   ? words_[i].substr(0, words_[i].find('='))
                                   : words_[i].substr(0, 2);
      const auto takes_it = [&](const Verb& verb) { return flag_given_by(name, verb.flags); };
      const bool is_known = name == "--version" ||
                            flag_given_by(name, flags_of_no_verb()) != nullptr ||
                            std::ranges::any_of(verbs_, takes_it);
      if (is_flag(name) && !is_known)
        return wrong("unknown flag " + name + suggested_flag(flags_of_no_verb(), words_[i]));
      if (takes_next_word(words_[i])) ++i;
    }
    return wrong(complaint + go_quoted(words_[at]) + suggested_verb(verbs_, group, words_[at]));
  }

  // `conclave --version` runs the verb `version`.
  void find_version() {
    const auto word = std::find(words_.begin(), words_.end(), "--version");
    const auto verb = std::ranges::find(verbs_, "version", &Verb::name);
    if (word == words_.end() || verb == verbs_.end()) return;
    words_.erase(word);
    arguments_.verb = &*verb;
  }

  void collect_flags() {
    flags_ = flags_of_no_verb();
    if (arguments_.verb != nullptr) {
      for (const Flag& flag : arguments_.verb->flags) flags_.push_back(flag);
    }
    for (const Flag& flag : flags_) {
      arguments_.values_[flag] = {.text = std::string(flag.fallback)};
    }
    // --list and --status are aliases of each other.
    const auto shows = std::ranges::find_if(
        flags_, [](const Flag& flag) { return flag == kListFlag || flag == kStatusFlag; });
    if (shows == flags_.end()) return;
    alias_target_ = shows->name;
    alias_ = (*shows == kListFlag ? kStatusFlag : kListFlag).name;
    flags_.push_back({BooleanFlag(alias_), {}});
  }

  const Flag& flag_of(std::string_view name) const {
    const auto found = std::ranges::find(flags_, name, &Flag::name);
    CONCLAVE_CHECK(found != flags_.end(), name);
    return *found;
  }

  // Without "--", the first word beyond the verb's operands names the program to run.
  void find_program() {
    const Verb* const verb = arguments_.verb;
    if (verb == nullptr) return;
    std::size_t plain_words = 0;
    for (std::size_t i = 0; i < words_.size(); ++i) {
      const std::string& word = words_[i];
      if (!is_flag(word)) {
        if (verb->takes_command && plain_words++ == operand_words(*verb).size()) program_at_ = i;
        continue;
      }
      const Flag* const flag = flag_given_by(word, flags_);
      // The word after a mistyped flag may be the flag's value, so leave the flag to be reported.
      if (flag == nullptr && !program_at_) return;
      if (flag == nullptr) continue;
      if (program_at_ && flag_after_program_.empty()) flag_after_program_ = both_spellings(*flag);
      if (word.starts_with("-h") && plain_words > 0) short_help_follows_operand_ = true;
      if (flag->kind != ValueKind::boolean && names(word, *flag)) ++i;
    }
  }

  // Rejects our flags after the program's name, because the program may have a --limit of its own.
  Result<void> check_flags_after_program() {
    if (!program_at_) return {};
    const std::string program = go_quoted(words_[*program_at_]);
    // With --help, run nothing. Also fail if -h follows an operand, because -h may be meant for the
    // user's program. If an operand was an empty variable, -h may even precede the supposed
    // program.
    if (arguments_.help) {
      if (short_help_follows_operand_ && !begins_with_help_) {
        arguments_.help_is_short = true;
        arguments_.help_error = wrong("nothing was run: " + both_spellings(kHelpRow) +
                                      " is a flag of conclave, and with it the command " + program +
                                      " is not started" + std::string(kCommandFlagsHint));
      }
      return {};
    }
    if (flag_after_program_.empty() && !has_dashes_) return {};
    return wrong(formatted(
        "nothing was run: {0} may be meant for {1} or for conclave; write conclave's flags first, "
        "then --, then {1}{2}",
        flag_after_program_.empty() ? "--" : flag_after_program_, program, kCommandFlagsHint));
  }

  // `word` is the flag as Boost reports it.
  Error unknown_flag(const std::string& word) {
    const Verb* const verb = arguments_.verb;
    // Strip the value, because it may be a password.
    const std::string typed = word.substr(0, word.find('='));
    if (verb == nullptr) flags_.push_back({BooleanFlag("version"), {}});
    const std::string hint(verb != nullptr && verb->takes_command ? kCommandFlagsHint : "");
    return wrong("unknown flag " + typed + hint + suggested_flag(flags_, typed));
  }

  Error lacks_value(const std::string& word) const {
    const Flag* const flag = flag_given_by(word, flags_);
    if (flag == nullptr || flag->kind == ValueKind::boolean)
      return wrong(word + " lacks its value after the =");
    const std::string form = flag_form(*flag);
    return wrong(formatted("{} lacks its value; write {}: {}", dashed(*flag),
                           form.substr(form.find("--")), flag->help));
  }

  Result<void> read_words() {
    const std::vector<std::string> given = spelled_for_boost(words_, flags_, arguments_.operands);
    if (given.empty()) return {};
    if (given.size() > kFlagWordsMax)
      return wrong(formatted("the flags have more than {} words", kFlagWordsMax));
    options::options_description description;
    for (const Flag& flag : flags_) {
      std::string names(flag.name);
      if (flag.letter != 0) names += std::string{',', flag.letter};
      description.add_options()(names.c_str(), options::value<std::string>());
    }
    try {
      using options::command_line_style::allow_guessing;
      using options::command_line_style::unix_style;
      const auto parsed = options::command_line_parser(given)
                              .options(description)
                              .style(unix_style & ~allow_guessing)
                              .run();
      for (const auto& option : parsed.options) {
        if (auto taken = take(option); !taken) return taken;
      }
    } catch (const options::unknown_option& error) {
      return unknown_flag(error.get_option_name());
    } catch (const options::error_with_option_name& error) {
      return lacks_value(error.get_option_name());
    } catch (const std::exception& error) {
      return wrong(error.what());
    }
    arguments_.help = arguments_.get(kHelpFlag);
    return {};
  }

  Result<void> take(const options::option& option) {
    // Boost parses "--=x" as an operand, although it is a flag without a name.
    if (option.position_key >= 0) return wrong("unknown flag --=");
    const Flag& flag = flag_of(option.string_key == alias_ ? alias_target_ : option.string_key);
    return set(flag, option.value.empty() ? "true" : option.value.front(), dashed(flag));
  }

  // `origin` is the name of the flag or variable that supplied the value.
  Result<void> set(const Flag& flag, const std::string& given, const std::string& origin) {
    const ValueKind kind = flag.kind;
    const std::string text = cleaned_input(kind, given);
    if (const auto bad = value_error(flag, text)) return wrong(origin + " " + *bad);
    const char separator = flag.items_have_commas || kind == ValueKind::named_value ? '\0' : ',';
    for (const std::string_view item : items_to_check(flag, text, separator)) {
      // Do not warn about a login's name, because the store rejects a wrong name anyway.
      if (kind == ValueKind::login) continue;
      if (auto checked = check_input(kind, item, origin); !checked) return checked;
      if (kind != ValueKind::named_value || !item.contains('=')) continue;
      const std::string subject = origin + " " + go_quoted(item.substr(0, item.find('=')));
      if (named_items_.emplace(subject, item).first->second != item) return given_twice(subject);
    }
    Arguments::Value& value = arguments_.values_[flag];
    if (flag.is_list && value.given) {
      value.text += separator + text;
      value.raw_text.reset();
      return {};
    }
    if (value.given && value.text != text) {
      if (!flag.is_preset_by_unit) return given_twice(origin);
      warn(origin + " is given more than once; only its last value counts");
    }
    value = {.text = text, .given = true, .origin = origin, .raw_text = given};
    return {};
  }

  Result<void> check_input(ValueKind kind, std::string_view text, const std::string& subject) {
    Result<std::string> warning = warning_about(kind, text, subject);
    if (!warning) return wrong(warning.error().message);
    if (!warning->empty()) warn(*std::move(warning));
    return {};
  }

  // The message omits the values, because they may be passwords.
  Error given_twice(const std::string& subject) const {
    return wrong(subject + " is given more than once, with different values");
  }

  void warn(std::string warning) {
    std::vector<std::string>& warnings = arguments_.warnings;
    warning = abridged_message(std::move(warning));
    if (warnings.size() < kWarningsMax && std::ranges::count(warnings, warning) == 0)
      warnings.push_back(std::move(warning));
  }

  bool acts_on_existing() const {
    return std::ranges::any_of(arguments_.verb->flags, [this](const Flag& flag) {
      return flag.acts_on_existing && arguments_.is_in_effect(flag);
    });
  }

  Result<void> clean_operands() {
    const Verb& verb = *arguments_.verb;
    for (std::size_t i = 0; i < arguments_.operands.size(); ++i) {
      ValueKind kind = verb.operand_kinds.at(std::min(i, operand_words(verb).size() - 1));
      if (kind == ValueKind::exclusive_name && acts_on_existing()) kind = ValueKind::name;
      std::string& word = arguments_.operands[i];
      word = cleaned_input(kind, word);
      if (auto checked = check_input(kind, word, subject_of(verb, i)); !checked) return checked;
    }
    return {};
  }

  Result<void> expand_database() {
    const auto values = flags_of_database(arguments_);
    if (!values) return wrong(values.error().message);
    for (const auto& [name, text] : *values) {
      arguments_.values_[flag_of(name)] = {
          .text = text, .given = !text.empty(), .origin = dashed(kDatabaseFlag)};
    }
    return {};
  }

  // `word` is one of Flag::excludes or Flag::needs.
  bool is_given(std::string_view word) const {
    if (word == "COMMAND") return !arguments_.command.empty();
    for (std::size_t i = 0; i < operand_words(*arguments_.verb).size(); ++i) {
      if (operand_word(*arguments_.verb, i) == word) return i < arguments_.operands.size();
    }
    return arguments_.is_in_effect(flag_of(word));
  }

  Result<void> check_combinations() const {
    for (const Flag& flag : arguments_.verb->flags) {
      if (!arguments_.is_in_effect(flag)) continue;
      const std::string own = dashed(flag);
      for (const std::string_view other : items_of(flag.excludes, ' ')) {
        if (other.empty() || !is_given(other)) continue;
        if (other == "COMMAND") return wrong(own + " runs no COMMAND");
        return wrong(formatted("{} and {} exclude each other", own, as_typed(other)));
      }
      for (const std::string_view other : items_of(flag.needs, ' ')) {
        if (!other.empty() && !is_given(other)) return wrong(own + " needs " + as_typed(other));
      }
    }
    return check_action();
  }

  Result<void> check_action() const {
    for (const Flag& action : arguments_.verb->flags) {
      if (!action.acts_on_existing || action.runs_command || !arguments_.is_in_effect(action))
        continue;
      if (!arguments_.command.empty())
        return wrong(dashed(action) + " runs no COMMAND: " + printable(arguments_.command.front()));
      for (const Flag& flag : arguments_.verb->flags) {
        if (arguments_.is_in_effect(flag) && !goes_with_action(flag, action))
          return wrong(dashed(flag) + " has no effect with " + dashed(action));
      }
    }
    return {};
  }

  // Rejects an invalid -w, which flock's users may mean as a timeout and which could go unnoticed.
  Result<void> check_format() const {
    if (!arguments_.takes(kTimeoutFlag) || !is_flag(arguments_.origin(kWriteOutFlag))) return {};
    const Result<PrintOptions> known = with_format(arguments_.get(kWriteOutFlag), {});
    return known ? Result<void>() : wrong(known.error().message + "; --timeout limits a wait");
  }

  // Picks one source for the password. The command line takes precedence over the environment.
  Result<void> choose_password() {
    Arguments::Value& file = arguments_.values_[kPasswordFileFlag];
    Arguments::Value& password = arguments_.values_[kPasswordFlag];
    const Arguments::Value& user = arguments_.values_[kUserFlag];
    if (!file.given) return {};
    const auto is_flag_value = [](const Arguments::Value& value) { return is_flag(value.origin); };
    if (user.text.empty()) {
      if (is_flag_value(file)) return wrong("--password-file needs --user");
      file = {};
      return {};
    }
    const std::size_t colon = user.text.find(':');
    for (const Arguments::Value* const other : {&std::as_const(password), &user}) {
      if (other == &user ? colon == std::string::npos : !other->given) continue;
      if (is_flag_value(*other) == is_flag_value(file)) {
        return wrong(formatted("{} and {} both give a password", file.origin, other->origin));
      }
      if (is_flag_value(*other)) {
        file = {};
        return {};
      }
    }
    arguments_.values_[kUserFlag].text = user.text.substr(0, colon);
    arguments_.values_[kUserFlag].raw_text.reset();
    password = {};
    return {};
  }

  Result<void> read_environment() {
    std::vector<Flag> flags(global_flags().begin(), global_flags().end());
    if (arguments_.verb != nullptr) {
      std::ranges::copy_if(arguments_.verb->flags, std::back_inserter(flags), &Flag::has_variable);
    }
    for (const Flag& flag : flags) {
      if (arguments_.has(flag)) continue;
      const std::string variable = variable_of(flag);
      const auto text = environment_(variable);
      if (!text || client::counts_as_unset(*text)) continue;
      const std::string origin = origin_of_ ? origin_of_(variable) : variable;
      if (auto taken = set(flag, *text, origin); !taken) return taken;
    }
    return {};
  }

  Result<void> check_operands() {
    const Verb* verb = arguments_.verb;
    std::vector<std::string>& operands = arguments_.operands;
    if (verb == nullptr) {
      return operands.empty() ? Result<void>() : wrong("unknown command " + go_quoted(operands[0]));
    }
    // A NAME that begins with a dash can stand only after "--", as in `lock --break 5 -- -x`.
    const bool name_follows = operands.empty() && !after_dashes_.empty() &&
                              after_dashes_.front().starts_with('-') && acts_on_existing();
    const std::size_t operands_max = operand_words(*verb).size();
    if (verb->takes_command && !name_follows) {
      if (operands.size() > operands_max) {
        const auto extra = operands.begin() + static_cast<std::ptrdiff_t>(operands_max);
        arguments_.command.assign(extra, operands.end());
        operands.erase(extra, operands.end());
      }
      arguments_.command.append_range(after_dashes_);
      if (has_dashes_ && after_dashes_.empty()) return wrong("no command follows --");
    } else {
      operands.append_range(after_dashes_);
    }
    const std::string usage = formatted("conclave {} {}", verb->name, verb->operands);
    if (operands.size() < operands_min(*verb)) {
      return wrong("too few arguments: " + usage);
    }
    if (operands.size() > operands_max && !verb->operands.ends_with("…]")) {
      return wrong("unexpected argument " + go_quoted(operands[operands_max]) + ": " + usage);
    }
    return {};
  }

  std::vector<std::string> words_;
  std::span<const Verb> verbs_;
  const Environment& environment_;
  const VariableOrigin& origin_of_;
  std::vector<std::string> after_dashes_;
  bool has_dashes_ = false;
  bool begins_with_help_ = false;
  std::optional<std::size_t> program_at_;  // in words_; nullopt if no program stands before "--"
  std::string flag_after_program_;  // the first of our flags after program_at_, for a message
  bool short_help_follows_operand_ = false;
  std::string_view alias_;
  std::string_view alias_target_;
  std::vector<Flag> flags_;
  std::map<std::string, std::string> named_items_;  // each NAME=VALUE, by flag and NAME
  Arguments arguments_;
};

Result<Arguments> parse_arguments(std::span<const std::string> words, std::span<const Verb> verbs,
                                  const Environment& environment, const VariableOrigin& origin_of) {
  return Parser(words, verbs, environment, origin_of).parse();
}

}  // namespace conclave::cli
