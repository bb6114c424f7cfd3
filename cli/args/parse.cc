#include "conclave/cli/args/parse.h"

#include <algorithm>
#include <cctype>
#include <exception>
#include <utility>

#include <boost/program_options.hpp>

#include "conclave/cli/args/flag_words.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/suggestions.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

namespace options = boost::program_options;

// Boost needs a name for the operands. It begins with a blank, so that no flag can have it.
constexpr const char* kOperand = " operand";

constexpr Flag kHelp{.name = "help", .letter = 'h', .help = "print this and exit"};

// A boolean may be spelled as Go's flags allow.
std::optional<bool> parse_boolean(std::string_view text) {
  for (const std::string_view yes : {"true", "True", "TRUE", "t", "T", "1"}) {
    if (text == yes) return true;
  }
  for (const std::string_view no : {"false", "False", "FALSE", "f", "F", "0"}) {
    if (text == no) return false;
  }
  return std::nullopt;
}

// Returns what is wrong with the value; nullopt if it is valid.
std::optional<std::string> value_error(const Flag& flag, const std::string& text) {
  switch (flag.kind) {
    case FlagKind::boolean:
      if (parse_boolean(text).has_value()) return std::nullopt;
      return "takes true or false, not " + go_quoted(text);
    case FlagKind::text:
      return std::nullopt;
    case FlagKind::number:
      if (parse_number(text)) return std::nullopt;
      return "takes a whole number, not " + go_quoted(text);
    case FlagKind::duration:
      if (parse_duration(text)) return std::nullopt;
      return "takes a time as 500ms, 5s, 10m, 1h30m or 7d, not " + go_quoted(text);
  }
  return std::nullopt;
}

std::vector<Flag> flags_of_no_verb() {
  std::vector<Flag> flags{kHelp};
  for (const Flag& flag : global_flags()) flags.push_back(flag);
  return flags;
}

// Whether the flag in `word` takes the next word as its value.
bool takes_next_word(const std::string& word) {
  if (word.find('=') != std::string::npos) return false;
  for (const Flag& flag : global_flags()) {
    if (names(word, flag)) return flag.kind != FlagKind::boolean;
  }
  return false;
}

// The index of the first word from `from` on that is neither a flag nor a global flag's value.
std::size_t next_plain_word(std::span<const std::string> words, std::size_t from) {
  std::size_t index = from;
  while (index < words.size() && is_flag(words[index]))
    index += takes_next_word(words[index]) ? 2 : 1;
  return std::min(index, words.size());
}

}  // namespace

std::string variable_of(std::string_view flag) {
  std::string name = "CONCLAVE_";
  for (const char letter : flag) {
    name +=
        letter == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  }
  return name;
}

class Parser {
 public:
  Parser(std::span<const std::string> words, std::span<const Verb> verbs,
         const Environment& environment)
      : words_(words.begin(), words.end()), verbs_(verbs), environment_(environment) {}

  Result<Arguments> parse() {
    split_command();
    find_help();
    if (auto found = find_verb(); !found) return found.error();
    collect_flags();
    if (auto read = read_words(); !read) return read.error();
    if (arguments_.help) return std::move(arguments_);
    if (auto read = read_environment(); !read) return read.error();
    if (auto checked = check_operands(); !checked) return checked.error();
    if (auto checked = check_names(); !checked) return checked.error();
    if (auto chosen = choose_password(); !chosen) return chosen.error();
    return std::move(arguments_);
  }

