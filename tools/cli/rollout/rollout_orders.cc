#include <algorithm>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/cli/rollout/plan_flags.h"
#include "conclave/cli/rollout/rollout_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_permissions.h"
#include "conclave/rollout/orders/orders.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/status/kept_services.h"
#include "conclave/rollout/summary.h"
#include "conclave/store/reads.h"

namespace conclave::cli {
namespace {

using OrderKind = RolloutOrder::Kind;

constexpr TextFlag kOrderReasonFlag{"reason", ValueKind::word};
constexpr BooleanFlag kOrderForceFlag{"force"};

struct OrderFlags {
  RolloutOrder order{};
  rollout::PlanChange settings{};  // for start and set
  bool json = false;
  HostsFile listed{};
};

Result<OrderFlags> order_flags(const Arguments& arguments, OrderKind kind) {
  if (auto printing = print_options(arguments); !printing) return printing.error();
  OrderFlags flags{.order = {.kind = kind}, .json = arguments.get(kWriteOutFlag) == "json"};
  RolloutOrder& order = flags.order;
  if (arguments.operands.size() > 1) order.host = arguments.operands[1];
  if (arguments.takes(kOrderReasonFlag)) order.reason = arguments.get(kOrderReasonFlag);
  if (arguments.takes(kOrderForceFlag)) order.force = arguments.get(kOrderForceFlag);
  if (!rollout::has_plan(order)) return flags;
  Result<rollout::PlanChange> settings = plan_flags(arguments, flags.listed);
  if (!settings) return settings.error();
  flags.settings = *std::move(settings);
  if (order.kind == OrderKind::start) {
    if (arguments.get(kResetFlag)) flags.settings.reset();
  } else if (flags.settings.empty()) {
    return usage_error("nothing to set; see conclave rollout set --help");
  }
  return flags;
}

void warn_operator(const std::string& text) {
  if (!text.empty()) say("warning: " + printable(text));
}

// Refuses a canary that cannot run, because all other hosts would wait for it for ever.
Result<void> check_canaries_can_run(const RolloutState& before, const RolloutPlan& plan,
                                    bool are_named) {
  const bool is_new = before.plan.version != plan.version;
  if (!is_new && before.plan.hosts == plan.hosts) return {};
  const auto ids = plan.hosts | std::views::transform(&RolloutPlan::Host::id);
  for (const std::string& canary : plan.canaries) {
    const auto found = std::ranges::find(before.hosts, canary, &RolloutHost::id);
    const RolloutHost host = found == before.hosts.end() ? RolloutHost() : *found;
    const bool has_passed =
        host.state == RolloutHost::State::done || host.state == RolloutHost::State::skipped;
    if (has_passed && !is_new) continue;
    std::string why;
    if (!ids.empty() && !std::ranges::contains(ids, canary))
      why = " is not in the list of hosts" + rollout::nearest_name(canary, {std::from_range, ids});
    if (has_passed && !are_named && host.note.starts_with(rollout::kRetiredReason))
      why = " is retired";
    if (why.empty()) continue;
    return usage_error("the canary " + printable(canary + why) +
                       (is_new ? "; name another with --canary, or give --canary none"
                               : "; list the canary, or skip it first"));
  }
  return {};
}

// Refuses a new --keep-up for an unknown service, because a mistyped name would protect nothing. A
// minimum that is too high is harmless: the hosts wait, and the status says why.
Result<void> check_minimums(Store& store, const RolloutPlan& before, const RolloutPlan& named) {
  const auto services = rollout::read_kept_services(store, named.keep_up);
  if (!services) return services.error();
  for (const auto& [term, keys] : services->readable) {
    if (!read_at(keys, 0).kvs.empty() ||
        std::ranges::contains(before.keep_up, term.service, &RolloutPlan::KeepUp::service))
      continue;
    return usage_error(printable(formatted(
        "--keep-up {}={} names a service without instances; check the name, or register them first",
        term.service, term.instances)));
  }
  return {};
}

// Refuses a safety flag that cannot work with the given value.
Result<void> check_safeguards(Store& store, const RolloutState& before, const RolloutPlan& plan,
                              const OrderFlags& flags) {
  const RolloutPlan named = flags.settings.named();
  if (plan.zone_limit && !flags.listed.doubt_about_zones.empty())
    return usage_error(flags.listed.doubt_about_zones);
  if (plan.version == before.plan.version && plan.recheck && !before.plan.recheck &&
      before.done > 0) {
    return usage_error(
        "--recheck cannot cover the hosts that are done already; give it with the next version");
  }
  const Result<void> good = check_canaries_can_run(before, plan, !named.canaries.empty());
  return good ? check_minimums(store, before.plan, named) : good;
}

Result<void> give_order(Store& store, const Rollout& rollout, const OrderFlags& flags) {
  const RolloutOrder& order = flags.order;
  if (!rollout::has_plan(order)) return rollout.order(order);
  const auto after = flags.settings.commit(rollout, order.kind, [&](auto& before, auto& plan) {
    return check_safeguards(store, before, plan, flags);
  });
  if (!after) return after.error();
  warn_operator(flags.listed.warning);
  warn_operator(flags.listed.doubt_about_zones);
  const RolloutPlan named = flags.settings.named();
  if (named.windows.empty() && named.blackouts.empty()) return {};
  std::ranges::for_each(rollout::Windows::warnings(after->windows, after->blackouts),
                        warn_operator);
  return {};
}

int run_order(const Arguments& arguments, OrderKind kind) {
  const Result<OrderFlags> flags = order_flags(arguments, kind);
  if (!flags) return fail(flags.error());
  const RolloutOrder& order = flags->order;
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Rollout rollout(*client, arguments.operands.front());
  if (const Result<void> done = give_order(*client, rollout, *flags); !done) {
    return fail(with_needed_permissions(arguments, done.error()));
  }
  if (order.kind == OrderKind::erase) return 0;
  // Show what still blocks the rollout. If this read fails, the command has still succeeded.
  Result<RolloutState> state = rollout.status();
  if (!state) return 0;
  if (flags->json) return print(rollout_json(*state).line());
  std::string id = order.host;
  if (!id.empty()) id = rollout::find_host_of(*client, state->name, id).value_or(id);
  std::erase_if(state->hosts, [&id](const RolloutHost& host) { return host.id != id; });
  state->successes.clear();
  return print(rollout_text(*state));
}

// A retired host counts towards --fleet, but --fleet may exclude a host that only earlier versions
// knew. If the rollout is unreadable, returns true, so that the command reports the error.
bool should_retire(Store& store, const std::string& name, const std::string& text) {
  const Result<std::string> found = rollout::find_host_of(store, name, text);
  if (!found) return found.error().code != Errc::not_found;
  const std::string& id = *found;
  const Result<RolloutState> state = Rollout(store, name).status();
  if (!state) return true;
  const RolloutPlan& plan = state->plan;
  const auto has_asked = [&id](const RolloutHost& host) {
    return host.id == id && !host.never_asked;
  };
  if (std::ranges::any_of(state->hosts, has_asked) || std::ranges::contains(plan.canaries, id))
    return true;
  if (plan.is_standing() || !plan.hosts.empty() || state->done >= plan.fleet) return true;
  const std::string command = advised_command("rollout retire", {name, id});
  warn_operator("if the --fleet of " + name + " still counts " + id + ", run " + command);
  return false;
}

int run_retire(Arguments arguments) {
  if (arguments.operands.size() > 1) return run_order(arguments, OrderKind::retire);
  const std::string id = arguments.operands.front();
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const std::vector<std::string> listing{"rollout", "status", "--namespace",
                                         arguments.get(kNamespaceFlag)};
  const Result<std::vector<std::string>> names = Rollout::names(*client);
  if (!names) return fail(with_needed_permissions(listing, names.error()));
  if (std::ranges::contains(*names, id)) return fail(usage_error("HOST must follow " + id));
  int status = -1;
  for (const std::string& name : *names) {
    if (!should_retire(*client, name, id)) continue;
    arguments.operands = {name, id};
    status = std::max(status, run_order(arguments, OrderKind::retire));
  }
  return status >= 0 ? status : fail(Error{Errc::not_found, "no plan knows the host " + id});
}

constexpr Flag kRolloutReasonFlags[] = {
    {kOrderReasonFlag, {.help = "your reason, which conclave rollout status shows"}},
};

constexpr Flag kRolloutHostFlags[] = {
    kRolloutReasonFlags[0],
    {kOrderForceFlag, {.help = "accept HOST as the id of a host that the rollout does not know"}},
};

constexpr Flag kRolloutDeleteFlags[] = {
    {kOrderForceFlag,
     {.help = "delete the rollout even if it is damaged or hosts hold permits; the upgrades that "
              "are running on those hosts are terminated"}},
};

constexpr std::string_view kRolloutStartDetails =
    "Stores a plan, and prints its settings. The plan decides when conclave rollout run may "
    "upgrade each host. A plan without --version is called standing: it never ends, and "
    "admits a host each time that the host asks.\n"
    "\n"
    "A new --version starts with no host done and no failure counted. Permits, holds, "
    "windows, blackouts and a pause carry over from the previous version.\n"
    "\n"
    "The new plan also inherits --canary, --waves, --soak, --recheck, --zone-limit, --deadline, "
    "--on-overdue, --keep-up, --hosts and --fleet. Give a flag to change its value, the value "
    "none to drop it (0 for a time, --recheck=false), or --reset to inherit none of them. A new "
    "--fleet replaces the list of --hosts, and a new --deadline resets --on-overdue. --limit, "
    "--failure-budget and --ignore-groups return to their defaults.\n"
    "\n"
    "It is safe to repeat the same start command. If the rollout was aborted, the repeated "
    "command lets it continue. To switch from a plan with a version to a standing plan, run "
    "conclave rollout abort first.\n"
    "\n"
    "A wave starts when the previous wave has finished and --soak has passed. Any failure in "
    "the first wave stops the rollout. With --recheck, each host of a wave must pass its "
    "--until check again after the soak. Otherwise that host has failed.\n"
    "\n"
    "With --keep-up, a host is admitted only if "
    "enough instances are up on other hosts that hold no permit of any plan. The rule does not "
    "apply to a host whose own instances of SERVICE are all down, so an upgrade can repair that "
    "host.\n"
    "\n"
    "The file of --hosts has one host on each line, with an optional zone after it. It may "
    "also be an Ansible inventory without groups, or a CSV file whose header has the columns host "
    "and zone. If you give zones, and the "
    "file has an IP address or only one host, it must begin with the header host,zone. A # begins "
    "a comment or a title. A zone in the file replaces the host's own --zone.\n"
    "\n"
    "In --window, DAYS are the days on which the window opens, such as Mon-Thu, Sat,Sun, "
    "second Tue, last Fri or daily. ZONE is a time zone such as Europe/Berlin, or local for "
    "each host's own time zone. The default is UTC.";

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
    "backup may be older than a failure. Check that the version is good before you resume.";

constexpr std::string_view kRolloutSkipDetails =
    "If the host holds a permit, its COMMAND gets SIGTERM, and SIGKILL after 30 minutes or after "
    "its --kill-after. The permit is free when COMMAND has ended, or after 5 s if the host does "
    "not answer. If the host is already done, the next wave no longer waits for its recheck.";

template <OrderKind kKind>
constexpr Verb order_row(std::string_view name, std::string_view operands, std::string_view summary,
                         std::string_view example, std::span<const Flag> flags = {},
                         std::string_view details = {}) {
  // Only `start` creates a rollout, so only `start` must refuse look-alike names.
  const ValueKind name_kind =
      kKind == OrderKind::start ? ValueKind::exclusive_name : ValueKind::key_part;
  return {.name = name,
          .operands = operands,
          .operand_kinds = {name_kind, ValueKind::key_part},
          .summary = summary,
          .details = details,
          .example = example,
          .flags = flags,
          .recipe = &kRolloutRecipe,
          .run = [](const Arguments& arguments) {
            return kKind == OrderKind::retire ? run_retire(arguments) : run_order(arguments, kKind);
          }};
}

constexpr Verb kRolloutStartVerb = order_row<OrderKind::start>(
    "rollout start", "NAME", "plan an upgrade of a fleet, or its reboots",
    "  conclave rollout start upgrades --version 2026-12 --fleet 40 --deadline 1h\n"
    "  conclave rollout start upgrades --version 2026-12 --fleet 40 \\\n"
    "    --limit 10% --waves 1,25%,100% --soak 30m --deadline 1h \\\n"
    "    --window 'Mon-Thu 02:00-05:00 Europe/Berlin'",
    kRolloutStartFlags, kRolloutStartDetails);

constexpr Verb kRolloutOrderVerbs[] = {
    order_row<OrderKind::set>("rollout set", "NAME", "change the settings of a running rollout",
                              "  conclave rollout set upgrades --limit 6 --window none",
                              kRolloutSetFlags, kRolloutSetDetails),
    order_row<OrderKind::pause>(
        "rollout pause", "NAME", "let no further host start until you resume",
        "  conclave rollout pause upgrades --reason 'sales week'", kRolloutReasonFlags),
    order_row<OrderKind::resume>("rollout resume", "NAME", "continue a paused rollout",
                                 "  conclave rollout resume upgrades", {}, kRolloutResumeDetails),
    order_row<OrderKind::forgive>("rollout forgive", "NAME",
                                  "continue a rollout that failures have stopped",
                                  "  conclave rollout forgive upgrades"),
    order_row<OrderKind::hold>("rollout hold", "NAME HOST",
                               "keep a host out of this and all later versions",
                               "  conclave rollout hold upgrades db-1", kRolloutHostFlags),
    order_row<OrderKind::unhold>("rollout unhold", "NAME HOST", "let a held host upgrade again",
                                 "  conclave rollout unhold upgrades db-1"),
    order_row<OrderKind::skip>("rollout skip", "NAME HOST", "finish this version without a host",
                               "  conclave rollout skip upgrades db-1", kRolloutHostFlags,
                               kRolloutSkipDetails),
    order_row<OrderKind::retry>("rollout retry", "NAME HOST",
                                "let a failed, skipped or done host run again",
                                "  conclave rollout retry upgrades web-3"),
    order_row<OrderKind::release>("rollout release", "NAME HOST",
                                  "take a host's permit away; the host runs again after retry",
                                  "  conclave rollout release upgrades web-3", kRolloutReasonFlags),
    order_row<OrderKind::retire>(
        "rollout retire", "[NAME] HOST", "give up a dead host, with its permit and its drains",
        "  conclave rollout retire web-3", kRolloutHostFlags,
        "Without NAME, this retires the host from every rollout that knows it, and prints each."),
    order_row<OrderKind::abort>("rollout abort", "NAME",
                                "let no further host start, and make waiting hosts exit",
                                "  conclave rollout abort upgrades", kRolloutReasonFlags),
    order_row<OrderKind::erase>("rollout delete", "NAME", "remove a rollout with its results",
                                "  conclave rollout delete upgrades", kRolloutDeleteFlags),
};

}  // namespace

extern constexpr VerbTable kRolloutStartTable{&kRolloutStartVerb, 1};
extern constexpr VerbTable kRolloutOrderTable = kRolloutOrderVerbs;

}  // namespace conclave::cli
