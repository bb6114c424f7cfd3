#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_semaphore(const Invocation& invocation);
int run_checkpoint_get(const Invocation& invocation);
int run_checkpoint_put(const Invocation& invocation);

namespace {

constexpr Flag kSemaphoreFlags[] = {
    {.name = "limit",
     .kind = FlagKind::text,
     .help = "how many at once, or how much weight: 6, or 10% of --fleet",
     .input = InputKind::word},
    {.name = "zone-limit",
     .kind = FlagKind::text,
     .help = "the same within each zone (without it: no such limit)",
     .input = InputKind::word},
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
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "where it runs, such as its rack",
     .input = InputKind::key_part},
    {.name = "id",
     .kind = FlagKind::text,
     .help = "name of the run, the same on every attempt; allows checkpoints",
     .input = InputKind::key_part},
    {.name = "durable", .help = "keep the permit for --id if conclave or its machine dies"},
    {.name = "pinned",
     .help = "with --durable: the permit is this machine's, and COMMAND outlasts any outage"},
    {.name = "take-over",
     .help = "take the permit of --id although it is pinned to another machine"},
    {.name = "state-dir",
     .kind = FlagKind::text,
     .help = "where --pinned keeps permit and checkpoint; it must survive a reboot"},
    {.name = "resume",
     .help = "for use at boot: run only if --id still has a durable permit (else exit status 120)",
     .acts_on_existing = true},
    {.name = "deadline",
     .kind = FlagKind::duration,
     .help = "a durable permit held for longer is overdue, which counts as a failure"},
    {.name = "settle",
     .kind = FlagKind::duration,
     .help = "time to keep the permit after COMMAND has succeeded",
     .excludes = "until"},
    {.name = "until",
     .kind = FlagKind::text,
     .help = "keep the permit until this shell line succeeds after COMMAND; it is tried every 2 s",
     .input = InputKind::line},
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for a permit; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label", .kind = FlagKind::text, .help = "purpose; shown to those who wait"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "status",
     .help = "show limit, holders, waiters and unfinished runs instead",
     .acts_on_existing = true,
     .excludes = "set-limit release freeze unfreeze forget"},
    {.name = "watch",
     .help = "as --status, and again whenever something changes",
     .acts_on_existing = true,
     .excludes = "set-limit release freeze unfreeze forget"},
    {.name = "set-limit",
     .kind = FlagKind::text,
     .help = "change --limit, and with it --zone-limit, --fleet, --failure-budget if given",
     .input = InputKind::word,
     .acts_on_existing = true,
     .excludes = "release freeze unfreeze forget"},
    {.name = "release",
     .kind = FlagKind::text,
     .help = "take the permit from the holder with this id (see --status); its COMMAND is killed",
     .input = InputKind::key_part,
     .acts_on_existing = true,
     .excludes = "freeze unfreeze forget"},
    {.name = "freeze",
     .help = "give no new permits until --unfreeze; present holders keep theirs",
     .acts_on_existing = true,
     .excludes = "unfreeze forget"},
    {.name = "reason",
     .kind = FlagKind::text,
     .help = "why, for --freeze; shown to those who wait",
     .needs = "freeze"},
    {.name = "unfreeze",
     .help = "give permits again, and set the number of failed runs to 0",
     .acts_on_existing = true,
     .excludes = "forget"},
    {.name = "forget",
     .kind = FlagKind::text,
     .help = "remove the unfinished run with this id, and its checkpoint",
     .input = InputKind::key_part,
     .acts_on_existing = true},
};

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
    "It serves the COMMAND of conclave rollout run, too. There it is kept on the host's disk,\n"
    "and only for one version.\n"
    "\n"
    "Without VALUE, put reads standard input.";

constexpr VerbRow kSemaphoreRows[] = {
    {{.name = "semaphore",
      .operands = "NAME",
      .operands_min = 0,
      .operands_max = 1,
      .operand_inputs = {InputKind::exclusive_name},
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
};

constexpr VerbRow kCheckpointRows[] = {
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

std::span<const VerbRow> semaphore_verbs() {
  return kSemaphoreRows;
}

std::span<const VerbRow> checkpoint_verbs() {
  return kCheckpointRows;
}

}  // namespace conclave::cli
