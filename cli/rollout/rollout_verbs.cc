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
     .help = "what the hosts install, each once (without it: the plan is standing)",
     .input = InputKind::exclusive_name},
    {.name = "fleet",
     .kind = FlagKind::number,
     .help = "number of hosts, for percentages and for the end"},
    {.name = "limit",
     .kind = FlagKind::text,
     .help = "how many at once: 6, or 10% of --fleet (at first: 1)",
     .input = InputKind::word},
    {.name = "zone-limit",
     .kind = FlagKind::text,
     .help = "the same within each zone, or none",
     .input = InputKind::word},
    {.name = "waves",
     .kind = FlagKind::text,
     .help = "how many may have begun in all, wave by wave: 1,25%,100%",
     .is_list = true},
    {.name = "canary",
     .kind = FlagKind::text,
     .help = "hosts that must succeed before any other begins",
     .is_list = true},
    {.name = "soak",
     .kind = FlagKind::duration,
     .help = "time between the end of a wave and the next one"},
    {.name = "failure-budget",
     .kind = FlagKind::number,
     .help = "the failure that stops the rollout: 2 is the second (at first: 1)"},
    {.name = "deadline",
     .kind = FlagKind::duration,
     .help = "a host that holds its permit for longer has failed; 0: never"},
    {.name = "on-overdue",
     .kind = FlagKind::text,
     .help = "hold or release the permit after --deadline (at first: hold)"},
    {.name = "window",
     .kind = FlagKind::text,
     .help = "when hosts may begin: '[DAYS] HH:MM-HH:MM [ZONE]'; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "blackout",
     .kind = FlagKind::text,
     .help = "days without a window: '2026-12-24[..2027-01-02] [ZONE]'",
     .is_list = true},
    {.name = "keep-up",
     .kind = FlagKind::text,
     .help = "SERVICE=N: admit no host if fewer than N instances would stay up; may be repeated",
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
                  .help = "keep no safeguards of a version that failures have stopped"};
  return flags;
}();

constexpr Flag kRolloutRunFlags[] = {
    {.name = "id",
     .kind = FlagKind::text,
     .help = "name of this host (without it: the machine's host name)",
     .input = InputKind::key_part},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "where it stands, such as its rack",
     .input = InputKind::key_part},
    {.name = "until",
     .kind = FlagKind::text,
     .help = "the host is done once this shell line succeeds; it is tried every 2 s",
     .input = InputKind::line},
    {.name = "settle",
     .kind = FlagKind::duration,
     .help = "instead of --until: the host is done after this time",
     .excludes = "until"},
    {.name = "drain-host",
     .kind = FlagKind::text,
     .help = "take the instances with an address at this host out of service during the work",
     .input = InputKind::word},
    {.name = "drain-time",
     .kind = FlagKind::duration,
     .fallback = "3",
     .help = "time between the drain and COMMAND, in which open requests can finish",
     .needs = "drain-host"},
    {.name = "reboot", .help = "COMMAND reboots: keep the permit until the machine has booted"},
    {.name = "resume", .help = "only go on with a permit that this machine has; else exit with 0"},
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "how long to wait for a permit; 0: not at all (without it: for ever)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "state-dir",
     .kind = FlagKind::text,
     .help = "where permit and checkpoint are kept; it must survive a reboot"},
    {.name = "boot-id-file",
     .kind = FlagKind::text,
     .fallback = "/proc/sys/kernel/random/boot_id",
     .help = "a file whose text changes with each boot",
     .input = InputKind::path},
    {.name = "ttl",
     .kind = FlagKind::duration,
     .fallback = "10",
     .help = "time for which a host that dies while it waits delays the others"},
    kMaxRuntimeFlag,
    kLeaveRunningFlag,
};

constexpr Flag kRolloutStatusFlags[] = {
    {.name = "watch", .help = "show it again whenever something changes"},
};

constexpr Flag kRolloutWaitFlags[] = {
    {.name = "timeout",
     .kind = FlagKind::duration,
     .help = "exit with 120 after this time (without it: wait for ever)"},
};

constexpr Flag kRolloutWatchFlags[] = {
    {.name = "exec",
     .kind = FlagKind::text,
     .help = "shell line to run for each event, one after the other",
     .input = InputKind::line},
    {.name = "exec-timeout",
     .kind = FlagKind::duration,
     .fallback = "1m",
     .help = "time after which that line is ended"},
};

constexpr Flag kRolloutReasonFlags[] = {
    {.name = "reason",
     .kind = FlagKind::text,
     .help = "why; shown by status",
     .input = InputKind::word},
};

