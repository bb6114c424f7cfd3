#pragma once

#include <cstdint>

namespace conclave {

// A level names what a server understands: kinds and fields of log entries, rules of apply, and
// stored forms. Each includes the ones below. replica/LEVELS.md lists what they bring.
using Level = std::uint32_t;

inline constexpr Level kUnknownLevel = 0;
// Two builds of 0.1.0 are in use, without and with users and roles. Neither states its level.
inline constexpr Level kFirstLevel = 1;
inline constexpr Level kAccountsLevel = 2;
// 0.2.0. From this level on, servers state theirs, and refuse data of a higher one.
inline constexpr Level kStatedLevel = 3;

// The level of this build.
inline constexpr Level kOwnLevel = kStatedLevel;

// The version that entries, store and snapshot have at a level. The servers that state no level
// read only version 1.
constexpr std::uint32_t format_version(Level level) {
  return level < kStatedLevel ? 1 : level;
}
constexpr bool is_known_format(std::uint32_t version) {
  return version == 1 || (version >= kStatedLevel && version <= kOwnLevel);
}

}  // namespace conclave
