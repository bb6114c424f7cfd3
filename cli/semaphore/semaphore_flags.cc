#include "conclave/cli/semaphore/semaphore_flags.h"

#include <optional>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/cli/turns/permit_flags.h"
#include "conclave/semaphore/entries.h"

namespace conclave::cli {
namespace {

using SemaphoreAction = SemaphoreFlags::Action;

Error wrong(std::string what) {
  return {Errc::invalid_argument, std::move(what)};
}

Result<runner::LimitFields> limit_fields(const Arguments& arguments) {
  runner::LimitFields fields;
  for (const char* flag : {"limit", "set-limit"}) {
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
  if (options.weight < 1) return wrong("weight must be at least 1");
  // An empty text is an error: it most likely comes from an unset variable in a script, and does
  // not mean "no zone" or "no id".
  Result<void> good;
  if (arguments.has("zone")) good = semaphore::check_part("zone", options.zone);
  if (good && arguments.has("id")) good = semaphore::check_id(options.id);
  if (!good) return good.error();
  if (options.durable && options.id.empty()) return wrong("--durable needs an --id");
  for (const std::string flag : {"resume", "pinned", "take-over"}) {
    if (arguments.is_set(flag) && !options.durable) return wrong("--" + flag + " needs --durable");
  }
  if (!arguments.has("deadline")) return options;
  options.hold_for = arguments.duration("deadline");
  if (!options.durable) return wrong("--deadline is for --durable permits only");
  if (options.hold_for.count() == 0) return wrong("deadline must be longer than 0");
  return options;
}

Result<void> take_run_flags(const Invocation& invocation, runner::SemaphoreRunOptions& options) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.command.empty()) {
    return wrong(options.limit.empty()
                     ? "conclave semaphore needs a COMMAND, or one of --status, --set-limit, "
                       "--release, --freeze, --unfreeze, --forget"
                     : "there is no COMMAND. To change a limit, use --set-limit; --zone-limit, "
                       "--fleet and --failure-budget go with it");
  }
  const auto permit = permit_options(arguments);
  if (!permit) return permit.error();
  options.pinned = arguments.is_set("pinned");
  if (arguments.has("state-dir") && !options.pinned) return wrong("--state-dir needs --pinned");
  if (Result<void> taken = take_permit_flags(invocation, options); !taken) return taken;
  if (const auto printer = printer_of(arguments); !printer) return printer.error();
  options.label = arguments.text("label");
  if (options.label.empty()) options.label = arguments.command.front();
  options.permit = *permit;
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
  return {SemaphoreAction::run, ""};
}

Result<void> take_operator_flags(const Arguments& arguments, const std::string& flag,
                                 SemaphoreFlags& flags) {
  if (!arguments.command.empty()) {
    return wrong("--" + flag + " runs no COMMAND: " + printable(arguments.command.front()));
  }
  if (flags.action == SemaphoreAction::set_limit) {
    if (!arguments.has("limit")) return {};
    return wrong("--set-limit names the new limit; leave --limit out");
  }
  if (!flags.options.limit.empty()) {
    return wrong("--" + flag + " changes no limit: that is for --set-limit");
  }
  if (flags.action == SemaphoreAction::release || flags.action == SemaphoreAction::forget) {
    flags.value = arguments.text(flag);
    return semaphore::check_part("id", flags.value);
  }
  flags.value = arguments.has("reason") ? arguments.text("reason") : "by an operator";
  if (flags.action > SemaphoreAction::watch) return {};
  flags.json = arguments.text("write-out") == "json";
  if (flags.json || arguments.text("write-out") == "simple") return {};
  return wrong("--status goes with --write-out simple or json");
}

}  // namespace

Result<SemaphoreFlags> semaphore_flags(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto [action, flag] = action_of(arguments);
  SemaphoreFlags flags{.action = action};
  if (arguments.operands.empty()) {
    if (action != SemaphoreAction::status || !arguments.command.empty()) {
      return wrong("conclave semaphore needs a NAME; --status without one shows all semaphores");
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
                                 ? take_run_flags(invocation, flags.options)
                                 : take_operator_flags(arguments, flag, flags);
  if (!taken) return taken.error();
  return flags;
}

}  // namespace conclave::cli
