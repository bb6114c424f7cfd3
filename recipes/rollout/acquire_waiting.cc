// The part of AcquireMachine that queues, watches and waits.
#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/acquire_machine.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::rollout {
namespace {

// A store that was wiped or restored need not end a watch, so every host reads now and then.
constexpr Duration kHeadPollInterval = std::chrono::seconds(10);
constexpr std::uint64_t kQueuePollIntervalSeconds = 600;
constexpr Duration kRecheckPollInterval = std::chrono::minutes(1);
// The slots of the watches before it are for the plan and for what the host waits behind.
constexpr std::size_t kFirstServiceSlot = 2;

}  // namespace

void AcquireMachine::queue_up(machine::Clocks clocks, const Reading& reading) {
  const Snapshot& snapshot = reading.snapshot;
  if (lease_ == 0) {
    if (!refusal_ && !reading.obstacles.empty()) report_waiting(clocks, reading);
    pending_ = Request::lease;
    actions_.emplace_back(machine::SendGrant{static_cast<LeaseId>(random_.next() >> 1) | 1,
                                             request_.ttl, clocks.now + machine::kRequestTimeout});
    return;
  }
  if (!zone_queue_.empty() && !reading.zone.taken) {
    return enter(clocks, snapshot, zone_queue_, zone_key_);
  }
  const bool zone_full = reading.find(RolloutReason::zone_full) != nullptr;
  if (!reading.gate.taken) {
    if (!reading.zone.ahead.empty()) return wait(clocks, reading, reading.zone.ahead, false);
    if (zone_full) return wait(clocks, reading, keys_.holders, true);
    return enter(clocks, snapshot, keys_.gate, gate_key_);
  }
  if (zone_full) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = gate_key_});
    return send(clocks, Request::update, std::move(txn));
  }
  if (!reading.gate.ahead.empty()) return wait(clocks, reading, reading.gate.ahead, false);
  // No permit will end and make room, but the service may do without a host further back.
  if (reading.find(RolloutReason::keep_up) != nullptr && snapshot.holders.empty() &&
      !std::exchange(lets_others_pass_, true)) {
    return read(clocks);
  }
  if (!reading.obstacles.empty() || clocks.now < grace_until_) {
    return wait(clocks, reading, keys_.shared, true);
  }
  admit(clocks, reading);
}

void AcquireMachine::enter(machine::Clocks clocks, const Snapshot& snapshot,
                           const std::string& queue, std::string& key) {
  if (key.empty()) key = queue + rank_ + semaphore::ticket(snapshot.revision, random_.next());
  Txn txn;
  txn.success.emplace_back(
      Put{.key = key,
          .value = Waiter{request_.id, request_.zone, since_ms_, 0, request_.drain_host}.encode(),
          .lease = lease_});
  send(clocks, Request::update, std::move(txn));
}

void AcquireMachine::report_waiting(machine::Clocks clocks, const Reading& reading) {
  RolloutRefusal refusal{RolloutReason::queued, "other hosts come first"};
  if (clocks.now < grace_until_) {
    refusal.text = "after an outage, hosts at work have " +
                   std::to_string(semaphore::kReinstatementGrace.count()) +
                   " s to put their permits back";
  }
  if (!reading.obstacles.empty()) refusal = reading.obstacles.front();
  if (done_)
    refusal = {RolloutReason::soaking, "the recheck follows when the wave has ended and soaked"};
  if (refusal_ == refusal) return;
  refusal_ = refusal;
  actions_.emplace_back(Fact(Waiting{std::move(refusal)}));
}

// `is_first`: nobody is ahead, so this host has to notice the ends of soaks and deadlines.
void AcquireMachine::wait(machine::Clocks clocks, const Reading& reading,
                          const std::string& watched, bool is_first) {
  end_outage();
  report_waiting(clocks, reading);
  watch(0, keys_.plan, reading.snapshot.revision);
  watch(1, watched, reading.snapshot.revision);
  watch_instances(reading);
  if (stale_) return read(clocks);
  const auto wake_by = [this, clocks](std::int64_t time_ms) {
    if (time_ms > clocks.wall_ms && (wake_ms_ == 0 || time_ms < wake_ms_)) wake_ms_ = time_ms;
  };
  zone_permits_.clear();
  if (is_first) {
    for (const RolloutRefusal& obstacle : reading.obstacles) wake_by(obstacle.until_ms);
    for (const Holder& holder : reading.snapshot.holders) {
      wake_by(holder.deadline_ms);
      if (holder.zone == request_.zone) zone_permits_.push_back(Keys::of(keys_.holders, holder.id));
    }
  }
  const std::chrono::seconds interval(kQueuePollIntervalSeconds / 2 +
                                      random_.below(kQueuePollIntervalSeconds));
  read_at_ = clocks.now + (is_first ? kHeadPollInterval : Duration(interval));
  if (done_) read_at_ = clocks.now + kRecheckPollInterval;
  if (is_first || done_) read_at_ = std::min(read_at_, timers_.next_end());
  if (clocks.now < grace_until_) read_at_ = std::min(read_at_, grace_until_);
  wait_began_ = clocks;
  clock_check_at_ = wake_ms_ == 0 ? Instant::max() : clocks.now;
}

void AcquireMachine::watch_instances(const Reading& reading) {
  const std::vector<RolloutPlan::KeepUp>& services = reading.snapshot.plan.value().terms.keep_up;
  std::size_t slot = kFirstServiceSlot;
  if (reading.find(RolloutReason::keep_up) != nullptr && reading.gate.taken &&
      reading.gate.ahead.empty()) {
    for (const RolloutPlan::KeepUp& term : services) {
      watch(slot++, registry::service_prefix(term.service), reading.snapshot.revision);
    }
  } else if (!services.empty() && lease_ != 0) {
    watch(slot++, own_instance_, own_instance_revision_);
  }
  for (; watched_.contains(slot); ++slot) watch(slot, "", 0);
}

// A key that ends with a slash is a prefix.
void AcquireMachine::watch(std::size_t slot, const std::string& key, std::int64_t revision) {
  if (std::exchange(watched_[slot], key) == key) return;
  const auto id = static_cast<machine::WatchId>(slot);
  if (key.empty()) {
    actions_.emplace_back(machine::StopWatch{id});
    return;
  }
  actions_.emplace_back(machine::StartWatch{id,
                                            {.key = key,
                                             .range_end = key.ends_with('/') ? prefix_end(key) : "",
                                             .start_revision = revision + 1,
                                             .no_put = slot == 1 && key != keys_.shared,
                                             .seen_revision = revision}});
}

void AcquireMachine::on_watch(machine::Clocks clocks, machine::WatchId id,
                              const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  std::string& watched = watched_.at(static_cast<std::size_t>(id));
  if (static_cast<std::size_t>(id) >= kFirstServiceSlot) services_to_read_ = services_known_;
  if (notice.kind != Kind::events) {
    watched.clear();
    if (pending_ == Request::none) read_at_ = clocks.now + std::chrono::seconds(1);
    return;
  }
  if (pending_ != Request::none) {
    stale_ = true;
    return;
  }
  const auto frees_zone = [this](const Event& event) {
    return std::ranges::count(zone_permits_, event.kv.key) > 0;
  };
  if (watched != keys_.holders || std::ranges::any_of(notice.events, frees_zone)) read(clocks);
}

}  // namespace conclave::rollout
