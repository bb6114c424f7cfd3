#include "conclave/console/reading/left_drains.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::console {
namespace {

// Returns a later rollout that includes the host `id` and may supersede the rollout `name`, or "".
// The result is a guess, because only the host knows which script and check it will run.
std::string successor_of(const KeyCache& keys, const StoreState& state, const std::string& name,
                         const std::string& id) {
  for (const auto& [other, item] : state[Section::rollouts]) {
    const RolloutState& later = item.as<RolloutRecord>().state;
    if (!later.plan.is_standing() && std::ranges::contains(later.hosts, id, &RolloutHost::id) &&
        rollout::has_replaced(keys.entry(rollout::Keys(other).plan), later.started_ms,
                              keys.entry(rollout::Keys(name).plan), /*is_same_work=*/true)) {
      return other;
    }
  }
  return "";
}

// Says how an operator can make the rollout end its drain. `later` is its successor_of().
std::string how_the_rollout_ends(const KeyCache& keys, const rollout::Drain& drain,
                                 const rollout::StoredPlan& plan, const std::string& later) {
  if (!later.empty()) {
    if (plan.aborted) return "let the host pass --until in the later rollout " + later;
    return "let the host succeed there, or with the same script or check in a later rollout";
  }
  if (plan.aborted) return "start that rollout again";
  const std::string& result =
      keys.entry(rollout::Keys::of(rollout::Keys(drain.rollout).records, drain.id)).value;
  const bool is_due = keys.entry(drain.permit_key()).value.empty() &&
                      (result.empty() || rollout::Record::decode(result, plan.round).state ==
                                             RolloutHost::State::due);
  if (is_due) return "let the host run again";
  return std::string(plan.terms.is_standing() ? "" : "start a better version, or ") +
         "repair the host and use " + advised_command("rollout retry", {drain.rollout, drain.id});
}

// Returns advice on ending a drain. Clearing the override would send requests to the failed
// version. So do not advise that if the version has stopped the rollout, or is rolled out in waves.
std::string how_to_end(const KeyCache& keys, const StoreState& state, const rollout::Drain& drain) {
  const std::string clear =
      "use " + advised_command("override", {}, {{"--host", drain.host}, {"--clear"}});
  const auto plan = rollout::StoredPlan::decode(keys.entry(drain.plan_key()).value);
  if (!plan) return "that rollout is deleted, so " + clear;
  const std::string later = successor_of(keys, state, drain.rollout, drain.id);
  std::string cure = how_the_rollout_ends(keys, drain, *plan, later);
  const auto* const record = state.find<RolloutRecord>(Section::rollouts, drain.rollout);
  const bool is_stopped =
      record != nullptr && record->state.outcome == RolloutState::Outcome::stopped;
  if ((is_stopped && !plan->terms.is_standing()) || !plan->terms.wave_sizes().empty()) return cure;
  return formatted("{}, or {} once you have repaired the host by hand", cure, clear);
}

// Collects the drains of one service or election whose rollout permits are gone or not visible.
class UnattendedDrains {
 public:
  UnattendedDrains(const KeyCache& keys, const StoreState& state) : keys_(keys), state_(state) {}

  // Adds the drains that are stored in `kv`. `subject` names the drained item in messages.
  void add(const std::string& subject, const KeyValue& kv) {
    for (const rollout::Drain& drain : rollout::drains_in(kv)) {
      const std::string permit = drain.permit_key();
      if (drain.is_attended(keys_.entry(permit))) continue;
      Group& group = keys_.visibility.shows(permit) ? left_ : unknown_;
      if (group.subjects.empty()) group.drain = drain;
      group.subjects.push_back(subject);
      group.extent[subject + " in the rollout " + drain.rollout] = 1;
      return;
    }
  }

  // `left_text` begins the text of the problem.
  void report(Section section, const std::string& name, const std::string& left_text,
              std::vector<Finding>& found) const {
    if (!left_.subjects.empty()) {
      const std::string text =
          formatted("{}{} left drained by the rollout {}; {}", left_text,
                    summary::first_and_more(left_.subjects.front(), std::ssize(left_.subjects),
                                            "was", "were"),
                    left_.drain.rollout, how_to_end(keys_, state_, left_.drain));
      found.push_back(
          {{true, "left_drained", text, 0, left_.subjects, left_.extent}, section, name});
    }
    if (!unknown_.subjects.empty()) {
      const std::string text = formatted(
          "has {} drained by a rollout; whether that is still at work is unknown, because {}",
          unknown_.subjects.front(),
          keys_.visibility.why_hidden(rollout::Keys(unknown_.drain.rollout).root));
      found.push_back({{false, Finding::kUnknown, text}, section, name});
    }
  }

