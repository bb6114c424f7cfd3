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
     .help = "how long to wait for the lock; 0 means do not wait (default: no limit)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label",
     .kind = FlagKind::text,
     .help = "what you hold the lock for; waiters see this text"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "shared",
     .help = "hold the lock as a reader, together with other readers",
     .excludes = "renew downgrade list break"},
    {.name = "also",
     .kind = FlagKind::text,
     .help = "more locks to take in the same step, separated by commas",
     .is_list = true,
     .input = InputKind::exclusive_name,
     .excludes = "renew downgrade list break"},
    {.name = "detach",
     .help = "take the lock, print a token and exit; the lock stays held for --ttl or until "
             "conclave unlock",
     .excludes = "list break max-runtime COMMAND"},
    {.name = "renew",
     .kind = FlagKind::text,
     .help = "restart the TTL of the detached lock that has this token",
     .input = InputKind::word,
     .acts_on_existing = true,
     .excludes = "downgrade detach list break ttl max-runtime COMMAND"},
    {.name = "downgrade",
     .kind = FlagKind::text,
     .help = "turn the holder that has this token into a reader",
     .input = InputKind::word,
     .acts_on_existing = true,
     .excludes = "detach list break ttl max-runtime COMMAND"},
    {.name = "list",
     .help = "show the holders and waiters of NAME, or of all locks",
     .acts_on_existing = true},
    kBreakFlag,
};

constexpr std::string_view kLockDetails =
    "Waits for the lock NAME, runs COMMAND, and releases the lock. Without COMMAND, conclave "
    "prints the lock's key and holds the lock until you interrupt it.\n"
    "\n"
    "COMMAND and all processes that it started have exited before the next holder gets the "
    "lock. A separate guardian process ensures this even if conclave is killed: it sends them "
    "SIGTERM and then SIGKILL. The guardian also terminates processes that COMMAND leaves "
    "behind, unless you give --leave-running.\n"
    "\n"
    "If the cluster is unreachable, COMMAND keeps running for at least half of --ttl, which is "
    "5 s by default. Then COMMAND is terminated. For a long job such as a backup, use --ttl 5m. "
    "In return, others wait up to 5 minutes if this machine dies.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_FENCE       a number that is higher for each new holder; send it with your "
    "writes, so that their receiver can refuse a former holder\n"
    "  CONCLAVE_LOCK_NAME   NAME\n"
    "  CONCLAVE_LOCK_TOKEN  the token for --downgrade\n"
    "  ETCD_LOCK_KEY        the lock's key, as etcdctl sets it\n"
    "  ETCD_LOCK_REV        the lock's revision, as etcdctl sets it\n"
    "\n"
    "--break takes the lock away from its holder, whose COMMAND is then killed. A holder that "
    "is cut off from the cluster does not notice this at once. Meanwhile only the fence can "
    "stop its writes.\n"
    "\n"
    "Do not store your own keys below NAME/. etcdctl and Go clients would mistake them for "
    "holders, and wait forever.";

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
      .details = "Releases all locks that were taken with TOKEN. If the lock has already expired, "
                 "or was released or broken, unlock changes nothing and exits with status 121.",
      .example = "  conclave unlock deploy 41-694d77aa9e38260f-5c1e0b7d93a2f648"},
     run_lock},
};

}  // namespace

std::span<const VerbRow> lock_verbs() {
  return kLockRows;
}

}  // namespace conclave::cli
