#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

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

struct OrderFlags {
  RolloutOrder order{};
  rollout::PlanChange terms{};  // for start and set
  bool json = false;
};

Result<OrderFlags> order_flags(const Arguments& arguments) {
  if (auto printer = printer_of(arguments); !printer) return printer.error();
  const Verb& verb = *arguments.verb;
  const std::string_view word = verb.name.substr(verb.name.find(' ') + 1);
  OrderFlags flags{.json = arguments.text("write-out") == "json"};
  RolloutOrder& order = flags.order;
  order.kind = static_cast<OrderedKind>(std::ranges::find(kOrderVerbs, word) - kOrderVerbs.begin());
  if (arguments.operands.size() > 1) order.host = arguments.operands[1];
  if (std::ranges::count(verb.flags, "reason", &Flag::name) > 0) {
    order.reason = arguments.text("reason");
  }
  if (order.kind == OrderedKind::erase) order.force = arguments.is_set("force");
  if (order.kind > OrderedKind::set) return flags;
  Result<rollout::PlanChange> terms = plan_flags(arguments);
  if (!terms) return terms.error();
  flags.terms = *std::move(terms);
  if (order.kind == OrderedKind::start) {
    // Reports wrong terms before anything is asked of the store.
    if (const auto plan = flags.terms.plan_after(order.kind, {}); !plan) return plan.error();
  } else if (flags.terms.empty()) {
    return Error{Errc::invalid_argument, "nothing to set; see conclave rollout set --help"};
  }
  return flags;
}

}  // namespace

int run_rollout_order(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const Result<OrderFlags> flags = order_flags(arguments);
  if (!flags) return fail(flags.error());
  const RolloutOrder& order = flags->order;
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Rollout rollout(*client, arguments.operands.front());
  const Result<void> done = order.kind > OrderedKind::set
                                ? rollout.order(order)
                                : flags->terms.commit(rollout, order.kind);
  if (!done) return fail(with_needed_rights(arguments, done.error()));
  if (order.kind == OrderedKind::erase) return 0;
  // Stops are independent, so the operator is shown those that remain. The order stands anyway.
  const Result<RolloutState> state = rollout.status();
  if (!state) return 0;
  if (flags->json) return print(rollout_json(*state).line());
  RolloutState brief = *state;
  std::erase_if(brief.hosts, [&](const RolloutHost& host) { return host.id != order.host; });
  return print(rollout_text(brief));
}

}  // namespace conclave::cli
