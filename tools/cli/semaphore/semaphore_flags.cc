#include "conclave/cli/semaphore/semaphore_flags.h"

#include <optional>
#include <string_view>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/summary.h"

namespace conclave::cli {
namespace {

using SemaphoreAction = SemaphoreFlags::Action;

constexpr TextFlag kInitialLimitFlag{"initial-limit", ValueKind::word};
constexpr BooleanFlag kTransientFlag{"transient"};
constexpr TextFlag kSemaphoreZoneLimitFlag{"zone-limit", ValueKind::word};
constexpr NumberFlag kSemaphoreFleetFlag{"fleet"};
constexpr NumberFlag kSemaphoreFailureBudgetFlag{"failure-budget"};
constexpr NumberFlag kSemaphoreWeightFlag{"weight"};
constexpr TextFlag kSemaphoreZoneFlag{"zone", ValueKind::key_part};
constexpr TextFlag kSemaphoreIdFlag{"id", ValueKind::key_part};
constexpr BooleanFlag kDurableFlag{"durable"};
constexpr BooleanFlag kPinnedFlag{"pinned"};
constexpr BooleanFlag kTakeOverFlag{"take-over"};
constexpr BooleanFlag kSemaphoreResumeFlag{"resume"};
constexpr DurationFlag kSemaphoreDeadlineFlag{"deadline"};
constexpr TextFlag kSetLimitFlag{"set-limit", ValueKind::word};
constexpr TextFlag kReleaseFlag{"release", ValueKind::key_part};
constexpr BooleanFlag kReleaseForceFlag{"force"};
constexpr BooleanFlag kFreezeFlag{"freeze"};
constexpr TextFlag kSemaphoreReasonFlag{"reason"};
constexpr BooleanFlag kUnfreezeFlag{"unfreeze"};
constexpr TextFlag kSemaphoreForgetFlag{"forget", ValueKind::key_part};
constexpr BooleanFlag kRemoveFlag{"remove"};

Result<runner::LimitFields> limit_fields(const Arguments& arguments) {
  runner::LimitFields fields;
  for (const TextFlag flag : {kLimitFlag, kInitialLimitFlag, kSetLimitFlag}) {
    if (!arguments.has(flag)) continue;
    const Result<Share> total = Share::parse("limit", arguments.get(flag));
    if (!total) return total.error();
    fields.total = *total;
  }
  if (arguments.get(kSemaphoreZoneLimitFlag) == "none") {
    fields.zone.emplace(std::nullopt);
  } else if (arguments.has(kSemaphoreZoneLimitFlag)) {
    const Result<Share> zone = Share::parse("zone limit", arguments.get(kSemaphoreZoneLimitFlag));
    if (!zone) return zone.error();
    fields.zone.emplace(*zone);
  }
  if (arguments.has(kSemaphoreFleetFlag)) fields.fleet = arguments.get(kSemaphoreFleetFlag);
  if (arguments.has(kSemaphoreFailureBudgetFlag))
    fields.failure_budget = arguments.get(kSemaphoreFailureBudgetFlag);
  // Validate the fields now, before connecting to the store.
  if (const Result<SemaphoreLimit> limit = fields.applied_to({}); !limit) return limit.error();
  return fields;
}

Result<PermitOptions> permit_options(const Arguments& arguments) {
  PermitOptions options{.weight = arguments.get(kSemaphoreWeightFlag),
                        .zone = arguments.get(kSemaphoreZoneFlag),
                        .id = arguments.get(kSemaphoreIdFlag),
                        .durable = arguments.get(kDurableFlag),
                        .lists_long_queue = false,
                        .take_over = arguments.get(kTakeOverFlag)};
  if (options.weight < 1) return usage_error("weight must be at least 1");
  // An empty text is an error: it most likely comes from an unset variable in a script, and does
  // not mean "no zone" or "no id".
  Result<void> good;
  if (arguments.has(kSemaphoreZoneFlag)) good = semaphore::check_part("zone", options.zone);
  if (good && arguments.has(kSemaphoreIdFlag)) good = semaphore::check_id(options.id);
  if (!good) return good.error();
  if (options.durable && options.id.empty()) return usage_error("--durable needs an --id");
  for (const BooleanFlag flag : {kSemaphoreResumeFlag, kPinnedFlag, kTakeOverFlag}) {
    if (arguments.get(flag) && !options.durable)
      return usage_error(dashed(flag) + " needs --durable");
  }
  if (!arguments.has(kSemaphoreDeadlineFlag)) return options;
  options.hold_for = arguments.get(kSemaphoreDeadlineFlag);
  if (!options.durable) return usage_error("--deadline is for --durable permits only");
  if (options.hold_for.count() == 0) return usage_error("deadline must be longer than 0");
  return options;
}

Result<void> take_run_flags(const Arguments& arguments, runner::SemaphoreRunOptions& options) {
  if (arguments.command.empty()) {
    return usage_error(
        options.limit.empty()
            ? "conclave semaphore needs a COMMAND, or one of --status, --set-limit, "
              "--release, --freeze, --unfreeze, --forget, --remove"
            : "there is no COMMAND. To change a limit, use --set-limit; --zone-limit, "
              "--fleet and --failure-budget go with it");
  }
  const auto permit = permit_options(arguments);
  if (!permit) return permit.error();
  options.pinned = arguments.get(kPinnedFlag);
  if (arguments.has(kStateDirFlag) && !options.pinned)
    return usage_error("--state-dir needs --pinned");
  if (Result<void> taken = take_permit_flags(arguments, options); !taken) return taken;
  if (const auto printing = print_options(arguments); !printing) return printing.error();
  options.label = arguments.get(kLabelFlag);
  if (options.label.empty()) options.label = arguments.command.front();
  options.permit = *permit;
  options.limit_is_initial = arguments.has(kInitialLimitFlag);
  options.transient = arguments.get(kTransientFlag);
  if (options.transient && !options.limit.total) return usage_error("--transient needs a --limit");
  options.resume_only = arguments.get(kSemaphoreResumeFlag);
  options.endpoints = joined(endpoints_of(arguments), ",");
  return {};
}

// Returns the requested action and its flag. The flag table makes these flags exclusive.
std::pair<SemaphoreAction, FlagId> action_of(const Arguments& arguments) {
  if (arguments.get(kWatchFlag)) return {SemaphoreAction::watch, kWatchFlag};
  if (arguments.get(kStatusFlag)) return {SemaphoreAction::status, kStatusFlag};
  if (arguments.has(kSetLimitFlag)) return {SemaphoreAction::set_limit, kSetLimitFlag};
  if (arguments.has(kReleaseFlag)) return {SemaphoreAction::release, kReleaseFlag};
  if (arguments.get(kFreezeFlag)) return {SemaphoreAction::freeze, kFreezeFlag};
  if (arguments.get(kUnfreezeFlag)) return {SemaphoreAction::unfreeze, kUnfreezeFlag};
  if (arguments.has(kSemaphoreForgetFlag)) return {SemaphoreAction::forget, kSemaphoreForgetFlag};
  if (arguments.get(kRemoveFlag)) return {SemaphoreAction::remove, kRemoveFlag};
  return {SemaphoreAction::run, {}};
}

Result<void> take_operator_flags(const Arguments& arguments, FlagId flag, SemaphoreFlags& flags) {
  if (flags.action == SemaphoreAction::set_limit) {
    if (!arguments.has(kLimitFlag)) return {};
    return usage_error("--set-limit names the new limit; leave --limit out");
  }
  if (!flags.options.limit.empty()) {
    return usage_error(dashed(flag) + " changes no limit: that is for --set-limit");
  }
  if (flags.action == SemaphoreAction::release || flags.action == SemaphoreAction::forget) {
    flags.value = arguments.get(flag == kReleaseFlag ? kReleaseFlag : kSemaphoreForgetFlag);
    flags.force = arguments.get(kReleaseForceFlag);
    return semaphore::check_part("id", flags.value);
  }
  flags.value =
      arguments.has(kSemaphoreReasonFlag) ? arguments.get(kSemaphoreReasonFlag) : "by an operator";
  if (flags.action > SemaphoreAction::watch) return {};
  const Result<bool> json = wants_json(arguments, "--status");
  if (!json) return json.error();
  flags.json = *json;
  return {};
}

constexpr Flag kSemaphoreFlags[] = {
    {kLimitFlag,
     {.help = "how many permits there are: a number such as 6, or a share of --fleet such as 10%",
      .goes_with_actions = true}},
    {kInitialLimitFlag,
     {.help = "how many permits there are, unless the semaphore has a limit already",
      .excludes = "limit set-limit"}},
    {kTransientFlag,
     {.help = "do not store the limit, so that the semaphore is gone when nobody uses it",
      .excludes = "durable failure-budget set-limit"}},
    {kSemaphoreZoneLimitFlag,
     {.help = "how many permits one zone may hold (default: no such limit)",
      .goes_with_actions = true}},
    {kSemaphoreFleetFlag,
     {.help = "number of machines, for a limit that is given in percent",
      .goes_with_actions = true}},
    {kSemaphoreFailureBudgetFlag,
     {.help = "freeze the semaphore when N runs have failed; 0 means never",
      .goes_with_actions = true}},
    {kSemaphoreWeightFlag, {.fallback = "1", .help = "how many permits this run counts as"}},
    {kSemaphoreZoneFlag, {.help = "this machine's zone, such as its rack"}},
    {kSemaphoreIdFlag,
     {.help = "name of the run, which must be the same on every attempt; needed for checkpoints"}},
    {kDurableFlag, {.help = "keep the permit for --id if conclave or its machine dies"}},
    {kPinnedFlag,
     {.help = "with --durable: tie the permit to this machine, so that COMMAND keeps running while "
              "the cluster is unreachable"}},
    {kTakeOverFlag, {.help = "take the permit of --id although it is pinned to another machine"}},
    {kStateDirFlag,
     {.help = "directory in which --pinned keeps the permit and the checkpoint; it must survive a "
              "reboot"}},
    {kSemaphoreResumeFlag,
     {.help = "for use at boot: run only if --id still has a durable permit, and otherwise exit "
              "with status 120",
      .acts_on_existing = true,
      .runs_command = true}},
    {kSemaphoreDeadlineFlag,
     {.help = "a durable permit held for longer is overdue, which counts as a failure"}},
    {kSettleFlag,
     {.help = "time to keep the permit after COMMAND has succeeded", .excludes = "until"}},
    {kUntilFlag,
     {.help = "after COMMAND, keep the permit until this shell command succeeds; it is tried every "
              "2 s"}},
    kTtlRow,
    {kTimeoutFlag,
     {.help = "how long to wait for a permit; 0 means do not wait (default: no limit)"}},
    kConflictRow,
    kQuietRow,
    {kLabelFlag, {.help = "what you hold the permit for; waiters see this text"}},
    kMaxRuntimeRow,
    kKillAfterRow,
    kLeaveRunningRow,
    {kStatusFlag,
     {.help = "show the limit, the holders, the waiters and the unfinished runs",
      .acts_on_existing = true,
      .excludes = "set-limit release freeze unfreeze forget"}},
    {kWatchFlag,
     {.help = "keep running, and show the status again whenever it changes",
      .acts_on_existing = true,
      .excludes = "set-limit release freeze unfreeze forget"}},
    {kSetLimitFlag,
     {.help = "change the limit; you may also give a new --zone-limit, --fleet or --failure-budget",
      .acts_on_existing = true,
      .excludes = "release freeze unfreeze forget"}},
    {kReleaseFlag,
     {.help = "take the permit from the holder with this id (see --status); its COMMAND is killed",
      .acts_on_existing = true,
      .excludes = "freeze unfreeze forget",
      .waits = true}},
    {kReleaseForceFlag,
     {.help = "with --release: free the permit at once, although its holder may still run",
      .excludes = "timeout",
      .needs = "release",
      .goes_with_actions = true}},
    {kFreezeFlag,
     {.help = "give no new permits until --unfreeze; present holders keep theirs",
      .acts_on_existing = true,
      .excludes = "unfreeze forget"}},
    {kSemaphoreReasonFlag,
     {.help = "your reason for --freeze; waiters see this text",
      .needs = "freeze",
      .goes_with_actions = true}},
    {kUnfreezeFlag,
     {.help = "give permits again, and set the number of failed runs to 0",
      .acts_on_existing = true,
      .excludes = "forget"}},
    {kSemaphoreForgetFlag,
     {.help = "remove the unfinished run with this id, and its checkpoint",
      .acts_on_existing = true}},
    {kRemoveFlag,
     {.help = "remove the semaphore with its limit, unless it is in use",
      .acts_on_existing = true,
      .excludes = "status watch set-limit release freeze unfreeze forget"}},
};

constexpr std::string_view kSemaphoreDetails =
    "Waits for a permit of the semaphore NAME, runs COMMAND, and releases the permit. Permits "
    "are given in the order of the requests, but a full zone does not delay other zones. "
    "COMMAND is supervised in the same way as under conclave lock.\n"
    "\n"
    "The first run with --limit stores the limit in the cluster. Later runs may leave --limit "
    "out, and are refused if they give another limit. If you expect to change the limit with "
    "--set-limit, write --initial-limit in your scripts.\n"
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
    "--release kills the holder's COMMAND. --release and the next waiter wait until COMMAND has "
    "ended, or else until the holder's TTL has passed. Only the COMMAND of a --pinned permit can "
    "run for longer, if it is cut off from the cluster.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_SLOT            a number, counted from 0, that no other current holder has\n"
    "  CONCLAVE_SEMAPHORE_NAME  NAME\n"
    "  CONCLAVE_RUN_ID          the value of --id\n"
    "\n"
    "COMMAND also gets the variables that conclave checkpoint needs. If COMMAND calls "
    "conclave checkpoint through sudo, use sudo -E to keep them.";

constexpr Verb kSemaphoreVerbs[] = {
    {.name = "semaphore",
     .operands = "NAME",
     .checks_last_operand = true,
     .operand_kinds = {ValueKind::exclusive_name},
     .takes_command = true,
     .holds_turn = true,
     .summary = "run a command on a limited number of machines at once",
     .details = kSemaphoreDetails,
     .example = "  conclave semaphore backups --initial-limit 3 -- ./backup.sh\n"
                "  conclave semaphore backups --status\n"
                "  conclave semaphore backups --set-limit 5\n"
                "  conclave semaphore backups --freeze --reason 'the disks are full'",
     .flags = kSemaphoreFlags,
     .recipe = &kSemaphoreRecipe,
     .run = run_semaphore},
};

}  // namespace

Result<SemaphoreFlags> semaphore_flags(const Arguments& arguments) {
  const auto [action, flag] = action_of(arguments);
  SemaphoreFlags flags{.action = action};
  if (arguments.operands.empty()) {
    if (action != SemaphoreAction::status || !arguments.command.empty()) {
      return usage_error(
          "conclave semaphore needs a NAME; --status without one shows all semaphores");
    }
    flags.action = SemaphoreAction::list;
  } else {
    flags.options.name = arguments.operands.front();
    if (auto good = semaphore::check_part("name", flags.options.name); !good) return good.error();
    const Result<runner::LimitFields> limit = limit_fields(arguments);
    if (!limit) return limit.error();
    flags.options.limit = *limit;
  }
  const Result<void> taken = action == SemaphoreAction::run
                                 ? take_run_flags(arguments, flags.options)
                                 : take_operator_flags(arguments, flag, flags);
  if (!taken) return taken.error();
  return flags;
}

extern constexpr VerbTable kSemaphoreTable = kSemaphoreVerbs;

}  // namespace conclave::cli
