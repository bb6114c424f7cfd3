#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/spelling.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/rollout/plan_flags.h"
#include "conclave/cli/rollout/rollout_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/windows.h"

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
  std::vector<std::string> warnings{};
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
  Result<rollout::PlanChange> terms = plan_flags(arguments, flags.warnings);
  if (!terms) return terms.error();
  flags.terms = *std::move(terms);
  if (order.kind == OrderedKind::start) {
    if (arguments.is_set("reset")) flags.terms.reset();
  } else if (flags.terms.empty()) {
    return Error{Errc::invalid_argument, "nothing to set; see conclave rollout set --help"};
  }
  return flags;
}

void warn_operator(const std::string& text) {
  say("warning: " + printable(text));
}

void warn_unless_listed(const RolloutPlan& plan, const std::string& id) {
  if (plan.hosts.empty() || std::ranges::count(plan.hosts, id, &RolloutPlan::Host::id) > 0) return;
  // A name with its domain is nearer to the one without than any other.
  const auto distance = [&id](const RolloutPlan::Host& host) {
    const bool is_same = host.id.starts_with(id + ".") || id.starts_with(host.id + ".");
    return is_same ? std::size_t{0} : edit_distance(id, host.id);
  };
  std::vector<std::size_t> distances(plan.hosts.size());
  std::ranges::transform(plan.hosts, distances.begin(), distance);
  const auto nearest =
      plan.hosts.begin() + (std::ranges::min_element(distances) - distances.begin());
  warn_operator(id + " is not in the list of hosts; the nearest name is " + nearest->id);
}

void warn_of_change(const rollout::PlanChange::Committed& change, const RolloutPlan& named) {
  const auto& [before, after, inherited] = change;
  if (before.version != after.version) {
    if (inherited) {
      say(printable("failures had stopped " + before.version + ", so " + after.version +
                    " inherits its safeguards; a start with --reset inherits none"));
    }
    for (const std::string& flag : rollout::lost_safeguards(before, after)) {
      warn_operator("the former plan had " + flag + ", and this one does not");
    }
  }
  if (before.version == after.version && !before.recheck && after.recheck) {
    warn_operator("hosts that are done already will not be rechecked");
  }
  if (!named.canaries.empty() || !named.hosts.empty()) {
    for (const std::string& canary : after.canaries) warn_unless_listed(after, canary);
  }
  if (named.windows.empty() && named.blackouts.empty()) return;
  std::ranges::for_each(rollout::Windows::warnings(after.windows, after.blackouts), warn_operator);
}

void warn_of_few_instances(const RolloutState& state) {
  for (std::size_t i = 0; i < state.instances_up.size(); ++i) {
    const auto& [service, instances] = state.plan.keep_up.at(i);
    const std::int64_t up = state.instances_up[i];
    if (instances < up) continue;
    warn_operator("--keep-up " + service + "=" + std::to_string(instances) +
                  " leaves no instance to spare (" + std::to_string(up) + " up)" +
                  (up == 0 ? "; check the name of the service"
                           : ", so the hosts that serve " + service + " must wait"));
  }
}

// An admission counts only the permits of its own rollout. Rollouts that this user may not read
// are passed over.
void warn_of_shared_services(Store& store, const RolloutState& state) {
  if (state.plan.keep_up.empty()) return;
  const Result<std::vector<std::string>> names = Rollout::names(store);
  if (!names) return;
  for (const std::string& name : *names) {
    if (name == state.name) continue;
    const Result<RolloutState> other = Rollout(store, name).status();
    if (!other || other->outcome == RolloutState::Outcome::succeeded ||
        other->outcome == RolloutState::Outcome::aborted) {
      continue;
    }
    for (const RolloutPlan::KeepUp& term : state.plan.keep_up) {
      if (std::ranges::count(other->plan.keep_up, term.service, &RolloutPlan::KeepUp::service) == 0)
        continue;
      warn_operator("the rollout " + name + " also keeps " + term.service +
                    " up; both can admit a host at the same moment and leave too few instances, "
                    "so pause one until the other has ended");
    }
  }
}

Result<void> give_order(const Rollout& rollout, const OrderFlags& flags) {
  if (flags.order.kind > OrderedKind::set) return rollout.order(flags.order);
  const auto change = flags.terms.commit(rollout, flags.order.kind);
  if (!change) return change.error();
  std::ranges::for_each(flags.warnings, warn_operator);
  warn_of_change(*change, flags.terms.named());
  return {};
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
  if (const Result<void> done = give_order(rollout, *flags); !done) {
    return fail(with_needed_rights(arguments, done.error()));
  }
  if (order.kind == OrderedKind::erase) return 0;
  // Stops are independent, so the operator is shown those that remain. The order stands anyway.
  const Result<RolloutState> state = rollout.status();
  if (!state) return 0;
  if (order.kind <= OrderedKind::set) {
    warn_of_few_instances(*state);
    warn_of_shared_services(*client, *state);
  }
  if (order.kind == OrderedKind::hold || order.kind == OrderedKind::skip)
    warn_unless_listed(state->plan, order.host);
  if (flags->json) return print(rollout_json(*state).line());
  RolloutState brief = *state;
  std::erase_if(brief.hosts, [&](const RolloutHost& host) { return host.id != order.host; });
  return print(rollout_text(brief));
}

}  // namespace conclave::cli