 private:
  struct Group {
    std::vector<std::string> subjects{};
    summary::Extent extent{};
    rollout::Drain drain{};  // the drain of the first subject
  };

  const KeyCache& keys_;
  const StoreState& state_;
  Group left_{};
  Group unknown_{};
};

// Whether the host has fewer instances of the service than when it was drained. Instances that have
// returned under new ids count too.
bool lacks_instances(const KeyCache& keys, const std::string& service,
                     const rollout::Drain& drain) {
  const auto is_of_run = [&](const rollout::Drain& other) { return other.is_same_run(drain); };
  const auto is_awaited = [&](const rollout::Drain& other) {
    return other.is_same_run(drain) && !other.is_late;
  };
  std::int64_t lack = 0;
  for (const KeyValue& kv : keys.below(registry::service_prefix(service))) {
    const auto name = registry::parse_key(kv.key);
    if (!name) continue;
    if (name->kind == registry::EntryName::Kind::override_) {
      lack += std::ranges::count_if(rollout::drains_in(kv), is_awaited);
      continue;
    }
    // An instance behind NAT or under an alias can be matched to the host only through its drain.
    const KeyValue& decided = keys.entry(registry::override_key(service, name->id));
    if (registry::is_instance_on(*name, kv, drain.host) ||
        std::ranges::any_of(rollout::drains_in(decided), is_of_run)) {
      --lack;
    }
  }
  return lack > 0;
}

// Reports drained instances that are no longer registered, at most one per rollout. When the host
// is retried, it waits for these instances. Only the operator knows whether they will return, or
// died before the upgrade.
void find_absent_instances(const KeyCache& keys, std::set<std::string> rollouts,
                           std::vector<Finding>& found) {
  for (const KeyValue& kv : keys.below(roots::kServices)) {
    if (rollouts.empty()) return;
    if (!kv.key.ends_with("/override")) continue;
    const auto name = registry::parse_key(kv.key);
    if (!name || keys.values.contains(registry::instance_key(name->service, name->id))) continue;
    for (const rollout::Drain& drain : rollout::drains_in(kv)) {
      if (!rollouts.contains(drain.rollout) || drain.is_late) continue;
      if (drain.is_attended(keys.entry(drain.permit_key()))) continue;
      if (!lacks_instances(keys, name->service, drain)) continue;
      const std::string text = formatted(
          "has drained an instance on {} that is not registered; if it is gone for good, use {}",
          drain.id, advised_command("override", {name->service, name->id}, {{"--clear"}}));
      found.push_back({{false, "absent_instance", text}, Section::rollouts, drain.rollout});
      rollouts.erase(drain.rollout);
    }
  }
}

}  // namespace

std::vector<Finding> find_left_drains(const KeyCache& keys, const StoreState& state) {
  std::vector<Finding> found;
  for (const auto& [name, item] : state[Section::services]) {
    const ServiceView& service = *item.as<ServiceRecord>().view;
    if (service.available().size() == service.instances().size()) continue;
    UnattendedDrains drains(keys, state);
    for (const InstancePointer& one : service.instances()) {
      if (!one->decided || one->gets_requests()) continue;
      drains.add(one->instance.id, keys.entry(registry::override_key(name, one->instance.id)));
    }
    drains.report(Section::services, name, "lacks an instance: ", found);
  }
  for (const auto& [name, item] : state[Section::elections]) {
    UnattendedDrains drains(keys, state);
    for (const KeyValue& kv : keys.below(election::Keys(name).drains)) {
      drains.add("the candidate on " + registry::host_mark_of(kv).host, kv);
    }
    drains.report(Section::elections, name, "avoids a candidate: ", found);
  }
  std::set<std::string> troubled;
  for (const auto& [name, item] : state[Section::rollouts]) {
    if (std::ranges::any_of(item.findings, &summary::Finding::is_problem)) troubled.insert(name);
    // The summary advises `retry`, but after a later rollout that would install the older version.
    const std::vector<RolloutHost>& hosts = item.as<RolloutRecord>().state.hosts;
    const auto failed = std::ranges::find(hosts, RolloutHost::State::failed, &RolloutHost::state);
    const auto later = failed == hosts.end() ? "" : successor_of(keys, state, name, failed->id);
    if (later.empty()) continue;
    const std::string text = failed->id + " has failed; if the later rollout " + later +
                             " replaces this one, run " + advised_command("rollout delete", {name});
    found.push_back({{true, "failed", text, failed->since_ms}, Section::rollouts, name});
    const auto own = std::ranges::find(item.findings, "failed", &summary::Finding::kind);
    if (own != item.findings.end()) found.back().subjects = own->subjects;
  }
  find_absent_instances(keys, std::move(troubled), found);
  return found;
}

}  // namespace conclave::console
