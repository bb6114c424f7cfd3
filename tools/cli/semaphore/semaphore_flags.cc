#include "conclave/cli/semaphore/semaphore_flags.h"

#include <optional>
#include <span>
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

Result<runner::LimitFields> limit_fields(const Arguments& arguments) {
  runner::LimitFields fields;
  for (const char* flag : {"limit", "initial-limit", "set-limit"}) {
    if (!arguments.has(flag)) continue;
    const Result<Share> total = Share::parse("limit", arguments.text(flag));
    if (!total) return total.error();
    fields.total = *total;
  }
  if (arguments.text("zone-limit") == "none") {
    fields.zone.emplace(std::nullopt);
  } else if (arguments.has("zone-limit")) {
    const Result<Share> zone = Share::parse("zone limit", arguments.text("zone-limit"));
    if (!zone) return zone.error();
    fields.zone.emplace(*zone);
  }
  if (arguments.has("fleet")) fields.fleet = arguments.number("fleet");
  if (arguments.has("failure-budget")) fields.failure_budget = arguments.number("failure-budget");
  // Reports a wrong field before anything is asked of the store.
  if (const Result<SemaphoreLimit> limit = fields.applied_to({}); !limit) return limit.error();
  return fields;
}

Result<PermitOptions> permit_options(const Arguments& arguments) {
  PermitOptions options{.weight = arguments.number("weight"),
                        .zone = arguments.text("zone"),
                        .id = arguments.text("id"),
                        .durable = arguments.is_set("durable"),
                        .lists_long_queue = false,
                        .take_over = arguments.is_set("take-over")};
  if (options.weight < 1) return usage_error("weight must be at least 1");
  // An empty text is an error: it most likely comes from an unset variable in a script, and does
  // not mean "no zone" or "no id".
  Result<void> good;
  if (arguments.has("zone")) good = semaphore::check_part("zone", options.zone);
  if (good && arguments.has("id")) good = semaphore::check_id(options.id);
  if (!good) return good.error();
  if (options.durable && options.id.empty()) return usage_error("--durable needs an --id");
  for (const std::string flag : {"resume", "pinned", "take-over"}) {
    if (arguments.is_set(flag) && !options.durable)
      return usage_error("--" + flag + " needs --durable");
  }
  if (!arguments.has("deadline")) return options;
  options.hold_for = arguments.duration("deadline");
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
  options.pinned = arguments.is_set("pinned");
  if (arguments.has("state-dir") && !options.pinned)
    return usage_error("--state-dir needs --pinned");
  if (Result<void> taken = take_permit_flags(arguments, options); !taken) return taken;
  if (const auto printing = print_options(arguments); !printing) return printing.error();
  options.label = arguments.text("label");
  if (options.label.empty()) options.label = arguments.command.front();
  options.permit = *permit;
  options.limit_is_initial = arguments.has("initial-limit");
  options.transient = arguments.is_set("transient");
  if (options.transient && !options.limit.total) return usage_error("--transient needs a --limit");
  options.resume_only = arguments.is_set("resume");
  options.endpoints = joined(endpoints_of(arguments), ",");
  return {};
}

// The operator's action with its flag. The rows of the flags let only one of them be given.
std::pair<SemaphoreAction, std::string> action_of(const Arguments& arguments) {
  if (arguments.is_set("watch")) return {SemaphoreAction::watch, "watch"};
  if (arguments.is_set("status")) return {SemaphoreAction::status, "status"};
  if (arguments.has("set-limit")) return {SemaphoreAction::set_limit, "set-limit"};
  if (arguments.has("release")) return {SemaphoreAction::release, "release"};
  if (arguments.is_set("freeze")) return {SemaphoreAction::freeze, "freeze"};
  if (arguments.is_set("unfreeze")) return {SemaphoreAction::unfreeze, "unfreeze"};
  if (arguments.has("forget")) return {SemaphoreAction::forget, "forget"};
  if (arguments.is_set("remove")) return {SemaphoreAction::remove, "remove"};
  return {SemaphoreAction::run, ""};
}

Result<void> take_operator_flags(const Arguments& arguments, const std::string& flag,
                                 SemaphoreFlags& flags) {
  if (!arguments.command.empty()) {
    return usage_error("--" + flag + " runs no COMMAND: " + printable(arguments.command.front()));
  }
  if (flags.action == SemaphoreAction::set_limit) {
    if (!arguments.has("limit")) return {};
    return usage_error("--set-limit names the new limit; leave --limit out");
  }
  if (!flags.options.limit.empty()) {
    return usage_error("--" + flag + " changes no limit: that is for --set-limit");
  }
  if (flags.action == SemaphoreAction::release || flags.action == SemaphoreAction::forget) {
    flags.value = arguments.text(flag);
    return semaphore::check_part("id", flags.value);
  }
  flags.value = arguments.has("reason") ? arguments.text("reason") : "by an operator";
  if (flags.action > SemaphoreAction::watch) return {};
  const Result<bool> json = wants_json(arguments, "--status");
  if (!json) return json.error();
  flags.json = *json;
  return {};
}

