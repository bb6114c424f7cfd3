#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/shared_flags.h"
#include "conclave/client/settings/duration_text.h"
#include "conclave/client/settings/variables.h"

namespace conclave::cli {

// A parsed command line. Every value is valid for the kind of its flag, and follows the rules in
// its row of the verb's table.
class Arguments {
 public:
  // Whether the verb has this flag. It is for code that serves several verbs.
  bool takes(FlagId flag) const { return values_.contains(flag); }

  // `flag` must begin a row of the verb's table or of global_flags(); anything else is a
  // programming error and ends the process.
  bool has(FlagId flag) const { return value(flag).given; }  // as a flag or as a variable
  // Whether a boolean is set, or a flag of another kind is given.
  bool is_in_effect(FlagId flag) const;
  // The given value, or the row's fallback. Without either, it is false, 0 or empty.
  bool get(BooleanFlag flag) const;
  std::int64_t get(NumberFlag flag) const;
  std::chrono::milliseconds get(DurationFlag flag) const;
  std::string get(TextFlag flag) const { return value(flag).text; }
  std::vector<std::string> get(RepeatedFlag flag) const;
  std::optional<std::string> if_given(TextFlag flag) const {
    return has(flag) ? std::optional(get(flag)) : std::nullopt;
  }
  std::string raw_text(FlagId flag) const;  // the value as typed, before cleaned_input()
  // The flag or the variable that gave the value, with its file and line if it has any.
  const std::string& origin(FlagId flag) const { return value(flag).origin; }
  bool is_from_settings_file(FlagId flag) const { return origin(flag).ends_with(')'); }
  // The parts of a text that is separated by commas, without empty ones.
  std::vector<std::string> list(TextFlag flag) const;
  // A list of NAME=VALUE. Errors: invalid_argument, naming the flag.
  Result<std::map<std::string, std::string>> pairs(ListFlag flag) const;

  // Reads the files of --password-file and --dest-password-file; their passwords then stand in
  // --password and --dest-user. To be called once, since a file may be a pipe. Errors: io, naming
  // flag and file; invalid_argument.
  using FileReader = std::function<Result<std::string>(const std::string& path)>;
  Result<void> read_password_files(const FileReader& read);

  const Verb* verb = nullptr;  // null: the command line names none
  bool help = false;
  bool help_is_short = false;         // asked for with -h
  std::optional<Error> help_error{};  // follows the help if -h may be meant for a program
  std::string group{};                // for `conclave lease --help`: "lease"
  std::vector<std::string> operands;
  std::vector<std::string> command;
  std::vector<std::string> warnings;      // about input that is accepted, but looks like a mistake
  std::optional<Error> settings_error{};  // fails the verb as soon as it wants to connect
  std::span<char> command_line{};         // the bytes of argv

 private:
  friend class Parser;
  struct Value {
    std::string text;
    bool given = false;
    std::string origin{};                   // the flag or the variable that gave it
    std::optional<std::string> raw_text{};  // nullopt: it equals `text`
  };
  const Value& value(FlagId flag) const;

  std::map<FlagId, Value> values_;
};

// The error for a wrong command line.
inline Error usage_error(std::string message) {
  return {Errc::invalid_argument, std::move(message)};
}

// The flag as a user types it: "--ttl".
inline std::string dashed(FlagId flag) {
  return "--" + std::string(flag.name);
}

using Environment = std::function<std::optional<std::string>(const std::string& name)>;
// Returns how a message names a variable, for example with the file and line that set it.
using VariableOrigin = std::function<std::string(const std::string& name)>;

// The variable that stands for a global flag: "CONCLAVE_COMMAND_TIMEOUT".
std::string variable_of(FlagId flag);

// Parses a command line, without the program's name. Flags may stand before or after the verb and
// among the operands; they take precedence over `environment`. Errors: invalid_argument, naming the
// word that is wrong.
Result<Arguments> parse_arguments(std::span<const std::string> words, std::span<const Verb> verbs,
                                  const Environment& environment,
                                  const VariableOrigin& origin_of = {});

using client::parse_boolean;
using client::parse_duration;

std::optional<std::int64_t> parse_number(std::string_view text);
// A lease as etcdctl writes it: hexadecimal.
std::optional<std::int64_t> parse_lease(std::string_view text);
// A member as etcdctl writes it: hexadecimal.
std::optional<std::uint64_t> parse_member(std::string_view text);

// The text of --help, for everything, for the verbs of one group ("lease") or for one verb.
std::string help_text(std::span<const Verb> verbs);
std::string help_text(std::span<const Verb> verbs, std::string_view group);
std::string help_text(const Verb& verb);
// The text of -h for a verb or a group. That of a main command fits on one screen.
std::string short_help_text(std::span<const Verb> verbs, std::string_view command);

}  // namespace conclave::cli
