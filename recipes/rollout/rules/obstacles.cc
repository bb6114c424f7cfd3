#include "conclave/rollout/rules/obstacles.h"

#include <algorithm>
#include <utility>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/format.h"

namespace conclave::rollout {
namespace {

using Reason = RolloutReason;

std::string with_reason(const std::string& text, const std::string& reason) {
  return reason.empty() ? text : text + ": " + reason;
}

RolloutRefusal failed_host(const std::string& id, const std::string& why) {
  return {Reason::failed, id + " has failed (" + why + "), and waits for an operator's retry"};
}

bool is_wave_full(const std::vector<std::int64_t>& sizes, const Tally& tally) {
  if (sizes.empty()) return false;
  // In the first wave, a host that fails frees its slot for another host.
  return tally.past_first ? tally.begun >= sizes[present_wave(sizes, tally)]
                          : tally.first >= sizes[0];
}

bool is_wave_at_work(const Snapshot& snapshot) {
  return std::ranges::contains(snapshot.holders, snapshot.round(), &Holder::round);
}

bool is_soaking(const Snapshot& snapshot, const RolloutPlan& plan, std::int64_t now_ms) {
  const std::int64_t soak_ms = soak_of(plan).count();
  if (soak_ms == 0) return false;
  if (snapshot.soak_timer_ms == soak_ms) return snapshot.soak_timer_running;
  // Release 0.2.0 started no timers, so a soak that it began is measured by the wall clock.
  return now_ms < snapshot.ended_ms + plan.soak.count();
}

RolloutRefusal recheck_obstacle(const Snapshot& snapshot, const std::string& wave) {
  std::string text = wave + " waits for the recheck of:";
  std::int64_t named = 0;
  for (const std::string& id : snapshot.rechecks) {
    if (named++ == kRechecksNamed) return {Reason::rechecking, text + " and others"};
    text.append(" ").append(id);
  }
  return {Reason::rechecking, std::move(text)};
}

// Whether the stored result was written by a different machine that used the same host id.
bool is_new_host(const Record& record, const std::string& machine) {
  return !machine.empty() && !record.machine.empty() && !is_same_host(record.machine, machine);
}

std::optional<RolloutRefusal> wave_obstacle(const Snapshot& snapshot, const RolloutPlan& plan,
                                            const Windows& windows, std::int64_t now_ms) {
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  const Tally& tally = snapshot.tally;
  // A full wave blocks only the hosts that are not yet part of it. A host is part of the first wave
  // only if it has succeeded. A host is part of a later wave once it has started.
  const bool has_place =
      tally.past_first ? snapshot.record.begun : snapshot.record.state == RolloutHost::State::done;
  if (has_place || !is_wave_full(sizes, tally)) return std::nullopt;
  const std::string name = formatted("wave {}", present_wave(sizes, tally) + 1);
  if (is_wave_at_work(snapshot)) {
    return RolloutRefusal{Reason::wave_at_work, name + " is full, and still at work"};
  }
  if (!snapshot.record.begun && tally.begun >= sizes.back()) {
    return RolloutRefusal{
        Reason::waves_over,
        formatted("the last wave ends at {} hosts; more waves have to be set", sizes.back())};
  }
  if (is_soaking(snapshot, plan, now_ms)) {
    const std::int64_t soaked_ms = snapshot.ended_ms + plan.soak.count();
    // The end of the wait was computed from another machine's clock, so it may be in the past
    // although the store's timer still runs. In that case, show no end time.
    if (soaked_ms <= now_ms) return RolloutRefusal{Reason::soaking, name + " still soaks"};
    return RolloutRefusal{Reason::soaking, name + " soaks until " + windows.text(soaked_ms),
                          soaked_ms};
  }
  if (!plan.recheck || snapshot.rechecks.empty()) return std::nullopt;
  return recheck_obstacle(snapshot, name);
}

void add_limits(const Snapshot& snapshot, const RolloutPlan& plan, const std::string& zone,
                std::vector<RolloutRefusal>& found) {
  const std::int64_t limit = plan.limit.of(plan.fleet);
  if (snapshot.permits() >= limit) {
    found.push_back({Reason::full, formatted("the limit of {} at once is reached", limit)});
  }
  if (zone.empty() || !plan.zone_limit) return;
  const std::int64_t cap = plan.zone_limit->of(plan.fleet);
  if (std::ranges::count(snapshot.holders, zone, &Holder::zone) >= cap) {
    found.push_back({Reason::zone_full, formatted("the limit of {} in {} is reached", cap, zone)});
  }
}

}  // namespace

std::optional<RolloutRefusal> final_refusal(const Keys& keys, const Snapshot& snapshot,
                                            const RolloutRequest& request) {
  if (!snapshot.plan) return RolloutRefusal{Reason::no_plan, no_such_rollout(keys).message};
  const std::string& version = snapshot.plan->terms.version;
  const Holder* own = snapshot.own();
  if (request.standing_only && !version.empty() && (own == nullptr || !own->version.empty())) {
    return RolloutRefusal{Reason::not_standing,
                          keys.name + " is not a standing plan: it has the version " + version};
  }
  const Record& record = snapshot.record;
  const auto is_this_host = [&request](const std::string& former) {
    return is_same_host(former, request.machine);
  };
  if (std::ranges::any_of(record.former_hosts, is_this_host)) {
    return RolloutRefusal{Reason::done, snapshot.id + " is done with " + version +
                                            ", but another machine uses its id too"};
  }
  if (own != nullptr) {
    if (own->machine != request.machine) {
      return RolloutRefusal{
          Reason::other_host,
          with_reason("another machine holds the permit of " + snapshot.id, own->machine)};
    }
    if (own->failure.empty()) return std::nullopt;
    return failed_host(snapshot.id, own->failure);
  }
  if (record.state == RolloutHost::State::done && !is_new_host(record, request.machine)) {
    return RolloutRefusal{Reason::done, snapshot.id + " is done with " + version};
  }
  if (record.state == RolloutHost::State::skipped) {
    return RolloutRefusal{Reason::skipped, with_reason(snapshot.id + " is skipped", record.reason)};
  }
  if (snapshot.plan->aborted) {
    return RolloutRefusal{Reason::aborted,
                          with_reason(keys.name + " was aborted", snapshot.plan->abort_reason)};
  }
  if (record.state == RolloutHost::State::failed) return failed_host(snapshot.id, record.reason);
  if (snapshot.plan->has_list && !listed_zone(snapshot.list, snapshot.id)) {
    return RolloutRefusal{Reason::not_listed, snapshot.id + " is not in the list of hosts of " +
                                                  keys.name +
                                                  ": check the host's id, or set another list"};
  }
  if (!snapshot.plan->terms.keep_up.empty() && request.drain_host.empty()) {
    return RolloutRefusal{
        Reason::no_drain_host,
        formatted("{} keeps {} up, so it admits only hosts that drain, and none with --drain=false",
                  keys.name, snapshot.plan->terms.keep_up.front().service)};
  }
  return std::nullopt;
}

std::vector<RolloutRefusal> stops(const Snapshot& snapshot) {
  const StoredPlan& plan = snapshot.plan.value();
  std::vector<RolloutRefusal> found;
  if (!snapshot.failures.stop.empty()) {
    found.push_back({Reason::stopped, "stopped: " + snapshot.failures.stop});
  }
  if (plan.paused || !snapshot.restored.empty()) {
    found.push_back({Reason::paused,
                     with_reason("paused", plan.paused ? plan.pause_reason : snapshot.restored)});
  }
  if (snapshot.hold)
    found.push_back({Reason::held, with_reason(snapshot.id + " is held", *snapshot.hold)});
  return found;
}

std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms,
                                      bool is_needed) {
  const StoredPlan& plan = snapshot.plan.value();
  std::vector<RolloutRefusal> found = stops(snapshot);
  const Windows::Span span = windows.at(now_ms);
  if (!span.open) {
    found.push_back({Reason::window_closed,
                     span.until_ms == 0 ? "no window opens in the next two years"
                                        : "the window opens " + windows.text(span.until_ms),
                     span.until_ms});
  }
  const std::vector<std::string> canaries = canaries_due(snapshot);
  const bool goes_first =
      std::ranges::contains(canaries, snapshot.id) || (is_needed && !canaries.empty());
  if (!canaries.empty() && !goes_first) {
    std::string text = "canaries have to succeed first:";
    for (const std::string& canary : canaries) text.append(" ").append(canary);
    found.push_back({Reason::canaries_first, std::move(text)});
  }
  // A host that goes first, such as a canary, may start even if the first wave is full.
  auto wave = wave_obstacle(snapshot, plan.terms, windows, now_ms);
  if (wave && (!goes_first || snapshot.tally.past_first)) found.push_back(*std::move(wave));
  add_limits(snapshot, plan.terms, zone, found);
  return found;
}