constexpr Flag kSemaphoreFlags[] = {
    {.name = "limit",
     .kind = ValueKind::word,
     .help = "how many permits there are: a number such as 6, or a share of --fleet such as 10%"},
    {.name = "initial-limit",
     .kind = ValueKind::word,
     .help = "like --limit, but if the semaphore has a limit already, that one applies",
     .excludes = "limit set-limit"},
    {.name = "transient",
     .help = "do not store the limit, so that the semaphore is gone when nobody uses it",
     .excludes = "durable failure-budget set-limit"},
    {.name = "zone-limit",
     .kind = ValueKind::word,
     .help = "how many permits one zone may hold (default: no such limit)"},
    {.name = "fleet",
     .kind = ValueKind::number,
     .help = "number of machines, for a limit that is given in percent"},
    {.name = "failure-budget",
     .kind = ValueKind::number,
     .help = "freeze the semaphore when N runs have failed; 0 means never"},
    {.name = "weight",
     .kind = ValueKind::number,
     .fallback = "1",
     .help = "how many permits this run counts as"},
    {.name = "zone", .kind = ValueKind::key_part, .help = "this machine's zone, such as its rack"},
    {.name = "id",
     .kind = ValueKind::key_part,
     .help = "name of the run, which must be the same on every attempt; needed for checkpoints"},
    {.name = "durable", .help = "keep the permit for --id if conclave or its machine dies"},
    {.name = "pinned",
     .help =
         "with --durable: tie the permit to this machine, so that COMMAND keeps running while the "
         "cluster is unreachable"},
    {.name = "take-over",
     .help = "take the permit of --id although it is pinned to another machine"},
    {.name = "state-dir",
     .kind = ValueKind::text,
     .help = "directory in which --pinned keeps the permit and the checkpoint; it must survive a "
             "reboot"},
    {.name = "resume",
     .help =
         "for use at boot: run only if --id still has a durable permit, and otherwise exit with "
         "status 120",
     .acts_on_existing = true},
    {.name = "deadline",
     .kind = ValueKind::duration,
     .help = "a durable permit held for longer is overdue, which counts as a failure"},
    {.name = "settle",
     .kind = ValueKind::duration,
     .help = "time to keep the permit after COMMAND has succeeded",
     .excludes = "until"},
    {.name = "until",
     .kind = ValueKind::line,
     .help =
         "after COMMAND, keep the permit until this shell command succeeds; it is tried every 2 s"},
    kTtlFlag,
    {.name = "timeout",
     .kind = ValueKind::duration,
     .help = "how long to wait for a permit; 0 means do not wait (default: no limit)"},
    kConflictFlag,
    kQuietFlag,
    {.name = "label",
     .kind = ValueKind::text,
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
     .kind = ValueKind::word,
     .help = "change the limit; you may also give a new --zone-limit, --fleet or --failure-budget",
     .acts_on_existing = true,
     .excludes = "release freeze unfreeze forget"},
    {.name = "release",
     .kind = ValueKind::key_part,
     .help = "take the permit from the holder with this id (see --status); its COMMAND is killed",
     .acts_on_existing = true,
     .excludes = "freeze unfreeze forget"},
    {.name = "freeze",
     .help = "give no new permits until --unfreeze; present holders keep theirs",
     .acts_on_existing = true,
     .excludes = "unfreeze forget"},
    {.name = "reason",
     .kind = ValueKind::text,
     .help = "your reason for --freeze; waiters see this text",
     .needs = "freeze"},
    {.name = "unfreeze",
     .help = "give permits again, and set the number of failed runs to 0",
     .acts_on_existing = true,
     .excludes = "forget"},
    {.name = "forget",
     .kind = ValueKind::key_part,
     .help = "remove the unfinished run with this id, and its checkpoint",
     .acts_on_existing = true},
    {.name = "remove",
     .help = "remove the semaphore with its limit, unless it is in use",
     .acts_on_existing = true,
     .excludes = "status watch set-limit release freeze unfreeze forget"},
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
                "  conclave semaphore upgrades --limit 10% --fleet 60 --zone-limit 1 \\\n"
                "    --zone rack-7 --id $(hostname) --durable --pinned --deadline 1h \\\n"
                "    --until './healthy.sh' -- ./upgrade.sh\n"
                "  conclave semaphore upgrades --status --watch\n"
                "  conclave semaphore upgrades --set-limit 3\n"
                "  conclave semaphore upgrades --freeze --reason 'new kernel hangs'",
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

std::span<const Verb> semaphore_verbs() {
  return kSemaphoreVerbs;
}

}  // namespace conclave::cli