constexpr Flag kRolloutDeleteFlags[] = {
    {.name = "force", .help = "also a damaged one, or while hosts hold permits: kills COMMANDs"},
};

constexpr std::string_view kRolloutStartDetails =
    "Stores the plan by which conclave rollout run admits hosts, and prints the terms in force.\n"
    "Another --version begins without results or failures. Permits, holds, windows and a pause\n"
    "stay. Repeating a command changes nothing, except that it lifts an abort. A plan without\n"
    "a version can replace a version only after conclave rollout abort.\n"
    "\n"
    "If failures have stopped the former version, the new one keeps its canaries, waves, soak,\n"
    "recheck, zone limit, deadline, keep-up, hosts and fleet. Name a term to change it, or add\n"
    "--reset to drop them all. In every other case, a term that you do not name has its default.\n"
    "You get a warning for each safeguard that the former version had and the new one lacks.\n"
    "\n"
    "A wave opens when the hosts before it have ended and --soak has passed. Any failure in\n"
    "the first wave stops the rollout. With --recheck, each host of a wave must also pass its\n"
    "--until again after the soak. A host that does not pass has failed.\n"
    "\n"
    "--keep-up counts the instances that are up in the registry, except those on the host that\n"
    "asks and on hosts that hold a permit. Every host must run with --drain-host. A host with no\n"
    "instance of SERVICE up is exempt, so that you can repair it.\n"
    "\n"
    "The file of --hosts has one host on each line, with an optional zone after it. It may also\n"
    "be a CSV file whose header has the columns host and zone. A # begins a comment. A zone in\n"
    "the file replaces the host's own --zone.\n"
    "\n"
    "Hosts with release 0.2.0 refuse a plan that has --keep-up, --recheck or --hosts. Such a\n"
    "host cannot report a result either, so add these terms only while none is at work.\n"
    "\n"
    "DAYS are those on which a window opens: Mon-Thu, Sat,Sun, second Tue, last Fri, daily.\n"
    "ZONE is a name such as Europe/Berlin, or local for each host's own; without it, UTC.";

constexpr std::string_view kRolloutSetDetails =
    "Changes the terms that you name, and no others. A list replaces the stored list, and the\n"
    "word none removes it. --recheck=false turns rechecks off. The version and the canaries\n"
    "cannot be changed. Hosts at work keep their permits and their deadlines. A new --soak\n"
    "begins now, and runs for its full length. See conclave rollout start --help for the terms.";

constexpr std::string_view kRolloutResumeDetails =
    "A rollout also pauses itself when the store is restored from a backup, because the backup\n"
    "may be older than a failure. Check that the version is good before you resume. Hosts with\n"
    "release 0.2.0 see that pause only after the next order, such as conclave rollout pause.";

constexpr std::string_view kRolloutSkipDetails =
    "If the host is done and the next wave waits for its recheck, skip waives that recheck.";

constexpr std::string_view kRolloutRunDetails =
    "Run the same line on every host, from a timer and at boot. It waits until the plan admits\n"
    "this host, runs COMMAND, waits for --until, and records the result. A host that is done or\n"
    "skipped runs nothing and exits with 0. A host that has failed exits with 1, as does a host\n"
    "whose rollout is aborted or missing. While the line runs, a second one exits with 120.\n"
    "\n"
    "Exit status 75 of COMMAND means \"not now\": the permit is given back, and nothing has\n"
    "failed. After a signal or a crash the permit stays, and the same line starts COMMAND again.\n"
    "If the version was aborted or replaced meanwhile, COMMAND starts again only if it has left\n"
    "a checkpoint (see conclave checkpoint put --help). COMMAND goes on while the cluster is\n"
    "unreachable. It is terminated only if its permit is taken away.\n"
    "\n"
    "With --reboot, the permit stays until the machine has booted and --until succeeds, unless\n"
    "COMMAND exits with 75. After the boot, COMMAND runs again only if it has left a checkpoint.\n"
    "\n"
    "--drain-host names this machine as it appears in the addresses of its instances, such as\n"
    "10.0.0.7. Those instances are drained before COMMAND. They are put back when --until has\n"
    "succeeded and they all report themselves up, and only then is the permit freed. If they are\n"
    "not up at the plan's deadline, the host has failed. A failed host stays drained until it\n"
    "succeeds, or until you run conclave override --host HOST --clear.\n"
    "\n"
    "If the plan has --recheck, the line stays after its success until the wave has soaked, and\n"
    "then runs --until once more. If the line has exited before that, as it does with --timeout\n"
    "or --resume, its next run does the recheck. Until then, the next wave stays closed.\n"
    "\n"
    "Without --state-dir, the permit is kept in /var/lib/conclave-pinned or, for other users\n"
    "than root, in ~/.local/state/conclave-pinned.\n"
    "\n"
    "COMMAND and --until find CONCLAVE_ROLLOUT_VERSION, CONCLAVE_ROLLOUT_NAME and\n"
    "CONCLAVE_ROLLOUT_HOST in their environment.";

