#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_lock(const Invocation& invocation);

namespace {

constexpr Flag kLockFlags[] = {
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for the lock; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label", .kind = FlagKind::text, .help = "purpose; shown to those who wait"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "shared",
     .help = "hold it as a reader, together with other readers",
     .excludes = "renew downgrade list break"},
    {.name = "also",
     .kind = FlagKind::text,
     .help = "further locks to take in the same step, without deadlock: B,C",
     .is_list = true,
     .input = InputKind::exclusive_name,
     .excludes = "renew downgrade list break"},
    {.name = "detach",
     .help = "print a token and exit; the lock stays held for --ttl",
     .excludes = "list break max-runtime COMMAND"},
    {.name = "renew",
     .kind = FlagKind::text,
     .help = "start the --ttl of this token anew instead",
     .input = InputKind::word,
     .acts_on_existing = true,
     .excludes = "downgrade detach list break ttl max-runtime COMMAND"},
    {.name = "downgrade",
     .kind = FlagKind::text,
     .help = "make the holder with this token a reader instead",
     .input = InputKind::word,
     .acts_on_existing = true,
     .excludes = "detach list break ttl max-runtime COMMAND"},
    {.name = "list",
     .help = "show holders and waiters instead; without NAME, of all locks",
     .acts_on_existing = true},
    kBreakFlag,
};

constexpr std::string_view kLockDetails =
    "Waits for the lock NAME, runs COMMAND while holding it, and releases it. Without COMMAND,\n"
    "prints the lock's key and holds it until interrupted.\n"
    "\n"
    "COMMAND and all its descendants have ended before another can hold the lock, even if\n"
    "conclave is killed or stopped: a guardian process ends them in time (SIGTERM, then\n"
    "SIGKILL). If COMMAND leaves processes behind, the guardian names them and ends them, too,\n"
    "unless --leave-running is set.\n"
    "\n"
    "If the store is unreachable, COMMAND runs on for at least half of --ttl, 5 s by default,\n"
    "and is then ended. For a backup of an hour choose --ttl 5m; others then wait up to 5\n"
    "minutes if this machine dies. Keep no data in keys below NAME/: etcdctl and Go clients\n"
    "would wait for them for ever.\n"
    "\n"
    "COMMAND finds in its environment:\n"
    "  CONCLAVE_FENCE      a number that grows with every holder; send it along with your writes,\n"
    "                      so that their receiver can refuse those of an earlier holder\n"
    "  CONCLAVE_LOCK_NAME  NAME\n"
    "  CONCLAVE_LOCK_TOKEN  for --downgrade\n"
    "  ETCD_LOCK_KEY, ETCD_LOCK_REV  the lock's key and its revision, as from etcdctl\n"
    "\n"
    "If --break takes the lock from a holder, its COMMAND is killed. A holder that cannot be\n"
    "reached goes on; then only its fence keeps it from writing.";

constexpr VerbRow kLockRows[] = {
    {{.name = "lock",
      .operands = "NAME",
      .operands_min = 0,
      .operands_max = 1,
      .operand_inputs = {InputKind::exclusive_name},
      .takes_command = true,
      .holds_turn = true,
      .summary = "hold a lock, and run a command meanwhile",
      .details = kLockDetails,
      .example = "  conclave lock deploy --label rollout -- ./deploy.sh\n"
                 "  conclave lock backup --timeout 0 --quiet -E 0 -- ./backup.sh\n"
                 "  conclave lock schema --shared -- ./report.sh\n"
                 "  conclave lock orders --also cache -- ./migrate.sh\n"
                 "  conclave lock deploy --detach --ttl 30m\n"
                 "  conclave lock --list deploy\n"
                 "  conclave lock --break 41 deploy",
      .flags = kLockFlags},
     run_lock},
    {{.name = "unlock",
      .operands = "NAME TOKEN",
      .operands_min = 2,
      .operands_max = 2,
      .operand_inputs = {InputKind::name, InputKind::word},
      .summary = "release a lock that was taken with lock --detach",
      .details = "Releases all locks of TOKEN. A token whose lock has expired, or was released or\n"
                 "broken, frees nothing; the exit status is then 121.",
      .example = "  conclave unlock deploy 41-694d77aa9e38260f-5c1e0b7d93a2f648"},
     run_lock},
};

}  // namespace

std::span<const VerbRow> lock_verbs() {
  return kLockRows;
}

}  // namespace conclave::cli
