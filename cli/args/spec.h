#pragma once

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

struct Flag {
  std::string_view name{};
  char letter = 0;  // 0: has no short form
  FlagKind kind = FlagKind::boolean;
  std::string_view fallback{};  // the value if it is not given; empty: none
  std::string_view help{};
  bool is_list = false;  // given several times, its values add up; otherwise the last one counts
};

struct Verb {
  std::string_view name{};      // "put", "lease grant"
  std::string_view operands{};  // for --help: "KEY [RANGE_END]"
  std::size_t operands_min = 0;
  std::size_t operands_max = 0;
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