constexpr std::string_view kRolloutWaitDetails =
    "Waits through pauses and outages, and prints the status at the end. Exits with status 0 when\n"
    "the whole fleet is done or skipped, and no host that the store knows of is still due.\n"
    "Exits with status 1 if hosts have failed, or if the rollout is stopped, aborted, deleted\n"
    "or replaced by another version.\n"
    "\n"
    "While no host is running or waiting, it names the hosts that are due, including listed\n"
    "hosts that have never asked. If such a host is gone for good, skip it.";

constexpr std::string_view kRolloutWatchDetails =
    "Prints a line for each event from now on. Those of a host are start, success, failure,\n"
    "postponed and recheck; those of the rollout are plan, stop and the operator's verbs. gap "
    "says\n"
    "that events are missing.\n"
    "\n"
    "The line of --exec finds CONCLAVE_ROLLOUT_EVENT, _HOST, _VERSION, _REASON and _NAME in\n"
    "its environment, and the printed line as CONCLAVE_ROLLOUT_TEXT.";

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
      .summary = "show progress, hosts and obstacles; without NAME, all rollouts",
      .example = "  conclave rollout status upgrades --watch",
      .flags = kRolloutStatusFlags},
     run_rollout_status},
    {{.name = "rollout wait",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "wait for the end, and exit with the outcome",
      .details = kRolloutWaitDetails,
      .example = "  conclave rollout wait upgrades --timeout 12h",
      .flags = kRolloutWaitFlags},
     run_rollout_wait},
    {{.name = "rollout watch",
      .operands = "NAME",
      .operands_min = 1,
      .operands_max = 1,
      .operand_inputs = {InputKind::key_part},
      .summary = "tell of each start, success, failure and stop",
      .details = kRolloutWatchDetails,
      .example = "  conclave rollout watch upgrades --exec ./notify.sh",
      .flags = kRolloutWatchFlags},
     run_rollout_watch},
    rollout_order_row("rollout set", false, "change limits, waves or windows while it runs",
                      "  conclave rollout set upgrades --limit 6 --window none", kRolloutPlanFlags,
                      kRolloutSetDetails),
    rollout_order_row("rollout pause", false, "admit nobody until resume",
                      "  conclave rollout pause upgrades --reason 'sales week'",
                      kRolloutReasonFlags),
    rollout_order_row("rollout resume", false, "end a pause, but not a stop by failures",
                      "  conclave rollout resume upgrades", {}, kRolloutResumeDetails),
    rollout_order_row("rollout forgive", false,
                      "clear the failures and their stop, but not a pause",
                      "  conclave rollout forgive upgrades"),
    rollout_order_row("rollout hold", true, "do not admit a host, in any version, until unhold",
                      "  conclave rollout hold upgrades db-1", kRolloutReasonFlags),
    rollout_order_row("rollout unhold", true, "end the hold of a host",
                      "  conclave rollout unhold upgrades db-1"),
    rollout_order_row("rollout skip", true, "let a host do without this version; takes its permit",
                      "  conclave rollout skip upgrades db-1", kRolloutReasonFlags,
                      kRolloutSkipDetails),
    rollout_order_row("rollout retry", true, "let a failed, skipped or done host run again",
                      "  conclave rollout retry upgrades web-3"),
    rollout_order_row("rollout release", true,
                      "take the permit from a host, which then waits for retry",
                      "  conclave rollout release upgrades web-3", kRolloutReasonFlags),
    rollout_order_row("rollout abort", false, "admit nobody any more, and send waiting hosts away",
                      "  conclave rollout abort upgrades", kRolloutReasonFlags),
    rollout_order_row("rollout delete", false, "remove a rollout with its results",
                      "  conclave rollout delete upgrades", kRolloutDeleteFlags),
};

}  // namespace

std::span<const VerbRow> rollout_verbs() {
  return kRolloutRows;
}

}  // namespace conclave::cli
