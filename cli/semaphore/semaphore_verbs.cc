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
     .help = "how many permits there are: a number such as 6, or a share of --fleet such as 10%",
     .input = InputKind::word},
    {.name = "zone-limit",
     .kind = FlagKind::text,
     .help = "how many permits one zone may hold (default: no such limit)",
     .input = InputKind::word},
    {.name = "fleet",
     .kind = FlagKind::number,
     .help = "number of machines, for a limit that is given in percent"},
    {.name = "failure-budget",
     .kind = FlagKind::number,
     .help = "freeze the semaphore when N runs have failed; 0 means never"},
    {.name = "weight",
     .kind = FlagKind::number,
     .fallback = "1",
     .help = "how many permits this run counts as"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "this machine's zone, such as its rack",
     .input = InputKind::key_part},
    {.name = "id",
     .kind = FlagKind::text,
     .help = "name of the run, which must be the same on every attempt; needed for checkpoints",
     .input = InputKind::key_part},
    {.name = "durable", .help = "keep the permit for --id if conclave or its machine dies"},
    {.name = "pinned",
     .help =
         "with --durable: tie the permit to this machine, so that COMMAND keeps running while the "
         "cluster is unreachable"},
    {.name = "take-over",
     .help = "take the permit of --id although it is pinned to another machine"},
    {.name = "state-dir",
     .kind = FlagKind::text,
     .help = "directory in which --pinned keeps the permit and the checkpoint; it must survive a "
             "reboot"},
    {.name = "resume",
     .help =
         "for use at boot: run only if --id still has a durable permit, and otherwise exit with "
         "status 120",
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
     .help =
         "after COMMAND, keep the permit until this shell command succeeds; it is tried every 2 s",
     .input = InputKind::line},
    kTtlFlag,
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for a permit; 0 means do not wait (default: no limit)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label",
     .kind = FlagKind::text,
     .help = "what you hold the permit for; waiters see this text"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
    {.name = "status",
     .help = "show the limit, the holders, the waiters and the unfinished runs",
     .acts_on_existing = true,
     .excludes = "set-limit release freeze unfreeze forget"},
    {.name = "watch",
     .help = "keep running, and show the status again whenever it changes",
     .acts_on_existing = true,
     .excludes = "set-limit release freeze unfreeze forget"},
    {.name = "set-limit",
     .kind = FlagKind::text,
     .help = "change the limit; you may also give a new --zone-limit, --fleet or --failure-budget",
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
     .help = "your reason for --freeze; waiters see this text",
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
    "Waits for a permit of the semaphore NAME, runs COMMAND, and releases the permit. Permits "
    "are given in the order of the requests, but a full zone does not delay other zones. "
    "COMMAND is supervised in the same way as under conclave lock.\n"
    "\n"
    "The first run with --limit stores the limit in the cluster. Later runs may leave --limit "
    "out, and are refused if they give another limit. If you expect to change the limit with "
    "--set-limit, leave --limit out of your scripts.\n"
    "\n"
    "A run has failed if COMMAND fails or its machine dies. The next run with the same --id "
    "can continue the work from a checkpoint (see conclave checkpoint put --help).\n"
    "\n"
    "A --durable permit is released only when COMMAND exits by itself. It stays held after a "
    "reboot, a signal, an outage or --max-runtime, and if COMMAND cannot be started. To "
    "continue the work, run the same command again; at boot, add --resume. Another machine "
    "with the same --id can also take the permit over. To give up the work, use --release.\n"
    "\n"
    "With --pinned, COMMAND keeps running while the cluster is unreachable, and even if the "
    "store is wiped or restored. Afterwards conclave waits until it can record the result. "
    "Another machine gets a pinned permit only with --take-over. Before you use that flag, "
    "make sure that COMMAND has stopped on the first machine. The default --state-dir is "
    "/var/lib/conclave-pinned for root, and ~/.local/state/conclave-pinned for other users.\n"
    "\n"
    "--release kills the holder's COMMAND. If the holder is cut off from the cluster, its "
    "COMMAND may still be running when the next holder starts.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_SLOT            a number, counted from 0, that no other current holder has\n"
    "  CONCLAVE_SEMAPHORE_NAME  NAME\n"
    "  CONCLAVE_RUN_ID          the value of --id\n"
    "\n"
    "COMMAND also gets the variables that conclave checkpoint needs. If COMMAND calls "
    "conclave checkpoint through sudo, use sudo -E to keep them.";

constexpr std::string_view kCheckpointDetails =
    "A checkpoint is a note of up to 1 MiB in which a long job records how far it has come. "
    "Use these commands inside the COMMAND of conclave semaphore --id or of conclave rollout "
    "run. Without VALUE, checkpoint put reads standard input.\n"
    "\n"
    "If COMMAND fails or its machine dies, the next run with the same id can read the "
    "checkpoint. When COMMAND succeeds, the checkpoint is removed. In a rollout, a checkpoint "
    "belongs to one version.\n"
    "\n"
    "If the permit has been lost, both commands exit with status 121. If the cluster is "
    "unreachable, they exit with status 122. In a rollout or with --pinned, the checkpoint is "
    "on the host's disk, so the commands work without the cluster.";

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
      .summary = "print a run's checkpoint, if it has one",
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
