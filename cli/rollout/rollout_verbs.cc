#include <algorithm>
#include <array>
#include <iterator>
#include <string_view>

#include "conclave/cli/turns/turn_flags.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {

int run_rollout_order(const Invocation& invocation);
int run_rollout_run(const Invocation& invocation);
int run_rollout_status(const Invocation& invocation);
int run_rollout_wait(const Invocation& invocation);
int run_rollout_watch(const Invocation& invocation);

namespace {

constexpr Flag kRolloutPlanFlags[] = {
    {.name = "version",
     .kind = FlagKind::text,
     .help = "the version that each host installs once; without a version, the plan never ends",
     .input = InputKind::exclusive_name},
    {.name = "fleet",
     .kind = FlagKind::number,
     .help = "number of hosts; the rollout is complete when this many are done or skipped"},
    {.name = "limit",
     .kind = FlagKind::text,
     .help =
         "how many hosts may upgrade at once: a number such as 6, or a share of the fleet such as "
         "10% (in a new plan: 1)",
     .input = InputKind::word},
    {.name = "zone-limit",
     .kind = FlagKind::text,
     .help = "how many hosts of one zone may upgrade at once; none means no such limit",
     .input = InputKind::word},
    {.name = "waves",
     .kind = FlagKind::text,
     .help = "the waves, as running totals of hosts, such as 1,25%,100%",
     .is_list = true},
    {.name = "canary",
     .kind = FlagKind::text,
     .help = "hosts that must succeed before any other host starts",
     .is_list = true},
    {.name = "soak",
     .kind = FlagKind::duration,
     .help = "time between the end of one wave and the start of the next"},
    {.name = "failure-budget",
     .kind = FlagKind::number,
     .help = "stop the rollout when N hosts have failed (in a new plan: 1)"},
    {.name = "deadline",
     .kind = FlagKind::duration,
     .help = "a host that holds its permit for longer than this has failed; 0 means no deadline"},
    {.name = "on-overdue",
     .kind = FlagKind::text,
     .help = "what happens to a permit after --deadline: hold or release (in a new plan: hold)"},
    {.name = "window",
     .kind = FlagKind::text,
     .help = "when hosts may begin: '[DAYS] HH:MM-HH:MM [ZONE]'; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "blackout",
     .kind = FlagKind::text,
     .help = "days on which no host may start: '2026-12-24[..2027-01-02] [ZONE]'",
     .is_list = true},
    {.name = "keep-up",
     .kind = FlagKind::text,
     .help = "SERVICE=N: admit a host only if N instances of SERVICE stay up without it; may be "
             "repeated",
     .is_list = true},
    {.name = "recheck", .help = "after the soak, the hosts of a wave must pass --until again"},
    {.name = "hosts",
     .kind = FlagKind::text,
     .help = "file that lists the hosts; it replaces --fleet, and other hosts are refused",
     .input = InputKind::path},
};

constexpr auto kRolloutStartFlags = [] {
  std::array<Flag, std::size(kRolloutPlanFlags) + 1> flags{};
  std::ranges::copy(kRolloutPlanFlags, flags.begin());
  flags.back() = {.name = "reset",
                  .help = "do not inherit the safeguards of a version that failures have stopped"};
  return flags;
}();

// `set` accepts these two flags so that one list of flags serves both `start` and `set`.
constexpr auto kRolloutSetFlags = [] {
  auto flags = std::to_array(kRolloutPlanFlags);
  for (Flag& flag : flags) {
    if (flag.name == "version" || flag.name == "canary") {
      flag.help = "cannot be changed; accepted only with the plan's current value";
    }
  }
  return flags;
}();

constexpr Flag kRolloutRunFlags[] = {
    {.name = "id",
     .kind = FlagKind::text,
     .help = "name of this host (default: the machine's host name)",
     .input = InputKind::key_part},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "this host's zone, such as its rack",
     .input = InputKind::key_part},
    {.name = "until",
     .kind = FlagKind::text,
     .help =
         "health check: the host is done when this shell command succeeds; it is tried every 2 s",
     .input = InputKind::line},
    {.name = "settle",
     .kind = FlagKind::duration,
     .help = "instead of --until: the host is done this long after COMMAND has succeeded",
     .excludes = "until"},
    {.name = "drain-host",
     .kind = FlagKind::text,
     .help = "this host's address; its instances are taken out of service during the upgrade",
     .input = InputKind::word},
    {.name = "drain-time",
     .kind = FlagKind::duration,
     .fallback = "3",
     .help = "time between the drain and COMMAND, in which open requests can finish",
     .needs = "drain-host"},
    {.name = "reboot",
     .help = "keep the permit until the machine has rebooted; use this if COMMAND reboots"},
    {.name = "resume",
     .help = "continue only if this host already has a permit; otherwise exit with status 0"},
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for a permit; 0 means do not wait (default: no limit)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "state-dir",
     .kind = FlagKind::text,
     .help = "directory for the permit and the checkpoint; it must survive a reboot"},
    {.name = "boot-id-file",
     .kind = FlagKind::text,
     .fallback = "/proc/sys/kernel/random/boot_id",
     .help = "a file whose text changes with each boot",
     .input = InputKind::path},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "10",
     .help = "if this host dies while it waits, it delays the other hosts for this long"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
};

