#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/console/acting/overriding.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/registry.h"
#include "conclave/registry/summary.h"
#include "conclave/session/optional_right.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kOverrideStatusFlag{"status", ValueKind::word};
constexpr NumberFlag kOverrideWeightFlag{"weight"};
constexpr TextFlag kOverrideReasonFlag{"reason"};
constexpr BooleanFlag kClearFlag{"clear"};

struct OverrideRequest {
  std::optional<std::string> host{};  // nullopt: one instance, which the next two fields name
  std::string service{};
  std::string id{};
  std::optional<InstanceOverride> decided{};  // nullopt: --clear
  std::optional<std::int64_t> weight{};       // may accompany --clear
};

Result<OverrideRequest> override_request(const Arguments& arguments) {
  const bool has_host = arguments.has(kOverrideHostFlag);
  if (arguments.operands.size() != (has_host ? 0U : 2U)) {
    return usage_error("override takes SERVICE and ID, or else --host");
  }
  const bool has_decision =
      arguments.has(kOverrideStatusFlag) || arguments.has(kOverrideWeightFlag);
  const bool clears = arguments.get(kClearFlag);
  const bool keeps_weight = !has_host && !arguments.has(kOverrideStatusFlag);
  if (clears ? has_decision && !keeps_weight : !has_decision && !has_host) {
    return usage_error("override takes --status or --weight, or else --clear");
  }
  OverrideRequest request;
  if (has_host) {
    request.host = trimmed(arguments.get(kOverrideHostFlag));
  } else {
    request.service = arguments.operands.at(0);
    request.id = arguments.operands.at(1);
  }
  if (arguments.has(kOverrideWeightFlag)) request.weight = arguments.get(kOverrideWeightFlag);
  if (clears) return request;
  InstanceOverride decided{.weight = request.weight, .reason = arguments.get(kOverrideReasonFlag)};
  if (!has_decision) decided.status = InstanceStatus::draining;
  if (arguments.has(kOverrideStatusFlag)) {
    const auto status = parse_status(arguments.get(kOverrideStatusFlag));
    if (!status) return status.error();
    decided.status = *status;
  }
  request.decided = decided;
  return request;
}

int override_host(Client& client, const std::string& host,
                  const std::optional<InstanceOverride>& decided) {
  const Result<console::HostTarget> target = console::find_target(client, host);
  if (!target) return fail(target.error());
  if (!decided) std::ranges::for_each(console::rollout_warnings(client, *target), say);
  const auto names = console::override_host(client, *target, decided);
  if (!names) {
    const int status = fail(names.error());
    if (machine::is_transient(names.error().code)) {
      std::fputs("conclave: some instances may have changed, so run the command again\n", stderr);
    }
    return status;
  }
  std::string lines;
  for (const InstanceName& name : *names) {
    lines.append(printable(name.service)).append(" ").append(printable(name.id)).append("\n");
  }
  const int printed = print(lines);
  if (!decided || registry::gets_requests(Instance{}, decided)) return printed;
  const Result<void> drained = console::check_no_leader(client, *target);
  return drained ? printed : fail(drained.error());
}

int run_override(const Arguments& arguments) {
  const auto request = override_request(arguments);
  if (!request) return fail(request.error());
  const auto& [host, service, id, decided, weight] = *request;
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (host) return override_host(*client, *host, decided);
  if (!decided || decided->status)
    std::ranges::for_each(console::rollout_warnings(*client, {"", {{service, id}}}), say);
  if (!decided) {
    const Result<void> done = console::clear_override(*client, {service, id}, weight);
    return done ? 0 : fail(done.error());
  }
  const Result<bool> done = Registry::decide(*client, service, id, *decided);
  if (!done) return fail(done.error());
  if (*done) return 0;
  say(formatted("{} has no instance {} now; this counts once it has", service, id));
  const session::ScopedOptionalRight optional;  // The user need not be allowed to read the hosts.
  for (const InstanceName& one : console::find_target(*client, id).value_or({}).instances) {
    if (one.service != service || one.id == id) continue;
    say(formatted("the host {0} has the instance {1}; use that id, or --host {0}", id, one.id));
  }
  return 0;
}

constexpr Flag kOverrideFlags[] = {
    {kOverrideHostFlag,
     {.help = "select all instances at this address, or of the host with this name"}},
    {kOverrideStatusFlag, {.help = "starting, up, draining or down"}},
    {kOverrideWeightFlag, {.help = "the instance's share of the requests, from 0 to 256"}},
    {kOverrideReasonFlag, {.help = "reason that conclave discover shows"}},
    {kClearFlag,
     {.help = "remove the override, or with --weight replace it by only that weight",
      .excludes = "reason"}},
};

constexpr Verb kOverrideVerbs[] = {
    {.name = "override",
     .operands = "[SERVICE] [ID]",
     .operand_kinds = {ValueKind::key_part, ValueKind::key_part},
     .summary = "take an instance out of service, or change its weight",
     .details =
         "An override replaces the status or weight that the instance reports. It stays until "
         "--clear, even if the instance restarts. Flags that are not given change nothing.\n"
         "\n"
         "--host drains the instances that a machine has now, in all services, and prints them. "
         "That includes stale instances, which only the adapters still list. With --status or "
         "--weight, it sets those values instead. It does not affect a leader that conclave elect "
         "--register has listed; hand the leadership over instead. --host with --clear gives each "
         "instance its previous override back, even while the machine is off. If there is nothing "
         "of --host to undo, it ends the drains of rollouts. The exit status is 1 if --host finds "
         "nothing, or if a drained machine still has such a leader.",
     .example = "  conclave override web web-3 --status down --reason hangs\n"
                "  conclave override web web-3 --clear\n"
                "  conclave override --host 10.0.0.7 --reason reboot",
     .flags = kOverrideFlags,
     .recipe = &kServiceRecipe,
     .run = run_override},
};

}  // namespace

extern constexpr VerbTable kOverrideTable = kOverrideVerbs;

}  // namespace conclave::cli