bool needs_all_permits(const Snapshot& snapshot, std::int64_t now_ms, bool waits) {
  if (!snapshot.plan || snapshot.permit_count + snapshot.timer_count == 0) return false;
  const RolloutPlan& plan = snapshot.plan->terms;
  const auto stands_out = [&](const Holder& one) {
    return one.round != snapshot.round() || one.timer_ms != plan.deadline.count() ||
           one.is_late(now_ms);
  };
  const bool minds_zones =
      plan.zone_limit && (waits || snapshot.permits() < plan.limit.of(plan.fleet));
  // The plan changed after the oldest permit, which may have a deadline whose timer has expired.
  const bool may_hide_timer =
      plan.deadline.count() == 0 && snapshot.oldest_permit_revision < snapshot.plan_revision;
  return may_hide_timer || minds_zones || !plan.keep_up.empty() ||
         !canaries_due(snapshot).empty() ||
         snapshot.timer_count != (plan.deadline.count() == 0 ? 0 : snapshot.permit_count) ||
         std::ranges::any_of(snapshot.holders, stands_out);
}

std::chrono::milliseconds soak_of(const RolloutPlan& plan) {
  return std::max(plan.soak, std::chrono::milliseconds(plan.recheck ? 1000 : 0));
}

bool wave_needs_rechecks(const RolloutPlan& plan, const Tally& tally) {
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  return plan.recheck && !sizes.empty() &&
         sizes[present_wave(sizes, tally)] != RolloutPlan::kEverybody;
}

