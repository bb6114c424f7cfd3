#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/rollout/plan_flags.h"
#include "conclave/cli/rollout/rollout_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/rollout/rollout.h"

namespace conclave::cli {
namespace {

using OrderedKind = RolloutOrder::Kind;

// In the order of RolloutOrder::Kind.
constexpr std::array<std::string_view, 12> kOrderVerbs{"start",   "set",     "pause",  "resume",
                                                       "forgive", "hold",    "unhold", "skip",
                                                       "retry",   "release", "abort",  "delete"};
constexpr int kMostTriesToSet = 20;

// A soak that would never be kept. Without a version, the plan's own check says more.
Result<void> check_soak(const Arguments& arguments, const RolloutPlan& plan) {
  if (!arguments.has("soak") || plan.soak.count() == 0 || plan.is_standing() ||
      !plan.wave_sizes().empty()) {
    return {};
  }
  return Error{Errc::invalid_argument, "--soak lies between waves: it needs --waves or --canary"};
}

Result<RolloutOrder> order_of(const Arguments& arguments) {
  const Verb& verb = *arguments.verb;
  const std::string_view word = verb.name.substr(verb.name.find(' ') + 1);
  RolloutOrder order{
      .kind = static_cast<OrderedKind>(std::ranges::find(kOrderVerbs, word) - kOrderVerbs.begin())};
  if (arguments.operands.size() > 1) {
    Result<std::string> host = as_meant(InputKind::name, arguments.operands[1], "the host");
    if (!host) return host.error();
    order.host = *std::move(host);
  }
  if (std::ranges::count(verb.flags, "reason", &Flag::name) > 0) {
    order.reason = as_meant(InputKind::word, arguments.text("reason"), "").value();
  }
  if (order.kind == OrderedKind::erase) order.force = arguments.is_set("force");
  if (order.kind > OrderedKind::set) return order;
  const auto is_given = [&arguments](const Flag& flag) { return arguments.has(flag.name); };
  if (order.kind == OrderedKind::set && std::ranges::none_of(verb.flags, is_given)) {
    return Error{Errc::invalid_argument, "nothing to set; see conclave rollout set --help"};
  }
  Result<RolloutPlan> plan = with_plan_flags(arguments, {});
  if (!plan) return plan.error();
  if (order.kind == OrderedKind::start) {
    if (const Result<void> good = check_soak(arguments, *plan); !good) return good.error();
  }
  order.plan = *std::move(plan);
  return order;
}

// A `set` changes only the terms that are named. A `start` replaces them all but the windows and
// blackouts: those say when the fleet may be touched, whatever the version, and a line that does
// not name them must not let hosts begin at noon.
Result<RolloutPlan> plan_after(const Arguments& arguments, const RolloutOrder& order,
                               const RolloutPlan& stored) {
  if (order.kind == OrderedKind::set) {
    RolloutPlan plan = with_plan_flags(arguments, stored).value();
    if (const Result<void> good = check_soak(arguments, plan); !good) return good.error();
    return plan;
  }
  RolloutPlan plan = order.plan;
  if (!arguments.has("window")) plan.windows = stored.windows;
  if (!arguments.has("blackout")) plan.blackouts = stored.blackouts;
  return plan;
}

// An order that builds on the stored plan is made anew if another operator changes that meanwhile.
Result<void> give_order(const Arguments& arguments, const Rollout& rollout,
                        const RolloutOrder& order) {
  if (order.kind > OrderedKind::set) return rollout.order(order);
  Result<void> done;
  for (int tries = 0; tries < kMostTriesToSet; ++tries) {
    const Result<RolloutTerms> stored = rollout.terms();
    if (!stored) {
      const bool is_first =
          order.kind == OrderedKind::start && stored.error().code == Errc::not_found;
      return is_first ? rollout.order(order) : stored.error();
    }
    const Result<RolloutPlan> plan = plan_after(arguments, order, stored->plan);
    if (!plan) return plan.error();
    RolloutOrder next = order;
    next.plan = *plan;
    next.if_revision = stored->revision;
    done = rollout.order(next);
    if (done || done.error().code != Errc::mismatch) break;
  }
  return done;
}

}  // namespace

int run_rollout_order(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (auto printer = printer_of(arguments); !printer) return fail(printer.error());
  const Result<RolloutOrder> order = order_of(arguments);
  if (!order) return fail(order.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Rollout rollout(*client, arguments.operands.front());
  const Result<void> done = give_order(arguments, rollout, *order);
  if (!done) return fail(with_needed_rights(arguments, done.error()));
  if (order->kind == OrderedKind::erase) return 0;
  // Stops are independent, so the operator is shown those that remain. The order stands anyway.
  const Result<RolloutState> state = rollout.status();
  if (!state) return 0;
  if (arguments.text("write-out") == "json") return print(rollout_json(*state).line());
  RolloutState brief = *state;
  std::erase_if(brief.hosts, [&](const RolloutHost& host) { return host.id != order->host; });
  return print(rollout_text(brief));
}

}  // namespace conclave::cli
