#include <chrono>
#include <string>
#include <string_view>

#include "conclave/base/os/file.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/stored/host_reports.h"
#include "conclave/rollout/summary.h"
#include "conclave/runner/rollout/rollout_policy.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kIdFlag{"id", ValueKind::key_part};
constexpr TextFlag kHostZoneFlag{"zone", ValueKind::key_part};
constexpr TextFlag kOnlyIfFlag{"only-if", ValueKind::line};
constexpr BooleanFlag kDrainFlag{"drain"};
constexpr TextFlag kDrainHostFlag{"drain-host", ValueKind::word};
constexpr ListFlag kDrainServiceFlag{"drain-service", ValueKind::key_part};
constexpr DurationFlag kDrainTimeFlag{"drain-time"};
constexpr BooleanFlag kRebootIfNeededFlag{"reboot-if-needed"};
constexpr BooleanFlag kRebootFlag{"reboot"};
constexpr BooleanFlag kHostResumeFlag{"resume"};
constexpr DurationFlag kHostEveryFlag{"every"};
constexpr BooleanFlag kCheckInFlag{"check-in"};
constexpr TextFlag kBootIdFileFlag{"boot-id-file", ValueKind::path};

// With the defaults of `register`, a dead instance can report itself up for 9 s.
constexpr std::chrono::seconds kStayTime(10);

Result<void> check_drain_flags(const Arguments& arguments) {
  const bool is_off = arguments.has(kDrainFlag) && !arguments.get(kDrainFlag);
  for (const FlagId flag :
       {FlagId(kDrainHostFlag), FlagId(kDrainServiceFlag), FlagId(kDrainTimeFlag)}) {
    if (is_off && arguments.has(flag)) {
      return usage_error("--" + std::string(flag.name) + " has no effect with --drain=false");
    }
  }
  const bool is_limited = arguments.has(kDrainServiceFlag);
  if (is_limited && arguments.list(kDrainServiceFlag).empty())
    return usage_error("--drain-service is empty");
  if (is_limited && (arguments.get(kRebootFlag) || arguments.get(kRebootIfNeededFlag))) {
    return usage_error("a reboot stops every service of the machine, so leave out --drain-service");
  }
  const Result<std::string> host = registry::checked_host(arguments.get(kDrainHostFlag));
  if (host || !arguments.has(kDrainHostFlag)) return {};
  return usage_error("--drain-host: " + host.error().message);
}

Result<runner::RolloutRunOptions> rollout_run_options(const Arguments& arguments) {
  if (arguments.get(kCheckInFlag)) {
    if (!arguments.command.empty()) return usage_error("--check-in runs no COMMAND");
    if (!arguments.has(kHostEveryFlag)) return usage_error("--check-in needs --every");
  } else if (arguments.command.empty()) {
    return usage_error("conclave rollout run needs a COMMAND, after --");
  }
  runner::RolloutRunOptions options;
  if (const auto taken = take_permit_flags(arguments, options); !taken) return taken.error();
  const std::string& name = arguments.operands.front();
  const RolloutRequest request{
      .id = arguments.has(kIdFlag) ? arguments.get(kIdFlag) : HolderInfo::of_this_process("").host,
      .zone = arguments.get(kHostZoneFlag),
      .ttl = options.supervisor.ttl,
      .drain_host = arguments.get(kDrainHostFlag)};
  Result<void> good = session::check_part("the rollout's name", name);
  if (good) good = session::check_part("--id", request.id);
  if (good && arguments.has(kHostZoneFlag)) good = session::check_part("--zone", request.zone);
  if (!good) return good.error();
  if (good = check_drain_flags(arguments); !good) return good.error();
  const bool is_default = !arguments.has(kDrainFlag) && !arguments.has(kDrainHostFlag);
  options.host = {.rollout = name,
                  .request = request,
                  .reboots = arguments.get(kRebootFlag),
                  .resume_only = arguments.get(kHostResumeFlag),
                  .timeout_status = options.supervisor.timeout_status,
                  .drain_time = arguments.get(kDrainTimeFlag),
                  .is_id_host_name = !arguments.has(kIdFlag),
                  .drains_own_hosts = is_default || arguments.get(kDrainFlag),
                  .reboots_if_needed = arguments.get(kRebootIfNeededFlag),
                  .drain_scope = {arguments.list(kDrainServiceFlag),
                                  is_default && !arguments.has(kDrainServiceFlag)}};
  const bool settles = options.settle.count() != 0;
  if (settles && !options.until.empty()) {
    return usage_error("--settle and --until exclude each other, except for --settle 0");
  }
  if (settles || !arguments.has(kSettleFlag)) options.host.stay_time = kStayTime;
  options.only_if = arguments.get(kOnlyIfFlag);
  if (arguments.has(kOnlyIfFlag) && options.only_if.empty())
    return usage_error("--only-if is empty");
  if (arguments.has(kHostEveryFlag)) {
    options.every = arguments.get(kHostEveryFlag);
    if (options.every.count() <= 0) return usage_error("--every must be longer than 0");
  }
  options.boot_id_file = arguments.get(kBootIdFileFlag);
  return options;
}

