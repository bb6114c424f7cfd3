#include <string_view>

#include "conclave/cli/once/once_verb.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

// The flags that lock, elect and semaphore have.
constexpr Flag kTtlFlag{
    .name = "ttl",
    .kind = FlagKind::duration,
    .fallback = "10",
    .help = "time after which the next waiter takes over if conclave dies; at most 8760h"};
constexpr Flag kConflictFlag{.name = "conflict-exit-code",
                             .letter = 'E',
                             .kind = FlagKind::number,
                             .help = "exit status if --timeout has passed (without it: 120)"};
constexpr Flag kQuietFlag{.name = "quiet",
                          .letter = 'q',
                          .help = "print nothing about waiting, nor that --timeout has passed"};
constexpr Flag kLeaveRunningFlag{
    .name = "leave-running",
    .help = "do not end processes that COMMAND leaves behind; they run on after the release"};
constexpr Flag kListFlag{.name = "list", .help = "show holder and waiters instead"};
constexpr Flag kBreakFlag{
    .name = "break",
    .kind = FlagKind::number,
    .help = "take it from the holder whose fence is N (see --list), and from no other"};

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
    kListFlag,
    kBreakFlag,
};
constexpr Flag kElectFlags[] = {
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for the leadership; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "leader", .help = "print the leader's value instead; exit status 1 if nobody leads"},
    {.name = "listen", .letter = 'l', .help = "print each new leader instead"},
    kListFlag,
    kBreakFlag,
};