constexpr Flag kRolloutStatusFlags[] = {
    {.name = "watch", .help = "keep running, and show the status again whenever it changes"},
};

constexpr Flag kRolloutWaitFlags[] = {
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "exit with status 120 after this time (default: no limit)"},
};

constexpr Flag kRolloutWatchFlags[] = {
    {.name = "exec",
     .kind = FlagKind::text,
     .help = "shell command to run for each event, one event at a time",
     .input = InputKind::line},
    {.name = "exec-timeout",
     .kind = FlagKind::duration,
     .fallback = "1m",
     .help = "terminate the command of --exec after this time"},
};

constexpr Flag kRolloutReasonFlags[] = {
    {.name = "reason",
     .kind = FlagKind::text,
     .help = "your reason, which conclave rollout status shows",
     .input = InputKind::word},
};

constexpr Flag kRolloutDeleteFlags[] = {
    {.name = "force",
     .help =
         "delete the rollout even if it is damaged or hosts hold permits; the upgrades that are "
         "running on those hosts are killed"},
};

constexpr std::string_view kRolloutStartDetails =
    "Stores a plan, and prints its settings. The plan decides when conclave rollout run may "
    "upgrade each host. A plan without --version is called standing: it never ends, and "
    "admits a host each time that the host asks.\n"
    "\n"
    "A new --version starts with no host done and no failure counted. Permits, holds, "
    "windows, blackouts and a pause carry over from the previous version. Every other setting "
    "that you do not give returns to its default. You get a warning if this drops a "
    "safeguard, such as a canary.\n"
    "\n"
    "If failures stopped the previous version, the new version also inherits --canary, "
    "--waves, --soak, --recheck, --zone-limit, --deadline, --keep-up, --hosts and --fleet. "
    "Give one of these flags to change its value, or add --reset to inherit none of them.\n"
    "\n"
    "It is safe to repeat the same start command. If the rollout was aborted, the repeated "
    "command lets it continue. To switch from a plan with a version to a standing plan, run "
    "conclave rollout abort first.\n"
    "\n"
    "A wave starts when the previous wave has finished and --soak has passed. Any failure in "
    "the first wave stops the rollout. With --recheck, each host of a wave must pass its "
    "--until check again after the soak. Otherwise that host has failed.\n"
    "\n"
    "With --keep-up, every host must run with --drain-host. A host is admitted only if enough "
    "instances are up on other hosts that hold no permit. The rule does not apply to a host "
    "whose own instances of SERVICE are all down, so an upgrade can repair that host.\n"
    "\n"
    "The file of --hosts has one host on each line, with an optional zone after it. It may "
    "also be a CSV file whose header has the columns host and zone. A # begins a comment. A "
    "zone in the file replaces the host's own --zone.\n"
    "\n"
    "In --window, DAYS are the days on which the window opens, such as Mon-Thu, Sat,Sun, "
    "second Tue, last Fri or daily. ZONE is a time zone such as Europe/Berlin, or local for "
    "each host's own time zone. The default is UTC.\n"
    "\n"
    "Conclave 0.2.0 cannot read a plan that has --keep-up, --recheck or --hosts. Do not add "
    "these settings while a host with that release is upgrading, because the host could not "
    "report its result.";