int check_in(const Arguments& arguments, const runner::RolloutRunOptions& options) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const rollout::HostReporter reporter(*client, options.host.rollout, options.host.request.id);
  const Result<void> done = reporter.check_in(options.every, options.supervisor.request_timeout);
  const Result<std::string> boot_id = read_file(options.boot_id_file);
  if (done && boot_id) reporter.withdraw_before_boot(std::string(trimmed(*boot_id)));
  return done ? 0 : fail(done.error());
}

int run_rollout_run(const Arguments& arguments) {
  const auto options = rollout_run_options(arguments);
  if (!options) return fail(options.error());
  if (arguments.get(kCheckInFlag)) return check_in(arguments, *options);
  return finish(arguments, runner::run_rollout_host(*options));
}

constexpr Flag kRolloutRunFlags[] = {
    {kIdFlag, {.help = "name of this host (default: the machine's host name)"}},
    {kHostZoneFlag, {.help = "this host's zone, such as its rack"}},
    {kUntilFlag,
     {.help = "health check: the host is done when this shell command succeeds; it is tried every "
              "2 s"}},
    {kSettleFlag,
     {.help = "instead of --until: wait this long after COMMAND; 0 gives up the time for which "
              "instances must stay up"}},
    {kOnlyIfFlag,
     {.help = "leave this turn out unless this shell command succeeds within a minute"}},
    {kDrainFlag,
     {.help = "drain even the last instance of a service; --drain=false upgrades the host while it "
              "gets requests"}},
    {kDrainServiceFlag, {.help = "drain only this service or election; may be repeated"}},
    {kDrainHostFlag,
     {.help = "drain the instances at this address or name; with --drain, this machine's too"}},
    {kDrainTimeFlag,
     {.fallback = "3",
      .help = "time between the drain and COMMAND, in which open requests can finish"}},
    {kRebootIfNeededFlag,
     {.help = "after COMMAND has succeeded, reboot the machine if its updates need that",
      .excludes = "reboot"}},
    {kRebootFlag,
     {.help = "keep the permit until the machine has rebooted; use this if COMMAND reboots"}},
    {kHostResumeFlag,
     {.help = "continue only if this host already has a permit; otherwise exit with status 0"}},
    {kTimeoutFlag,
     {.help = "how long to wait for a permit; 0 means do not wait (default: no limit)"}},
    {kHostEveryFlag,
     {.help = "promise to run this often; conclave status reports a host that is silent for twice "
              "as long"}},
    {kCheckInFlag, {.help = "only renew the promise of --every, and ask for no permit"}},
    kConflictRow,
    kQuietRow,
    {kStateDirFlag,
     {.help = "directory for the permit and the checkpoint; it must survive a reboot"}},
    {kBootIdFileFlag,
     {.fallback = "/proc/sys/kernel/random/boot_id",
      .help = "a file whose text changes with each boot"}},
    {kTtlFlag,
     {.fallback = "10",
      .help = "if this host dies while it waits, it delays the other hosts for this long"}},
    kMaxRuntimeRow,
    kKillAfterRow,
    kLeaveRunningRow,
};

