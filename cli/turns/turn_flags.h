#pragma once

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// The flags that the verbs share which wait for a turn and run a command under it.
inline constexpr Flag kTtlFlag{
    .name = "ttl",
    .kind = FlagKind::duration,
    .fallback = "10",
    .help = "time after which the next waiter takes over if conclave dies; at most 8760h"};
inline constexpr Flag kConflictFlag{
    .name = "conflict-exit-code",
    .letter = 'E',
    .kind = FlagKind::number,
    .help = "exit status if --timeout has passed (without it: 120)"};
inline constexpr Flag kQuietFlag{
    .name = "quiet",
    .letter = 'q',
    .help = "print nothing about waiting, nor that --timeout has passed"};
inline constexpr Flag kLeaveRunningFlag{
    .name = "leave-running",
    .help = "do not end processes that COMMAND leaves behind; they run on after the release"};
inline constexpr Flag kBreakFlag{
    .name = "break",
    .kind = FlagKind::number,
    .help = "take it from the holder whose fence is N (see --list), and from no other",
    .acts_on_existing = true};
inline constexpr Flag kMaxRuntimeFlag{
    .name = "max-runtime",
    .kind = FlagKind::duration,
    .help =
        "end COMMAND after this time (SIGTERM, 2 s later SIGKILL); the exit status is then 124"};

}  // namespace conclave::cli
