#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace conclave::cli {

// The command line described as data: its verbs, their flags, and the texts of --help.

enum class FlagKind : std::uint8_t {
  boolean,   // --prefix, --prefix=false
  text,      // --label TEXT
  number,    // --limit 10
  duration,  // --timeout 5s, 500ms, 1m30s, 7d; a number alone is seconds
};

// What the parser does about characters that nobody sees. Words come from files, web pages and
// other commands, and bring such characters along. They are removed where that cannot change what
// is meant. A name is never changed, because something may be stored under it.
enum class InputKind : std::uint8_t {
  verbatim,     // a key, a value, a label
  name,         // gets a warning if it has invisible characters, or blanks around it
  key_part,     // the same, but control characters are refused, as the recipes refuse them
  account,      // the name of a user or a role, which must also be UTF-8
  login,        // an account, optionally followed by ":" and a password, which is a line
  named_value,  // NAME=VALUE, where NAME is a name
  // A name under which holders exclude each other. It is refused instead of getting a warning: a
  // second lock that looks like the first would let two holders in.
  exclusive_name,
  prefix,     // of keys: gets a warning if it begins with a byte order mark or ends with a CR
  line,       // a password or a shell line: loses a byte order mark and one line end
  path,       // the same, unless only the file with those characters exists
  word,       // an address, a number, a choice: loses all blanks around it
  addresses,  // the same, and line ends separate as commas do
  seconds,    // a time, which becomes its number of seconds
};

struct Flag {
  std::string_view name{};
  char letter = 0;  // 0: has no short form
  FlagKind kind = FlagKind::boolean;
  std::string_view fallback{};  // the value if it is not given; empty: none
  std::string_view help{};
  bool is_list = false;  // given several times, its values add up; otherwise the last one counts
  bool items_have_commas = false;  // of a list: each value is one item, and NUL separates them
  // For a text, or for each item of a list. A flag of any other kind is a word.
  InputKind input = InputKind::verbatim;
  // With this flag the verb works only on what is stored already, and so can make no second lock.
  // An exclusive name among its operands then gets a warning instead of being refused.
  bool acts_on_existing = false;
  // What must not be given together with it, separated by blanks: the names of flags, words of
  // Verb::operands, or COMMAND. Only one of two flags needs to name the other.
  std::string_view excludes{};
  std::string_view needs{};  // flags that must be given together with it, separated by blanks
};

struct Verb {
  std::string_view name{};      // "put", "lease grant"
  std::string_view operands{};  // for --help: "KEY [RANGE_END]"
  std::size_t operands_min = 0;
  std::size_t operands_max = 0;
  std::array<InputKind, 4> operand_inputs{};  // in their order; those left out are verbatim
  bool takes_command = false;  // the words after "--", or after the operands, are a command
  bool holds_turn = false;     // waits for a lock or the like; has more exit statuses
  std::string_view summary{};
  std::string_view details{};  // further lines of its help, may be empty
  std::string_view example{};
  std::span<const Flag> flags{};
  std::string_view job{};  // its heading in --help; set by the list of tables
};

// Flags of every verb. Each can also be given as CONCLAVE_<NAME> in the environment.
std::span<const Flag> global_flags();

}  // namespace conclave::cli