constexpr std::string_view kRolloutSetDetails =
    "Changes only the settings that you give. conclave rollout start --help explains them. To "
    "change the version or the canaries, start a new version instead.\n"
    "\n"
    "A flag that takes several values, such as --waves or --window, replaces all its stored "
    "values. The value none removes them. --recheck=false turns rechecks off. Hosts that are "
    "upgrading keep their permits and their deadlines. If you change --soak during a soak, the "
    "soak starts again with the new length.";

constexpr std::string_view kRolloutResumeDetails =
    "A rollout also pauses itself when the store is restored from a backup, because the "
    "backup may be older than a failure. Check that the version is good before you resume.\n"
    "\n"
    "Conclave 0.2.0 does not notice a restore. If some hosts still have that release, run "
    "conclave rollout pause after a restore.";

constexpr std::string_view kRolloutSkipDetails =
    "If the host holds a permit, it loses the permit, and its upgrade is terminated. If the "
    "host is already done, the next wave no longer waits for its recheck.";

constexpr std::string_view kRolloutRunDetails =
    "Run the same command on every host, from a timer and at boot. conclave waits until the "
    "plan admits this host, which then holds a permit. It runs COMMAND, waits until the check "
    "of --until succeeds, records the result, and releases the permit.\n"
    "\n"
    "In these cases conclave exits without running COMMAND:\n"
    "  status 0    this host is already done, or was skipped\n"
    "  status 1    this host has failed, or the rollout is aborted or does not exist\n"
    "  status 120  another conclave rollout run is already running for this host\n"
    "\n"
    "COMMAND can exit with status 75 to say \"not now\". The permit is then released, and no "
    "failure is counted. COMMAND keeps running while the cluster is unreachable.\n"
    "\n"
    "If a signal or a crash interrupts COMMAND, the host keeps its permit, and its next "
    "rollout run starts COMMAND again. If the version was aborted or replaced meanwhile, "
    "COMMAND starts again only if it had saved a checkpoint (see conclave checkpoint put "
    "--help).\n"
    "\n"
    "With --reboot, the host keeps its permit until it has booted and --until succeeds. After "
    "the boot, COMMAND runs again only if it had saved a checkpoint. Status 75 still releases "
    "the permit at once.\n"
    "\n"
    "Give --drain-host the host part of the addresses that this machine's instances have "
    "registered, such as 10.0.0.7. Those instances are drained before COMMAND starts. They "
    "return to service when --until has succeeded and they are all up, and only then is the "
    "permit released. If they are not up by the plan's deadline, the host has failed. A "
    "failed host stays drained until a later run succeeds, or until you run conclave override "
    "--host HOST --clear.\n"
    "\n"
    "If the plan has --recheck, conclave keeps running until the soak is over, and then runs "
    "the check of --until once more. With --timeout or --resume, conclave may exit earlier. "
    "The host's next rollout run then does the recheck, and the next wave waits for it.\n"
    "\n"
    "The default --state-dir is /var/lib/conclave-pinned for root, and "
    "~/.local/state/conclave-pinned for other users.\n"
    "\n"
    "COMMAND and --until get the environment variables CONCLAVE_ROLLOUT_VERSION, "
    "CONCLAVE_ROLLOUT_NAME and CONCLAVE_ROLLOUT_HOST.";

constexpr std::string_view kRolloutWaitDetails =
    "Waits until the rollout has ended, even through pauses and outages, and prints its "
    "status. The exit status is 0 if every host is done or skipped. It is 1 if hosts have "
    "failed, or if the rollout was stopped, aborted, deleted or replaced by another version.\n"
    "\n"
    "If no host is upgrading or waiting, the command names the hosts that still have to "
    "upgrade. If one of them is gone for good, use conclave rollout skip.";

constexpr std::string_view kRolloutWatchDetails =
    "Prints a line for each event from now on. These are the events:\n"
    "  start, success, failure  a host has started, succeeded or failed\n"
    "  postponed                a host's COMMAND has exited with status 75\n"
    "  recheck                  a host has passed its recheck\n"
    "  plan                     an operator has run conclave rollout start\n"
    "  stop                     failures have stopped the rollout\n"
    "  gap                      the watch has missed some events\n"
    "\n"
    "The commands set, pause, resume, forgive, hold, unhold, skip, retry, release, abort and "
    "delete each cause an event of the same name.\n"
    "\n"
    "The command of --exec gets the environment variables CONCLAVE_ROLLOUT_EVENT, "
    "CONCLAVE_ROLLOUT_HOST, CONCLAVE_ROLLOUT_VERSION, CONCLAVE_ROLLOUT_REASON and "
    "CONCLAVE_ROLLOUT_NAME. CONCLAVE_ROLLOUT_TEXT has the printed line.";

