#include "conclave/rollout/rules/other_plans.h"

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/host_match.h"

namespace conclave::rollout {
namespace {

// etcd takes 128 compares in a transaction by default.
constexpr std::size_t kGuardedRolloutsMax = 96;
constexpr std::int64_t kLongCheckMs = 600'000;

// A health check may fail for a while after a boot. But if an operator has sent the waiting plan a
// command since the check began, assume that the command is meant to repair the host.
bool needs_repair(const OtherRun& run, const Snapshot& snapshot, std::int64_t now_ms) {
  if (run.permit.is_counted() || run.permit.is_late(now_ms)) return true;
  if (run.phase.kind != kCheckingActivity && run.phase.kind != kReturningActivity) return false;
  return snapshot.plan_revision > run.phase_revision || now_ms - run.phase.since_ms >= kLongCheckMs;
}

bool must_wait_for(const OtherRun& run, const Snapshot& snapshot, bool reboots,
                   std::int64_t now_ms) {
  const Holder& permit = run.permit;
  if (!reboots && !permit.may_reboot()) return false;
  // A routine reboot cannot repair an upgrade, so it waits, unless the upgrade needs a reboot.
  if (reboots && permit.is_upgrade() && snapshot.plan.value().terms.is_standing()) {
    return permit.reboot_mode == kRebootsIfNeeded || run.phase.kind != kRebootingActivity;
  }
  // The command of an overdue upgrade may still be installing.
  if (permit.is_upgrade() && run.phase.kind == kWorkingActivity && permit.failure.empty())
    return true;
  return !needs_repair(run, snapshot, now_ms);
}

// Rebooting a half-upgraded host could leave it unbootable. Returns why the host must not reboot,
// or "". The exception is an upgrade ordered after the failure, which may be the repair.
std::string damage_of(const Snapshot& snapshot, const GroupSurvey& survey) {
  if (!survey.reboots()) return "";
  const bool is_standing = snapshot.plan.value().terms.is_standing();
  // Under release 0.11, a failed upgrade can be detected only by the drains that it left.
  for (const Drain& drain : survey.left_drains()) {
    if (is_standing && std::ranges::contains(survey.other_plans, drain.rollout) &&
        !std::ranges::contains(survey.aborted_plans, drain.rollout))
      return "it is left drained by the rollout " + drain.rollout;
  }
  for (const Holder& failed : survey.failed_upgrades) {
    // Any command raises the plan's revision, so also compare timestamps to see if it is newer.
    const bool is_later = snapshot.round() > std::max(failed.round, failed.since_ms);
    const bool may_repair = !is_standing && snapshot.plan_revision > failed.mod_revision &&
                            (is_later || snapshot.record.begun);
    if (!may_repair && !std::ranges::contains(survey.aborted_plans, failed.rollout))
      return "its upgrade has failed in the rollout " + failed.rollout;
  }
  return "";
}

}  // namespace

void add_other_plan(const Keys& keys, const std::vector<KeyValue>& kvs,
                    const RolloutRequest& request, GroupSurvey& survey) {
  if (kvs.empty()) return;
  Compare no_admission = modified_at(keys.tally, 0);
  Compare no_own_admission = modified_at(Keys::of(keys.holders, request.id), 0);
  bool is_standing = false;
  std::set<std::string> timers, at_work;
  for (const KeyValue& kv : kvs) {
    if (kv.key.starts_with(keys.timers)) timers.insert(kv.key);
  }
  for (const KeyValue& kv : kvs) {
    if (kv.key == no_admission.key) no_admission.number = kv.mod_revision;
    if (kv.key == no_own_admission.key) no_own_admission.number = kv.mod_revision;
    if (kv.key == keys.plan) {
      survey.other_plans.push_back(keys.name);
      const StoredPlan plan = StoredPlan::decode(kv.value).value_or(StoredPlan{});
      is_standing = plan.terms.is_standing();
      if (plan.aborted) survey.aborted_plans.push_back(keys.name);
    } else if (kv.key.starts_with(keys.holders)) {
      Holder& permit = survey.other_permits.emplace_back(
          Holder::decode(Keys::id_in(keys.holders, kv.key), kv.value, kv.mod_revision));
      permit.rollout = keys.name;
      permit.timer_running = timers.contains(permit.timer);
      if (permit.failure.empty()) at_work.insert(permit.id);
    } else if (kv.key.starts_with(keys.unrepaired)) {
      Holder failed =
          Holder::decode(Keys::id_in(keys.unrepaired, kv.key), kv.value, kv.mod_revision);
      failed.rollout = keys.name;
      // Ignore the failure while a retry runs, because the retry may need another plan's reboot.
      if (!at_work.contains(failed.id) && is_for_same_host(failed, request))
        survey.failed_upgrades.push_back(std::move(failed));
    }
  }
  if (survey.guards.size() >= kGuardedRolloutsMax) return;
  survey.guards.push_back(no_admission);
  // A standing plan may know this host under another id, so compare all of its admissions.
  survey.host_guards.push_back(is_standing ? no_admission : no_own_admission);
}

// A fingerprint alone is not enough, because one machine may run the commands of many hosts.
bool is_for_same_host(const Holder& permit, const RolloutRequest& request) {
  const LocatedHost own = LocatedHost::of(request.drain_host, request.drain_aliases,
                                          request.fingerprint, request.drain_names);
  if (permit.machine.empty()) return permit.id == request.id || is_permit_at(permit, own.hosts);
  const bool has_same_system = is_same_host(permit.machine, request.machine) ||
                               (!own.fingerprint.empty() &&
                                permit.fingerprint.starts_with(installation_in(own.fingerprint)));
  if (permit.id == request.id && has_same_system) return true;
  const bool has_same_directory = permit.machine == request.machine;
  if (permit.drain_host.empty() || request.drain_host.empty()) {
    // A run with --drain covers all instances on its host.
    return has_same_directory || (permit.drain_host != request.drain_host &&
                                  is_same_network(permit.fingerprint, request.fingerprint));
  }
  return is_of_host(own, registry::canonical_host(permit.drain_host), permit.fingerprint,
                    has_same_directory);
}

std::optional<RolloutRefusal> host_obstacle(const Snapshot& snapshot, const GroupSurvey& survey,
                                            std::int64_t now_ms) {
  for (const OtherRun& run : survey.own_runs) {
    if (!must_wait_for(run, snapshot, survey.reboots(), now_ms)) continue;
    std::string text = "this machine holds a permit of ";
    text += run.permit.rollout.empty() ? "a rollout that this user may not read; to be safe, " +
                                             needed_permission("read", roots::kRollouts)
                                       : "the rollout " + run.permit.rollout;
    if (run.permit.is_counted()) text += "; repair it there first";
    if (!run.permit.may_reboot() && run.phase.kind == kCheckingActivity)
      text += "; if its check needs a reboot, give that run --reboot-if-needed";
    return RolloutRefusal{RolloutReason::group_busy, std::move(text)};
  }
  const std::string damage = damage_of(snapshot, survey);
  if (damage.empty()) return std::nullopt;
  return RolloutRefusal{RolloutReason::group_busy,
                        "this host is not rebooted while " + damage + "; repair it there first"};
}

bool is_rebooting(const GroupSurvey& survey, std::int64_t now_ms) {
  return std::ranges::any_of(survey.own_runs, [now_ms](const OtherRun& run) {
    return run.permit.may_reboot() && !needs_repair(run, Snapshot{}, now_ms);
  });
}

}  // namespace conclave::rollout
