#pragma once

#include <chrono>

#include "conclave/cli/verbs/context.h"
#include "conclave/runner/permit/settling.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::cli {

// These flags are shared by the verbs that run a command under a lock, a leadership or a permit.
inline constexpr TextFlag kLabelFlag{"label"};
inline constexpr BooleanFlag kLeaveRunningFlag{"leave-running"};
inline constexpr TextFlag kUntilFlag{"until", ValueKind::line};
inline constexpr DurationFlag kSettleFlag{"settle"};
inline constexpr TextFlag kStateDirFlag{"state-dir"};
inline constexpr NumberFlag kConflictFlag{"conflict-exit-code"};
inline constexpr NumberFlag kBreakFlag{"break"};
inline constexpr DurationFlag kMaxRuntimeFlag{"max-runtime"};
inline constexpr DurationFlag kKillAfterFlag{"kill-after"};

inline constexpr Flag kTtlRow{
    kTtlFlag,
    {.fallback = "10",
     .help =
         "how long it takes until another machine can take over if this one dies; at most 8760h"}};
inline constexpr Flag kConflictRow{
    kConflictFlag,
    {.letter = 'E', .help = "exit with this status instead of 120 if --timeout passes"}};
inline constexpr Flag kQuietRow{kQuietFlag,
                                {.letter = 'q',
                                 .help = "print no messages about waiting or about --timeout",
                                 .goes_with_actions = true}};
inline constexpr Flag kLeaveRunningRow{
    kLeaveRunningFlag,
    {.help = "let processes that COMMAND leaves behind keep running after the release"}};
inline constexpr Flag kBreakRow{
    kBreakFlag,
    {.help = "remove the holder whose fencing token is N, which --list shows as fence",
     .acts_on_existing = true,
     .waits = true}};
inline constexpr Flag kMaxRuntimeRow{
    kMaxRuntimeFlag, {.help = "terminate COMMAND after this time, and exit with status 124"}};
inline constexpr Flag kKillAfterRow{
    kKillAfterFlag,
    {.help = "the time that COMMAND gets between SIGTERM and SIGKILL, as far as the lease lasts "
             "(default: 2s, and no limit after a SIGTERM that conclave only forwards)"}};

Result<std::chrono::seconds> ttl_of(const Arguments& arguments);

// Reads the shared flags above, skipping those that the verb does not accept. `arguments` must
// outlive the result. Errors: invalid_argument, naming the flag.
Result<runner::SupervisorOptions> supervisor_options(const Arguments& arguments);

// Reads the flags that `semaphore` and `rollout run` share. `arguments` must outlive `options`.
// Errors: invalid_argument, naming the flag.
Result<void> take_permit_flags(const Arguments& arguments, runner::PermitRunOptions& options);

// Prints the error in `outcome`, if there is an error, and returns the exit status.
int finish(const Arguments& arguments, const Result<runner::Outcome>& outcome);

}  // namespace conclave::cli