constexpr VerbRow rollout_order_row(std::string_view name, bool of_host, std::string_view summary,
                                    std::string_view example, std::span<const Flag> flags = {},
                                    std::string_view details = {},
                                    InputKind name_input = InputKind::key_part) {
  return {{.name = name,
           .operands = of_host ? "NAME HOST" : "NAME",
           .operands_min = of_host ? 2U : 1U,
           .operands_max = of_host ? 2U : 1U,
           .operand_inputs = {name_input, InputKind::key_part},
           .summary = summary,
           .details = details,
           .example = example,
           .flags = flags},
          run_rollout_order};
}

constexpr VerbRow kRolloutRows[] = {
    rollout_order_row("rollout start", false, "plan an upgrade of a fleet, or its reboots",
                      "  conclave rollout start upgrades --version 2026-12 --fleet 40 \\\n"
                      "    --limit 10% --waves 1,25%,100% --soak 30m --deadline 1h \\\n"
                      "    --window 'Mon-Thu 02:00-05:00 Europe/Berlin'",
                      kRolloutStartFlags, kRolloutStartDetails, InputKind::exclusive_name),
    {{.name = "rollout run",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .takes_command = true,
      .holds_turn = true,
      .summary = "upgrade this host when the plan admits it",
      .details = kRolloutRunDetails,
      .example = "  conclave rollout run upgrades --until ./healthy.sh -- ./upgrade.sh",
      .flags = kRolloutRunFlags},
     run_rollout_run},
    {{.name = "rollout status",
      .operands = "[NAME]",
      .operands_min = 0,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "show the progress of one rollout, or of all",
      .example = "  conclave rollout status upgrades --watch",
      .flags = kRolloutStatusFlags},
     run_rollout_status},
    {{.name = "rollout wait",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "wait until a rollout has succeeded or failed",
      .details = kRolloutWaitDetails,
      .example = "  conclave rollout wait upgrades --timeout 12h",
      .flags = kRolloutWaitFlags},
     run_rollout_wait},
    {{.name = "rollout watch",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "print each start, success, failure and stop",
      .details = kRolloutWatchDetails,
      .example = "  conclave rollout watch upgrades --exec ./notify.sh",
      .flags = kRolloutWatchFlags},
     run_rollout_watch},
    rollout_order_row("rollout set", false, "change the settings of a running rollout",
                      "  conclave rollout set upgrades --limit 6 --window none", kRolloutSetFlags,
                      kRolloutSetDetails),
    rollout_order_row("rollout pause", false, "let no further host start until you resume",
                      "  conclave rollout pause upgrades --reason 'sales week'",
                      kRolloutReasonFlags),
    rollout_order_row("rollout resume", false, "continue a paused rollout",
                      "  conclave rollout resume upgrades", {}, kRolloutResumeDetails),
    rollout_order_row("rollout forgive", false, "continue a rollout that failures have stopped",
                      "  conclave rollout forgive upgrades"),
    rollout_order_row("rollout hold", true, "keep a host out of this and all later versions",
                      "  conclave rollout hold upgrades db-1", kRolloutReasonFlags),
    rollout_order_row("rollout unhold", true, "let a held host upgrade again",
                      "  conclave rollout unhold upgrades db-1"),
    rollout_order_row("rollout skip", true, "finish this version without a host",
                      "  conclave rollout skip upgrades db-1", kRolloutReasonFlags,
                      kRolloutSkipDetails),
    rollout_order_row("rollout retry", true, "let a failed, skipped or done host run again",
                      "  conclave rollout retry upgrades web-3"),
    rollout_order_row("rollout release", true,
                      "take a host's permit away; the host runs again after retry",
                      "  conclave rollout release upgrades web-3", kRolloutReasonFlags),
    rollout_order_row("rollout abort", false,
                      "let no further host start, and make waiting hosts exit",
                      "  conclave rollout abort upgrades", kRolloutReasonFlags),
    rollout_order_row("rollout delete", false, "remove a rollout with its results",
                      "  conclave rollout delete upgrades", kRolloutDeleteFlags),
};

}  // namespace

std::span<const VerbRow> rollout_verbs() {
  return kRolloutRows;
}

}  // namespace conclave::cli
