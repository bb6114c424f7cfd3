#include "conclave/console/serving/recipe_metrics.h"

#include <algorithm>

#include "conclave/console/serving/page_text.h"

namespace conclave::console {
namespace {

template <class Items, class Value>
void add_gauges(MetricsText& text, const Items& items, const char* name, const char* help,
                const Value& value_of) {
  text.begin(name, "gauge", help);
  for (const auto& [item_name, item] : items) {
    // Two names that are no UTF-8 must not become the same label.
    const std::string label = page_text(item_name);
    text.add({{"name", label}}, static_cast<double>(value_of(item)));
  }
}

void add_permit_metrics(MetricsText& text, const Situation& now) {
  using Semaphore = const SemaphoreState&;
  add_gauges(text, now.semaphores, "conclave_semaphore_overdue_holders",
             "Holders past their deadline.", [](Semaphore one) { return overdue_holders(one); });
  add_gauges(text, now.semaphores, "conclave_semaphore_frozen", "1 while it gives no permits.",
             [](Semaphore one) { return one.frozen; });
  add_gauges(text, now.semaphores, "conclave_semaphore_waiters", "Contenders in its queue.",
             [](Semaphore one) { return one.queue.size(); });
  using Rollout = const RolloutRecord&;
  add_gauges(text, now.rollouts, "conclave_rollout_overdue_holders", "Hosts past their deadline.",
             [](Rollout one) { return overdue_holders(one.state); });
  add_gauges(text, now.rollouts, "conclave_rollout_stopped", "1 while failures stop it.",
             [](Rollout one) { return one.state.outcome == RolloutState::Outcome::stopped; });
  add_gauges(text, now.rollouts, "conclave_rollout_paused", "1 while an operator pauses it.",
             [](Rollout one) { return one.state.paused; });
  add_gauges(text, now.rollouts, "conclave_rollout_failed_hosts", "Hosts that wait for a retry.",
             [](Rollout one) { return one.state.failed; });
  add_gauges(text, now.rollouts, "conclave_rollout_done_hosts", "Hosts that have the version.",
             [](Rollout one) { return one.state.done; });
}

}  // namespace

void add_recipe_metrics(MetricsText& text, const Knowledge& known) {
  const Situation& now = known.keeper.situation();
  text.gauge("conclave_console_reaches_store", "0 while the other metrics are old or missing.",
             known.is_loaded && !known.trouble ? 1 : 0);
  text.gauge(
      "conclave_problems", "Problems that `conclave status` would list.",
      static_cast<double>(std::ranges::count(known.keeper.findings(), true, &Finding::is_problem)));
  add_permit_metrics(text, now);
  add_gauges(text, now.elections, "conclave_election_has_leader", "1 while a leader acts.",
             [](const ElectionRecord& one) { return one.has_leader(); });
  add_gauges(text, now.services, "conclave_service_available_instances",
             "Instances that get requests.",
             [](const ServiceRecord& one) { return one.view->available().size(); });
  add_gauges(text, now.jobs, "conclave_job_last_success_timestamp_seconds",
             "When the last successful run ended; 0: none is known.",
             [](const JobRecord& one) { return one.last_success_ms / 1'000; });
}

}  // namespace conclave::console