constexpr Flag kSemaphoreFlags[] = {
    {.name = "limit",
     .kind = FlagKind::text,
     .help = "how many at once, or how much weight: 6, or 10% of --fleet"},
    {.name = "zone-limit",
     .kind = FlagKind::text,
     .help = "the same within each zone (without it: no such limit)"},
    {.name = "fleet",
     .kind = FlagKind::number,
     .help = "number of machines; a limit in percent is a share of it"},
    {.name = "failure-budget",
     .kind = FlagKind::number,
     .help = "after N failed runs nobody gets a permit until --unfreeze; 0: no such limit"},
    {.name = "weight",
     .kind = FlagKind::number,
     .fallback = "1",
     .help = "how much of the limit COMMAND takes"},
    {.name = "zone", .kind = FlagKind::text, .help = "where it runs, such as its rack"},
    {.name = "id",
     .kind = FlagKind::text,
     .help = "name of the run, the same on every attempt; allows checkpoints"},
    {.name = "durable", .help = "keep the permit for --id if conclave or its machine dies"},
    {.name = "pinned",
     .help = "with --durable: the permit is this machine's, and COMMAND outlasts any outage"},
    {.name = "take-over",
     .help = "take the permit of --id although it is pinned to another machine"},
    {.name = "state-dir",
     .kind = FlagKind::text,
     .help = "where --pinned keeps permit and checkpoint; it must survive a reboot"},
    {.name = "resume",
     .help = "for use at boot: run only if --id still has a durable permit (else exit status 120)"},
    {.name = "deadline",
     .kind = FlagKind::duration,
     .help = "a durable permit held for longer is overdue, which counts as a failure"},
    {.name = "settle",
     .kind = FlagKind::duration,
     .help = "time to keep the permit after COMMAND has succeeded"},
    {.name = "until",
     .kind = FlagKind::text,
     .help = "keep the permit until this shell line succeeds after COMMAND; it is tried every 2 s"},
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for a permit; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label", .kind = FlagKind::text, .help = "purpose; shown to those who wait"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "status", .help = "show limit, holders, waiters and unfinished runs instead"},
    {.name = "watch", .help = "as --status, and again whenever something changes"},
    {.name = "set-limit",
     .kind = FlagKind::text,
     .help = "change --limit, and with it --zone-limit, --fleet, --failure-budget if given"},
    {.name = "release",
     .kind = FlagKind::text,
     .help = "take the permit from the holder with this id (see --status); its COMMAND is killed"},
    {.name = "freeze", .help = "give no new permits until --unfreeze; present holders keep theirs"},
    {.name = "reason",
     .kind = FlagKind::text,
     .help = "why, for --freeze; shown to those who wait"},
    {.name = "unfreeze", .help = "give permits again, and set the number of failed runs to 0"},
    {.name = "forget",
     .kind = FlagKind::text,
     .help = "remove the unfinished run with this id, and its checkpoint"},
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
    "  ETCD_LOCK_KEY, ETCD_LOCK_REV  the lock's key and its revision, as from etcdctl\n"
    "\n"
    "If --break takes the lock from a holder, its COMMAND is killed. A holder that cannot be\n"
    "reached goes on; then only its fence keeps it from writing.";
constexpr std::string_view kElectDetails =
    "Campaigns under NAME with VALUE and, once elected, prints key and value and leads until\n"
    "interrupted, or runs COMMAND while leading (as conclave lock does, with CONCLAVE_FENCE,\n"
    "CONCLAVE_ELECTION_NAME, ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment).";
constexpr std::string_view kSemaphoreDetails =
    "Waits for one of the permits that the limit of NAME allows, runs COMMAND, and releases the\n"
    "permit. Permits are given in the order in which they were asked for, but a full zone does\n"
    "not hold up other zones. What conclave lock --help says about the end of COMMAND holds\n"
    "here, too.\n"
    "\n"
    "The limit is kept in the store. The first run with --limit sets it; later ones may leave\n"
    "--limit out, and are refused if they name another limit. --set-limit changes it for all.\n"
    "Runs that still name the former limit are then refused, so leave --limit out where it may\n"
    "change.\n"
    "\n"
    "A run has failed if COMMAND fails or its machine dies. With --id, the next run with that\n"
    "id continues it, and finds its checkpoint (see conclave checkpoint put --help). With\n"
    "--durable, nobody else gets the permit meanwhile, even while the machine reboots: start\n"
    "the same command line again at boot, with --resume, or free the permit with --release. Only\n"
    "COMMAND's own end frees a durable permit: it stays held after a signal, an outage or\n"
    "--max-runtime, and if COMMAND cannot be started. Another machine with the same --id takes\n"
    "it over.\n"
    "\n"
    "With --pinned, COMMAND, its checkpoints and --until go on however long the store is away,\n"
    "also if it is wiped or restored; conclave waits for it to record the result. Another machine\n"
    "gets the permit only with --take-over: make sure first that COMMAND runs there no more.\n"
    "Without --state-dir, the permit is kept in /var/lib/conclave-pinned or, for other users than\n"
    "root, in ~/.local/state/conclave-pinned.\n"
    "\n"
    "If --release takes the permit from a holder, its COMMAND is killed. A holder that cannot\n"
    "be reached goes on, while the next one may already run.\n"
    "\n"
    "COMMAND finds in its environment:\n"
    "  CONCLAVE_SLOT            a number from 0 on that no other holder has now\n"
    "  CONCLAVE_SEMAPHORE_NAME  NAME\n"
    "  CONCLAVE_RUN_ID          the --id\n"
    "and what conclave checkpoint needs to reach the store. (With sudo, only if it is sudo -E.)";
constexpr std::string_view kCheckpointDetails =
    "For the COMMAND of conclave semaphore NAME --id ID -- COMMAND. A checkpoint says how far\n"
    "COMMAND has come, in a form of its own choice, up to 1 MiB. If COMMAND fails or its\n"
    "machine dies, the next run with the same ID finds the checkpoint; once COMMAND succeeds,\n"
    "it is removed. If the permit is lost, nothing is read or written, and the exit status is\n"
    "121. If the store does not answer, it is 122. With --pinned neither command needs the\n"
    "store.\n"
    "\n"
    "Without VALUE, put reads standard input.";

constexpr VerbRow kTurnRows[] = {
    {{.name = "lock",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .takes_command = true,
      .holds_turn = true,
      .summary = "hold a lock, and run a command meanwhile",
      .details = kLockDetails,
      .example = "  conclave lock deploy --label rollout -- ./deploy.sh\n"
                 "  conclave lock backup --timeout 0 --quiet -E 0 -- ./backup.sh\n"
                 "  conclave lock --list deploy\n"
                 "  conclave lock --break 41 deploy",
      .flags = kLockFlags},
     run_lock},
    {{.name = "elect",
      .operands = "NAME [VALUE]",
      .operands_min = 1,
      .operands_max = 2,
      .takes_command = true,
      .holds_turn = true,
      .summary = "campaign for leadership, or show who leads",
      .details = kElectDetails,
      .example = "  conclave elect master 10.0.0.7:8080 -- ./serve\n"
                 "  conclave elect --leader master\n"
                 "  conclave elect --listen master",
      .flags = kElectFlags},
     run_elect},
    {{.name = "semaphore",
      .operands = "NAME",
      .operands_min = 0,
      .operands_max = 1,
      .takes_command = true,
      .holds_turn = true,
      .summary = "run a command on a limited number of machines at once",
      .details = kSemaphoreDetails,
      .example = "  conclave semaphore backups --limit 3 -- ./backup.sh\n"
                 "  conclave semaphore upgrades --limit 10% --fleet 60 --zone-limit 1 \\\n"
                 "    --zone rack-7 --id $(hostname) --durable --pinned --deadline 1h \\\n"
                 "    --until './healthy.sh' -- ./upgrade.sh\n"
                 "  conclave semaphore --status\n"
                 "  conclave semaphore upgrades --status --watch\n"
                 "  conclave semaphore upgrades --set-limit 3\n"
                 "  conclave semaphore upgrades --freeze --reason 'new kernel hangs'",
      .flags = kSemaphoreFlags},
     run_semaphore},
    {kOnceVerb, run_once},
    {{.name = "checkpoint get",
      .summary = "print how far a run has come; nothing if it is new",
      .details = kCheckpointDetails,
      .example = "  conclave checkpoint get | ./go-on-after"},
     run_checkpoint_get},
    {{.name = "checkpoint put",
      .operands = "[VALUE]",
      .operands_max = 1,
      .summary = "save how far a run has come",
      .details = kCheckpointDetails,
      .example = "  conclave checkpoint put packages-installed\n"
                 "  ./describe-state | conclave checkpoint put"},
     run_checkpoint_put},
};

}  // namespace

std::span<const VerbRow> turn_verbs() {
  return kTurnRows;
}

}  // namespace conclave::cli
