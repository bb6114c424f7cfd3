#pragma once

#include <string_view>

// The prefixes below which Conclave keeps its own keys; docs/keys.md describes them. Each begins
// with "+", by which they differ from the names of users' locks. No other file spells a root.
namespace conclave::roots {

inline constexpr std::string_view kElections = "+elect/";
inline constexpr std::string_view kJobs = "+once/";
inline constexpr std::string_view kMirrors = "+mirror/";
inline constexpr std::string_view kMissing = "+missing/";
inline constexpr std::string_view kRollouts = "+rollout/";
inline constexpr std::string_view kSemaphores = "+sem/";
inline constexpr std::string_view kServices = "+svc/";
inline constexpr std::string_view kShards = "+shards/";

struct Root {
  std::string_view prefix;
  // A recipe's keys keep their leases in a mirror's copy, and the console shows them to visitors
  // who have not logged in.
  bool is_recipe = true;
  // Every key has a lease, so a mirror needs no proof of a deletion to delete the key's copy.
  bool is_always_leased = false;
};
inline constexpr Root kAll[] = {
    {.prefix = kElections},
    {.prefix = kJobs},
    {.prefix = kMirrors, .is_recipe = false},
    {.prefix = kMissing, .is_always_leased = true},
    {.prefix = kRollouts},
    {.prefix = kSemaphores},
    {.prefix = kServices},
    {.prefix = kShards, .is_always_leased = true},
};

}  // namespace conclave::roots
