#pragma once

#include <string_view>

#include "conclave/base/result.h"

// The key prefixes that Conclave reserves for itself; docs/other-languages.md describes them. The
// leading "+" distinguishes them from users' lock names. Use these constants instead of repeating
// the strings.
namespace conclave::roots {

inline constexpr std::string_view kElections = "+elect/";
inline constexpr std::string_view kJobs = "+once/";
inline constexpr std::string_view kMirrors = "+mirror/";
inline constexpr std::string_view kMissing = "+missing/";
inline constexpr std::string_view kRollouts = "+rollout/";
inline constexpr std::string_view kSemaphores = "+sem/";
inline constexpr std::string_view kServices = "+svc/";
inline constexpr std::string_view kShards = "+shards/";
inline constexpr std::string_view kSilences = "+silence/";
inline constexpr std::string_view kTasks = "+tasks/";

struct Root {
  std::string_view prefix;
  // If true, `conclave mirror --once` attaches a lease to its copy of a leased key, so the copy
  // expires. Also, the web console shows the keys under this prefix to visitors without a login.
  bool is_recipe = true;
  // True if every key under the prefix has a lease. If such a key is missing in the source cluster,
  // `conclave mirror` deletes the copy, even if the mirror never saw the key being deleted.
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
    {.prefix = kSilences, .is_always_leased = true},
    {.prefix = kTasks},
};

// Checks the name that a user gives to a lock or an election. The queue of a lock "+elect" would
// contain the keys of all elections. Every acquisition checks this; the command and the pipe also
// call it, to refuse such a name before they wait for the cluster.
inline Result<void> check_unreserved(std::string_view name) {
  if (!name.starts_with('+')) return {};
  return Error{Errc::invalid_argument,
               "the name of a lock or an election must not begin with +, which other recipes use"};
}

}  // namespace conclave::roots