 private:
  Error wrong(std::string what) const {
    // A terminal would write the rest of the message over its beginning.
    for (auto at = what.find('\r'); at != std::string::npos; at = what.find('\r', at)) {
      what.replace(at, 1, "\\r");
    }
    const std::string verb =
        arguments_.verb == nullptr ? "" : " " + std::string(arguments_.verb->name);
    return {Errc::invalid_argument,
            what + (what.ends_with('?') ? " See" : "; see") + " conclave" + verb + " --help"};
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
    if (!group) return unknown_word(first, "unknown command ", {});
    std::string known;
    for (const Verb& verb : verbs_) {
      if (!verb.name.starts_with(words_[first] + " ")) continue;
      known +=
          (known.empty() ? "" : ", ") + std::string(verb.name.substr(words_[first].size() + 1));
    }
    const bool asks_help = std::any_of(words_.begin(), words_.end(), [](const std::string& word) {
      return word == "--help" || word == "-h";
    });
    if (asks_help && (!begins_with_help_ || second >= words_.size())) {
      arguments_.group = words_[first];
      words_ = {"--help"};
      return {};
    }
    const std::string complaint = "conclave " + words_[first] + " takes one of " + known + ", not ";
    if (second >= words_.size()) return wrong(complaint + "nothing");
    return unknown_word(second, complaint, words_[first]);
  }

  // An unknown flag is reported first: the word taken for a command may be that flag's value.
  Error unknown_word(std::size_t at, const std::string& complaint, std::string_view group) const {
    for (std::size_t i = 0; i < at; ++i) {
      // The value is cut off: it follows the = of a long flag, or the letter of a short one.
      const std::string name = words_[i].starts_with("--")
                                   ? words_[i].substr(0, words_[i].find('='))
                                   : words_[i].substr(0, 2);
      const auto is_meant = [&](const Flag& flag) { return names(name, flag); };
      const auto takes_it = [&](const Verb& verb) {
        return std::ranges::any_of(verb.flags, is_meant);
      };
      const bool is_known = name == "--version" || is_meant(kHelp) ||
                            std::ranges::any_of(global_flags(), is_meant) ||
                            std::ranges::any_of(verbs_, takes_it);
      if (is_flag(name) && !is_known) {
        return wrong("unknown flag " + name + suggested_flag(flags_of_no_verb(), words_[i]));
      }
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
      arguments_.values_[std::string(flag.name)] = {.text = std::string(flag.fallback)};
    }
  }

  const Flag& flag_of(std::string_view name) const {
    const auto found = std::find_if(flags_.begin(), flags_.end(),
                                    [&](const Flag& flag) { return flag.name == name; });
    CONCLAVE_CHECK(found != flags_.end(), "a parsed option is one of those described");
    return *found;
  }

  Result<void> read_words() {
    options::options_description description;
    for (const Flag& flag : flags_) {
      std::string names(flag.name);
      if (flag.letter != 0) names += std::string{',', flag.letter};
      description.add_options()(names.c_str(), options::value<std::string>());
    }
    description.add_options()(kOperand, options::value<std::string>());
    options::positional_options_description operands;
    operands.add(kOperand, -1);
    try {
      using options::command_line_style::allow_guessing;
      using options::command_line_style::unix_style;
      const auto parsed = options::command_line_parser(spelled_for_boost(words_, flags_))
                              .options(description)
                              .positional(operands)
                              .style(unix_style & ~allow_guessing)
                              .run();
      for (const auto& option : parsed.options) {
        if (auto taken = take(option); !taken) return taken;
      }
    } catch (const options::unknown_option& error) {
      std::string hint;
      if (arguments_.verb != nullptr && arguments_.verb->takes_command) {
        hint = " (flags of the command stand after --)";
      }
      if (arguments_.verb == nullptr) flags_.push_back({.name = "version"});
      // The value is cut off: it may be a password.
      const std::string word = error.get_option_name();
      const std::string typed = word.substr(0, word.find('='));
      return wrong("unknown flag " + typed + hint + suggested_flag(flags_, typed));
    } catch (const options::error_with_option_name& error) {
      return wrong("flag " + error.get_option_name() + " lacks its value or has one too many");
    } catch (const std::exception& error) {
      return wrong(error.what());
    }
    arguments_.help = arguments_.is_set("help");
    return {};
  }

