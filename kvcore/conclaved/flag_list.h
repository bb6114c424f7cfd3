#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::server {

// A flag of `conclaved`. It has etcd's name if etcd has such a flag.
struct Flag {
  const char* name;
  const char* argument;  // the kind of value; a BOOL flag may stand without one
  const char* fallback;  // the default; "" where that depends on other flags
  const char* help;

  bool is_boolean() const { return std::string_view(argument) == "BOOL"; }
  bool is_duration() const { return std::string_view(argument) == "TIME"; }
  // Whether an empty value is an error. For other flags it means the default.
  bool is_parsed() const {
    return is_boolean() || is_duration() || std::string_view(argument) == "N" ||
           std::string_view(argument) == "MS" || std::string_view(argument) == "BYTES";
  }
};

struct FlagGroup {
  const char* title;
  std::span<const Flag> flags;
};

// All flags, in the order and groups in which --help shows them.
std::span<const FlagGroup> flag_groups();

// A flag of etcd's that has no effect here. It is accepted, so that a unit file made for etcd
// works.
struct IdleFlag {
  const char* name;
  bool is_boolean;
  const char* why;
  // Any value but an empty one is refused: it asks for something that this server cannot do and
  // must not ignore.
  bool is_refused = false;
};

std::span<const IdleFlag> idle_flags();

const Flag* find_flag(std::string_view name);
const IdleFlag* find_idle_flag(std::string_view name);

// Returns the flag's canonical name in the tables. etcd renamed many flags from experimental-NAME
// to NAME.
std::string_view current_name(std::string_view name);

// Both take any name that etcd has used for a flag of either table.
bool is_known_flag(std::string_view name);
bool is_boolean_flag(std::string_view name);
// Returns the known name that `name` is probably a misspelling of.
std::optional<std::string> nearest_flag(std::string_view name);

}  // namespace conclave::server