constexpr std::string_view kRolloutRunDetails =
    "Run the same command on every host, from a timer and at boot. When the plan gives this host "
    "a permit, conclave drains the host and runs COMMAND. It waits for the check of --until and "
    "for the host's instances, records the result, and releases the permit.\n"
    "\n"
    "In these cases conclave exits without running COMMAND:\n"
    "  status 0    this host is already done, or was skipped\n"
    "  status 1    this host has failed, or the rollout is aborted or does not exist\n"
    "  status 75   the command of --only-if has failed\n"
    "  status 120  another conclave rollout run is already running for this host\n"
    "\n"
    "A machine with a member of the cluster, or with a candidate of an election, is admitted only "
    "when the others can do without it. A host does not drain the last instance of a service while "
    "another machine of that service holds a permit or is left drained. A host that is left "
    "drained upgrades ahead of the canaries only if they cannot start without it, and a standing "
    "plan does not reboot it. A machine's runs under two plans take turns if one of them may "
    "reboot it.\n"
    "\n"
    "--only-if is asked before the host queues, and again before it is drained. Only the second "
    "time does it get the version.\n"
    "\n"
    "COMMAND can exit with status 75 to say \"not now\". The permit is then released, and no "
    "failure is counted. COMMAND keeps running while the cluster is unreachable.\n"
    "\n"
    "If a signal or a crash interrupts COMMAND, the host keeps its permit, and its next "
    "rollout run starts COMMAND again. If the version was aborted or replaced meanwhile, "
    "COMMAND starts again only if it had saved a checkpoint (see conclave checkpoint put "
    "--help).\n"
    "\n"
    "--reboot-if-needed asks /run/reboot-required, needrestart, dnf or zypper, and reboots if the "
    "system cannot tell. It waits while an update runs or a program blocks shutdowns. Run the same "
    "command again after the boot.\n"
    "\n"
    "With --reboot, the host keeps its permit until it has booted and --until succeeds. After "
    "the boot, COMMAND runs again only if it had saved a checkpoint. Status 75 still releases "
    "the permit at once.\n"
    "\n"
    "Before COMMAND starts, conclave drains the machine's instances, and later ones when they "
    "register. By default it spares a service that has no instance or standby on another machine. "
    "The host is done when the instances that were up before, drained or not, have been up again "
    "for 10 s, and the drained ones for 10 s more in service. Otherwise it fails at the plan's "
    "deadline, or after ten minutes if there is none. "
    "An instance that is registered with --meta standby=true may come back with any status. "
    "A host that fails before its instances are back in service stays drained, "
    "until a later run of the same rollout succeeds, or until you run "
    "conclave override --host HOST --clear. A success with --until also ends the drain of an "
    "earlier rollout that is aborted or deleted, or that had the same COMMAND or --until.\n"
    "\n"
    "The drain also covers this machine's candidates in elections. A leader hands over before "
    "COMMAND starts, unless it is paused, lacks --stay or has no successor.\n"
    "\n"
    "If the plan has --recheck, conclave keeps running until the soak is over, and then runs "
    "the check of --until once more. With --timeout or --resume, conclave may exit earlier. "
    "The host's next rollout run then does the recheck, and the next wave waits for it.\n"
    "\n"
    "A host that asks only when it has work can keep the promise of --every with --check-in, "
    "which takes no COMMAND. conclave rollout retire ends the promise.\n"
    "\n"
    "The default --state-dir is /var/lib/conclave-pinned for root, and "
    "~/.local/state/conclave-pinned for other users.\n"
    "\n"
    "COMMAND and --until get the environment variables CONCLAVE_ROLLOUT_VERSION, "
    "CONCLAVE_ROLLOUT_NAME, CONCLAVE_ROLLOUT_HOST and CONCLAVE_ROLLOUT_DRAIN_HOST.";

constexpr Verb kRolloutRunVerbs[] = {
    {.name = "rollout run",
     .operands = "NAME",
     .operand_kinds = {ValueKind::key_part},
     .takes_command = true,
     .holds_turn = true,
     .summary = "upgrade this host when the plan admits it",
     .details = kRolloutRunDetails,
     .example = "  conclave rollout run upgrades -- ./upgrade.sh\n"
                "  conclave rollout run upgrades --reboot-if-needed \\\n"
                "    --until ./healthy.sh -- ./upgrade.sh",
     .flags = kRolloutRunFlags,
     .recipe = &kRolloutRecipe,
     .run = run_rollout_run},
};

}  // namespace

extern constexpr VerbTable kRolloutRunTable = kRolloutRunVerbs;

}  // namespace conclave::cli