  Result<void> take(const options::option& option) {
    if (option.position_key >= 0) {
      // Boost makes an operand of "--=x", which is a flag without a name.
      if (std::ranges::any_of(option.original_tokens, is_flag)) return wrong("unknown flag --=");
      arguments_.operands.insert(arguments_.operands.end(), option.value.begin(),
                                 option.value.end());
      return {};
    }
    if (option.string_key == kOperand) return wrong("unknown flag \"" + option.string_key + "\"");
    const Flag& flag = flag_of(option.string_key);
    return set(flag, option.value.empty() ? "true" : option.value.front(),
               "--" + std::string(flag.name));
  }

  // `origin`: the flag or the variable.
  Result<void> set(const Flag& flag, const std::string& given, const std::string& origin) {
    const InputKind kind = kind_of_flag(flag);
    const auto text = as_meant(kind == InputKind::name ? InputKind::verbatim : kind, given, origin);
    if (!text) return wrong(text.error().message);
    if (const auto bad = value_error(flag, *text)) return wrong(origin + " " + *bad);
    Arguments::Value& value = arguments_.values_[std::string(flag.name)];
    // A header, a tag or a window may have commas; no word of a command line has a NUL.
    const char separator =
        flag.name.ends_with("header") || flag.name == "tag" || flag.name == "window" ? '\0' : ',';
    value = {.text = flag.is_list && value.given ? value.text + separator + *text : *text,
             .given = true,
             .origin = origin};
    return {};
  }

  // Comes after all flags are known, since some of them let any name pass.
  Result<void> check_names() {
    const Verb* const verb = arguments_.verb;
    if (verb == nullptr) return {};
    const bool any_name =
        takes_any_name(*verb) || std::ranges::any_of(flags_, [this, verb](const Flag& flag) {
          return takes_any_name(*verb, flag) &&
                 (flag.kind == FlagKind::boolean ? arguments_.is_set(flag.name)
                                                 : arguments_.has(flag.name));
        });
    for (std::size_t i = 0; i < arguments_.operands.size(); ++i) {
      const InputKind kind = kind_of_operand(*verb, i);
      const std::string& word = arguments_.operands[i];
      if (const auto good = check_encoding(*verb, i, word); !good) {
        return wrong(good.error().message);
      }
      if (kind == InputKind::name && any_name) continue;
      auto text = as_meant(kind, word, subject_of_operand(*verb, i));
      if (!text) return wrong(text.error().message);
      arguments_.operands[i] = *std::move(text);
    }
    if (any_name) return {};
    for (const Flag& flag : flags_) {
      const Arguments::Value& value = arguments_.value(flag.name);
      for (const std::string_view name : names_in(*verb, flag, value.text)) {
        const auto text = as_meant(InputKind::name, name, value.origin);
        if (!text) return wrong(text.error().message);
      }
    }
    return {};
  }

