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

// The type of a flag's or an operand's value. It also decides how the parser treats invisible
// characters, which come with text pasted from files or web pages. The parser strips them where
// that is harmless. It never changes a name, because data may be stored under that exact name.
enum class ValueKind : std::uint8_t {
  text,         // a key, a value, a label: taken as it is
  name,         // gets a warning if it has invisible characters, or blanks around it
  key_part,     // like `name`, but control characters are refused, as in the recipes
  account,      // the name of a user or a role, which must also be UTF-8
  login,        // an account, optionally followed by ":" and a password
  named_value,  // NAME=VALUE, where NAME is a name
  // The name of a lock or the like. Invisible characters are an error here, not a warning, because
  // two locks whose names look the same would let two holders in.
  exclusive_name,
  prefix,     // of keys: gets a warning if it begins with a byte order mark or ends with a CR
  line,       // a shell line; a byte order mark and one line end are stripped
  password,   // like `line`, and hidden from the process list
  path,       // like `line`, unless only the unstripped path exists
  word,       // an address or a choice; surrounding blanks are stripped
  addresses,  // like `word`, and line ends count as commas
  seconds,    // a duration, which is converted to a number of seconds
  // The parser validates the following kinds. Only flags may have them.
  boolean,   // --prefix, --prefix=false
  number,    // --limit 10
  duration,  // --timeout 5s, 500ms, 1m30s, 7d; a number alone is seconds
};

// A flag's name and value type. Define each flag once, as a constant of one of the types below. Use
// the constant in the verb's table, and pass it to Arguments::get() to read the value.
struct FlagId {
  std::string_view name{};
  ValueKind kind = ValueKind::boolean;  // for a list, the kind of each item
  bool is_list = false;  // if true, repeated values accumulate; otherwise they must be equal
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
// A flag that takes a comma-separated list. If the flag is repeated, the lists are joined.
struct ListFlag : TextFlag {
  explicit constexpr ListFlag(std::string_view flag, ValueKind of = ValueKind::text)
      : TextFlag(flag, of) {
    is_list = true;
  }
};
// A flag that may be repeated. Each occurrence gives one item, so an item may contain commas.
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
  // True if this flag makes the verb act on an existing item, as --list does. A name with invisible
  // characters then gets a warning instead of an error, because no new lock can be created with it.
  bool acts_on_existing = false;
  bool runs_command = false;  // COMMAND runs although acts_on_existing is set
  // A space-separated list of the flags, operand names or COMMAND that conflict with this flag.
  // Only one of two conflicting flags needs to name the other.
  std::string_view excludes{};
  std::string_view needs{};  // flags that must be given together with it, separated by blanks
  const summary::Recipe* recipe = nullptr;  // the recipe whose names shell completion offers
  bool waits = false;  // of an action, such as --break: --timeout limits how long it waits
  bool goes_with_actions = false;  // other flags are refused with an action, which ignores them
  bool is_preset_by_unit = false;  // a systemd unit gives it, so the user may repeat it to override
  bool has_variable = false;       // can be given as CONCLAVE_<NAME>, as the global flags can
};

// A row of a verb's table: {kTimeoutFlag, {.help = "…"}}.
struct Flag : FlagId, FlagDetails {};

class Arguments;

struct Verb {
  std::string_view name{};  // "put", "lease grant"
  // The operands as --help shows them: "KEY [RANGE_END]". The parser counts the words up to the
  // first flag, and requires those without brackets. A last word with "…" may be repeated.
  std::string_view operands{};
  // If true, the verb itself checks the last required operand, because some flags make it optional.
  bool checks_last_operand = false;
  std::array<ValueKind, 4> operand_kinds{};  // one per operand; the default is `text`
  bool takes_command = false;  // the words after "--", or after the operands, are a command
  bool holds_turn = false;     // waits for a lock or the like; has more exit statuses
  std::string_view summary{};
  std::string_view details{};  // further lines of its help, may be empty
  std::string_view example{};
  std::span<const Flag> flags{};
  // The recipe of the item that the first operand names, such as a lock. Shell completion uses it
  // to offer names, and "permission denied" errors use it to list the needed permissions.
  const summary::Recipe* recipe = nullptr;
  int (*run)(const Arguments& arguments) = nullptr;  // returns the exit status
  std::string_view job{};                            // its heading in --help; set by all_verbs()
  bool is_cluster_wide = false;  // members, snapshots and users have no namespace; set likewise
};

using VerbTable = std::span<const Verb>;

// Flags of every verb. Each can also be given as CONCLAVE_<NAME> in the environment.
std::span<const Flag> global_flags();

// Joins a verb's own table of flags with a shared table.
template <std::size_t kFirst, std::size_t kSecond>
constexpr auto concatenated(const Flag (&first)[kFirst], const Flag (&second)[kSecond]) {
  std::array<Flag, kFirst + kSecond> all{};
  std::ranges::copy(second, std::ranges::copy(first, all.begin()).out);
  return all;
}

}  // namespace conclave::cli
