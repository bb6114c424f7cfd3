#pragma once

#include <cstdint>

namespace conclave {

// A feature level says which log entries, rules for applying them, and storage formats a server
// understands. Each level includes the lower levels. replica/LEVELS.md lists what each level adds.
using Level = std::uint32_t;

inline constexpr Level kUnknownLevel = 0;
// Two builds of 0.1.0 are in use, with and without users and roles. Neither reports a level.
inline constexpr Level kFirstLevel = 1;
inline constexpr Level kAccountsLevel = 2;
// Release 0.2.0. From here on, servers announce their level, and refuse data of a higher level.
inline constexpr Level kStatedLevel = 3;

// The level of this build.
inline constexpr Level kOwnLevel = kStatedLevel;

// The format version of log entries, store and snapshots at a level. Servers that announce no level
// read only version 1.
constexpr std::uint32_t format_version(Level level) {
  return level < kStatedLevel ? 1 : level;
}
constexpr bool is_known_format(std::uint32_t version) {
  return version == 1 || (version >= kStatedLevel && version <= kOwnLevel);
}

}  // namespace conclave