bool owes_recheck(const Snapshot& snapshot) {
  return snapshot.plan && !snapshot.plan->aborted && snapshot.rechecks.contains(snapshot.id) &&
         wave_needs_rechecks(snapshot.plan->terms, snapshot.tally);
}

bool are_rechecks_due(const Snapshot& snapshot, std::int64_t now_ms) {
  const RolloutPlan& plan = snapshot.plan.value().terms;
  return is_wave_full(plan.wave_sizes(), snapshot.tally) && !is_wave_at_work(snapshot) &&
         !is_soaking(snapshot, plan, now_ms);
}

bool are_rechecks_late(const Snapshot& snapshot, std::int64_t now_ms) {
  if (!snapshot.plan || snapshot.plan->aborted || !snapshot.has_recheck_timer) return false;
  const RolloutPlan& plan = snapshot.plan->terms;
  return plan.deadline.count() != 0 && !snapshot.recheck_timer_running &&
         wave_needs_rechecks(plan, snapshot.tally) && are_rechecks_due(snapshot, now_ms);
}

std::vector<std::string> canaries_due(const Snapshot& snapshot) {
  std::vector<std::string> due =
      snapshot.plan ? snapshot.plan->terms.canaries : std::vector<std::string>();
  for (const std::string& passed : snapshot.tally.canaries_passed) std::erase(due, passed);
  return due;
}

std::size_t present_wave(const std::vector<std::int64_t>& sizes, const Tally& tally) {
  std::size_t wave = 0;
  while (tally.past_first && wave + 1 < sizes.size() && sizes[wave] < tally.begun) ++wave;
  return wave;
}

const Holder* unsettled_holder(const Snapshot& snapshot, std::int64_t now_ms) {
  if (!snapshot.plan) return nullptr;
  const bool releases = snapshot.plan->terms.release_overdue;
  const auto found = std::ranges::find_if(snapshot.holders, [&](const Holder& holder) {
    return holder.is_late(now_ms) && (releases || !holder.is_counted());
  });
  if (found != snapshot.holders.end()) return &*found;
  const auto owed = std::ranges::find(snapshot.owed_rechecks, false, &Holder::overdue);
  const bool is_late = owed != snapshot.owed_rechecks.end() && are_rechecks_late(snapshot, now_ms);
  return is_late ? &*owed : nullptr;
}

}  // namespace conclave::rollout
