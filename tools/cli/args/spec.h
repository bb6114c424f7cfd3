#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <span>
#include <string>
#include <string_view>

namespace conclave::summary {
struct Recipe;
}

namespace conclave::cli {

// The command line described as data: its verbs, their flags, and the texts of --help.

// What a flag or an operand takes. The kind also says what the parser does about characters that
// nobody sees. Words come from files, web pages and other commands, and bring such characters
// along. They are removed where that cannot change what is meant. A name is never changed, because
// something may be stored under it.
enum class ValueKind : std::uint8_t {
  text,         // a key, a value, a label: taken as it is
  name,         // gets a warning if it has invisible characters, or blanks around it
  key_part,     // the same, but control characters are refused, as the recipes refuse them
  account,      // the name of a user or a role, which must also be UTF-8
  login,        // an account, optionally followed by ":" and a password
  named_value,  // NAME=VALUE, where NAME is a name
  // A name under which holders exclude each other. It is refused instead of getting a warning: a
  // second lock that looks like the first would let two holders in.
  exclusive_name,
  prefix,     // of keys: gets a warning if it begins with a byte order mark or ends with a CR
  line,       // a shell line: loses a byte order mark and one line end
  password,   // the same, and it is hidden from the list of processes
  path,       // a line, unless only the file with those characters exists
  word,       // an address or a choice: loses all blanks around it
  addresses,  // the same, and line ends separate as commas do
  seconds,    // a time, which becomes its number of seconds
  // These are words that the parser checks. They are only for flags.
  boolean,   // --prefix, --prefix=false
  number,    // --limit 10
  duration,  // --timeout 5s, 500ms, 1m30s, 7d; a number alone is seconds
};

// A flag's name, and what it takes. Write it once, as a constant of one of the types below. The
// constant begins the flag's row in a verb's table, and Arguments::get() reads the value by it.
struct FlagId {
  std::string_view name{};
  ValueKind kind = ValueKind::boolean;  // of a list: that of each item
  bool is_list = false;  // given several times, its values add up; otherwise they must be equal
  bool items_have_commas = false;  // of a list: each value is one item, and NUL separates them

  friend auto operator<=>(const FlagId&, const FlagId&) = default;
};

template <ValueKind kKind>
struct CheckedFlag : FlagId {
  explicit constexpr CheckedFlag(std::string_view flag) : FlagId{flag, kKind} {}
};
using BooleanFlag = CheckedFlag<ValueKind::boolean>;
using NumberFlag = CheckedFlag<ValueKind::number>;
using DurationFlag = CheckedFlag<ValueKind::duration>;

struct TextFlag : FlagId {
  explicit constexpr TextFlag(std::string_view flag, ValueKind of = ValueKind::text)
      : FlagId{flag, of} {
    if (of >= ValueKind::boolean) std::abort();  // such a constant does not compile
  }
};
// A text with items between commas. If the flag is given several times, the items add up.
struct ListFlag : TextFlag {
  explicit constexpr ListFlag(std::string_view flag, ValueKind of = ValueKind::text)
      : TextFlag(flag, of) {
    is_list = true;
  }
};
// Has one item for each time that it is given, so an item may contain commas.
struct RepeatedFlag : FlagId {
  explicit constexpr RepeatedFlag(std::string_view flag, ValueKind of = ValueKind::text)
      : FlagId(ListFlag(flag, of)) {
    items_have_commas = true;
  }
};

// What a verb's table says about one of its flags.
struct FlagDetails {
  char letter = 0;              // 0: has no short form
  std::string_view fallback{};  // the value if it is not given; empty: none
  std::string_view help{};
  // With this flag the verb works only on what is stored already, and so can make no second lock.
  // An exclusive name among its operands then gets a warning instead of being refused.
  bool acts_on_existing = false;
  bool runs_command = false;  // COMMAND runs although acts_on_existing is set
  // What must not be given together with it, separated by blanks: the names of flags, words of
  // Verb::operands, or COMMAND. Only one of two flags needs to name the other.
  std::string_view excludes{};
  std::string_view needs{};  // flags that must be given together with it, separated by blanks
  const summary::Recipe* recipe = nullptr;  // whose items it names; the Tab key offers them
};

// A row of a verb's table: {kTimeoutFlag, {.help = "…"}}.
struct Flag : FlagId, FlagDetails {};

class Arguments;

struct Verb {
  std::string_view name{};  // "put", "lease grant"
  // As --help shows them: "KEY [RANGE_END]". The parser counts the words up to the first flag, and
  // demands those without brackets. A last word with "…" may be repeated.
  std::string_view operands{};
  // The parser does not demand the last of those, because the verb's flags decide whether it is
  // needed.
  bool checks_last_operand = false;
  std::array<ValueKind, 4> operand_kinds{};  // in their order; those left out are texts
  bool takes_command = false;       // the words after "--", or after the operands, are a command
  bool holds_turn = false;          // waits for a lock or the like; has more exit statuses
  bool checks_format = false;       // it always refuses a wrong --write-out, so the parser need not
  std::string_view extra_format{};  // a value of --write-out that only this verb takes
  std::string_view summary{};
  std::string_view details{};  // further lines of its help, may be empty
  std::string_view example{};
  std::span<const Flag> flags{};
  // The recipe of which the first operand names an item. The Tab key offers those names, and the
  // error "permission denied" says which rights the user needs.
  const summary::Recipe* recipe = nullptr;
  int (*run)(const Arguments& arguments) = nullptr;  // returns the exit status
  std::string_view job{};                            // its heading in --help; set by all_verbs()
};

// Flags of every verb. Each can also be given as CONCLAVE_<NAME> in the environment.
std::span<const Flag> global_flags();

// For a verb that has flags of its own and a shared table.
template <std::size_t kFirst, std::size_t kSecond>
constexpr auto concatenated(const Flag (&first)[kFirst], const Flag (&second)[kSecond]) {
  std::array<Flag, kFirst + kSecond> all{};
  std::ranges::copy(second, std::ranges::copy(first, all.begin()).out);
  return all;
}

}  // namespace conclave::cli