  // Leaves one source of the password. One on the command line goes before one in the environment.
  Result<void> choose_password() {
    Arguments::Value& file = arguments_.values_["password-file"];
    Arguments::Value& password = arguments_.values_["password"];
    const Arguments::Value& user = arguments_.values_["user"];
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
        return wrong(file.origin + " and " + other->origin + " both give a password");
      }
      if (is_flag_value(*other)) {
        file = {};
        return {};
      }
    }
    arguments_.values_["user"].text = user.text.substr(0, colon);
    password = {};
    return {};
  }

  Result<void> read_environment() {
    for (const Flag& flag : global_flags()) {
      if (arguments_.has(flag.name)) continue;
      const std::string variable = variable_of(flag.name);
      const auto text = environment_(variable);
      if (!text || text->empty() || *text == "\r") continue;
      if (auto taken = set(flag, *text, variable); !taken) return taken;
    }
    return {};
  }

  Result<void> check_operands() {
    const Verb* verb = arguments_.verb;
    std::vector<std::string>& operands = arguments_.operands;
    if (verb == nullptr) {
      return operands.empty() ? Result<void>() : wrong("unknown command " + go_quoted(operands[0]));
    }
    if (verb->takes_command) {
      if (operands.size() > verb->operands_max) {
        const auto extra = operands.begin() + static_cast<std::ptrdiff_t>(verb->operands_max);
        arguments_.command.assign(extra, operands.end());
        operands.erase(extra, operands.end());
      }
      arguments_.command.insert(arguments_.command.end(), after_dashes_.begin(),
                                after_dashes_.end());
      if (has_dashes_ && after_dashes_.empty()) return wrong("no command stands after --");
    } else {
      operands.insert(operands.end(), after_dashes_.begin(), after_dashes_.end());
    }
    const std::string usage =
        "conclave " + std::string(verb->name) + " " + std::string(verb->operands);
    if (operands.size() < verb->operands_min) {
      return wrong("too few arguments: " + usage);
    }
    if (operands.size() > verb->operands_max) {
      return wrong("unexpected argument " + go_quoted(operands[verb->operands_max]) + ": " + usage);
    }
    return {};
  }

  std::vector<std::string> words_;
  std::span<const Verb> verbs_;
  const Environment& environment_;
  std::vector<std::string> after_dashes_;
  bool has_dashes_ = false;
  bool begins_with_help_ = false;
  std::vector<Flag> flags_;
  Arguments arguments_;
};

const Arguments::Value& Arguments::value(std::string_view flag) const {
  const auto found = values_.find(flag);
  CONCLAVE_CHECK(found != values_.end(), flag);
  return found->second;
}

bool Arguments::has(std::string_view flag) const {
  return value(flag).given;
}
bool Arguments::is_set(std::string_view flag) const {
  return parse_boolean(value(flag).text).value_or(false);
}
std::string Arguments::text(std::string_view flag) const {
  return value(flag).text;
}
std::int64_t Arguments::number(std::string_view flag) const {
  return parse_number(value(flag).text).value_or(0);
}
std::chrono::milliseconds Arguments::duration(std::string_view flag) const {
  return parse_duration(value(flag).text).value_or(std::chrono::milliseconds(0));
}
std::vector<std::string> Arguments::list(std::string_view flag) const {
  std::vector<std::string> pieces;
  for (const std::string_view piece : items_of(value(flag).text, ',')) {
    if (!piece.empty()) pieces.emplace_back(piece);
  }
  return pieces;
}

Result<std::map<std::string, std::string>> Arguments::pairs(std::string_view flag) const {
  std::map<std::string, std::string> values;
  for (const std::string& pair : list(flag)) {
    const std::size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos) {
      return Error{Errc::invalid_argument,
                   "--" + std::string(flag) + " takes NAME=VALUE,NAME=VALUE, not " + pair};
    }
    values[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return values;
}

Result<void> Arguments::read_password_files(const FileReader& read) {
  for (const std::string prefix : {"", "dest-"}) {
    const auto file = values_.find(prefix + "password-file");
    if (file == values_.end() || !file->second.given) continue;
    const Value& named = file->second;
    const Result<std::string> bytes = read(named.text);
    if (!bytes) return Error{Errc::io, named.origin + ": " + bytes.error().message};
    const std::string password = password_in(*bytes);
    if (password.empty()) {
      return Error{Errc::io, named.origin + ": the first line of " + named.text + " is empty"};
    }
    if (prefix.empty()) {
      values_["password"] = {.text = password, .given = true, .origin = named.origin};
      continue;
    }
    std::string& login = values_["dest-user"].text;
    if (login.empty() || login.find(':') != std::string::npos) {
      return Error{Errc::invalid_argument, named.origin + " needs --dest-user with a NAME alone"};
    }
    login += ":" + password;
  }
  return {};
}

Result<Arguments> parse_arguments(std::span<const std::string> words, std::span<const Verb> verbs,
                                  const Environment& environment) {
  return Parser(words, verbs, environment).parse();
}

}  // namespace conclave::cli
