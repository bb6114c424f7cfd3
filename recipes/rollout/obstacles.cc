#include "conclave/rollout/obstacles.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/rollout/planted_bugs.h"

namespace conclave {

std::string_view name_of(RolloutReason reason) {
  static constexpr std::array<std::string_view, 18> kNames{
      "no_plan",      "not_standing", "other_machine", "done", "skipped",       "failed",
      "aborted",      "stopped",      "paused",        "held", "window_closed", "canaries_first",
      "wave_at_work", "soaking",      "waves_over",    "full", "zone_full",     "queued"};
  return kNames.at(static_cast<std::size_t>(reason));
}

std::string_view name_of(RolloutHost::State state) {
  static constexpr std::array<std::string_view, 7> kNames{"running", "overdue", "failed", "waiting",
                                                          "due",     "skipped", "done"};
  return kNames.at(static_cast<std::size_t>(state));
}

namespace rollout {
namespace {

using Reason = RolloutReason;

std::string with_reason(const std::string& text, const std::string& reason) {
  return reason.empty() ? text : text + ": " + reason;
}

RolloutRefusal failed_host(const std::string& id, const std::string& why) {
  return {Reason::failed, id + " has failed (" + why + "), and waits for an operator's retry"};
}

std::optional<RolloutRefusal> wave_obstacle(const Snapshot& snapshot, const RolloutPlan& plan,
                                            const Windows& windows, std::int64_t now_ms) {
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  if (sizes.empty()) return std::nullopt;
  const Tally& tally = snapshot.tally;
  const std::size_t wave = present_wave(sizes, tally);
  // A host that tries again has begun already. In the first wave, a failure gives its place back.
  if (tally.past_first ? snapshot.record.begun || tally.begun < sizes[wave]
                       : tally.first < sizes[0]) {
    return std::nullopt;
  }
  const std::string name = "wave " + std::to_string(wave + 1);
  if (std::ranges::count(snapshot.holders, snapshot.round(), &Holder::round) > 0 &&
      !CONCLAVE_PLANTED(wave_opens_early)) {
    return RolloutRefusal{Reason::wave_at_work, name + " is full, and still at work"};
  }
  if (!snapshot.record.begun && tally.begun >= sizes.back()) {
    return RolloutRefusal{Reason::waves_over, "the last wave ends at " +
                                                  std::to_string(sizes.back()) +
                                                  " hosts; more waves have to be set"};
  }
  const std::int64_t soaked_ms = snapshot.ended_ms + plan.soak.count();
  if (plan.soak.count() == 0 || now_ms >= soaked_ms || CONCLAVE_PLANTED(soak_skipped)) {
    return std::nullopt;
  }
  return RolloutRefusal{Reason::soaking, name + " soaks until " + windows.text(soaked_ms),
                        soaked_ms};
}

void add_limits(const Snapshot& snapshot, const RolloutPlan& plan, const std::string& zone,
                std::vector<RolloutRefusal>& found) {
  const std::int64_t limit = plan.limit.of(plan.fleet);
  const std::int64_t held =
      CONCLAVE_PLANTED(old_permits_ignored)
          ? std::ranges::count(snapshot.holders, snapshot.round(), &Holder::round)
          : std::ssize(snapshot.holders);
  if (held >= limit) {
    found.push_back(
        {Reason::full, "the limit of " + std::to_string(limit) + " at once is reached"});
  }
  if (zone.empty() || !plan.zone_limit || CONCLAVE_PLANTED(zone_ignored)) return;
  const std::int64_t cap = plan.zone_limit->of(plan.fleet);
  if (std::ranges::count(snapshot.holders, zone, &Holder::zone) >= cap) {
    found.push_back(
        {Reason::zone_full, "the limit of " + std::to_string(cap) + " in " + zone + " is reached"});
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
                          keys.name + " is no standing plan: it has the version " + version};
  }
  if (own != nullptr) {
    if (own->machine != request.machine && !CONCLAVE_PLANTED(any_machine_resumes)) {
      return RolloutRefusal{
          Reason::other_machine,
          with_reason("another machine holds the permit of " + snapshot.id, own->machine)};
    }
    if (own->failure.empty()) return std::nullopt;
    return failed_host(snapshot.id, own->failure);
  }
  const Record& record = snapshot.record;
  if (record.state == RolloutHost::State::done) {
    const bool twin = record.machine != request.machine && !record.machine.empty();
    return RolloutRefusal{Reason::done,
                          snapshot.id + " is done with " + version +
                              (twin ? ", but on another machine: " + record.machine : "")};
  }
  if (record.state == RolloutHost::State::skipped) {
    return RolloutRefusal{Reason::skipped, with_reason(snapshot.id + " is skipped", record.reason)};
  }
  if (snapshot.plan->aborted) {
    return RolloutRefusal{Reason::aborted,
                          with_reason(keys.name + " was aborted", snapshot.plan->abort_reason)};
  }
  if (record.state == RolloutHost::State::failed) return failed_host(snapshot.id, record.reason);
  return std::nullopt;
}

std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms) {
  const StoredPlan& plan = snapshot.plan.value();
  std::vector<RolloutRefusal> found;
  if (!snapshot.failures.stop.empty()) {
    found.push_back({Reason::stopped, "stopped: " + snapshot.failures.stop});
  }
  if (plan.paused) found.push_back({Reason::paused, with_reason("paused", plan.pause_reason)});
  if (snapshot.hold)
    found.push_back({Reason::held, with_reason(snapshot.id + " is held", *snapshot.hold)});
  const Windows::Span span = windows.at(now_ms);
  if (!span.open && !CONCLAVE_PLANTED(window_ignored)) {
    found.push_back({Reason::window_closed,
                     span.until_ms == 0 ? "no window opens in the next two years"
                                        : "the window opens " + windows.text(span.until_ms),
                     span.until_ms});
  }
  const std::vector<std::string> canaries = canaries_due(snapshot);
  if (!canaries.empty() && std::ranges::count(canaries, snapshot.id) == 0 &&
      !CONCLAVE_PLANTED(canaries_ignored)) {
    std::string text = "canaries have to succeed first:";
    for (const std::string& canary : canaries) text.append(" ").append(canary);
    found.push_back({Reason::canaries_first, std::move(text)});
  }
  if (auto wave = wave_obstacle(snapshot, plan.terms, windows, now_ms)) {
    found.push_back(*std::move(wave));
  }
  add_limits(snapshot, plan.terms, zone, found);
  return found;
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
  return found == snapshot.holders.end() ? nullptr : &*found;
}

}  // namespace rollout
}  // namespace conclave
