#include "tests/sim/election/replica.h"

#include <algorithm>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using election::Order;
using election::Report;
using runner::HookAction;
using runner::HookJob;

ReplicaProcess::ReplicaProcess(ModelServer& server, Weather weather, Replica& replica,
                               Surroundings around)
    : RecipeProcess(server, weather, false, around.sessions_lost),
      replica_(replica),
      around_(std::move(around)),
      hooks_({.ttl = replica.config.ttl, .timeout = 1min, .demotion_timeout = 1min}) {
  const Duration ttl = replica.config.ttl;
  const session::SessionConfig sessions{
      .ttl = ttl, .margin = session::default_margin(ttl), .open_timeout = 5s, .close_timeout = 2s};
  if (replica.timeout > 0s)
    replica.config.first_campaign.deadline = executor_.now() + replica.timeout;
  core_ = std::make_shared<election::CandidateCore>(client_, replica.config, sessions,
                                                    world_.random().next());
  election::CandidateListener listener;
  listener.order = [this](const Order& order, const auto& turn) {
    around_.on_order(replica_, order);
    executor_.post([this, order, turn] {
      if (turn) turn_ = turn;
      candidacy_.on_order(order);
    });
  };
  listener.finished = [this](const election::Finished&) { executor_.post([this] { kill(); }); };
  listener.remark = [this](const std::string& text) { replica_.remarks += text + "\n"; };
  listener.read_position = [this](std::uint64_t serial) {
    asked_serial_ = serial;
    read_position();
  };
  replica_.process = this;
  core_->start(std::move(listener));
  executor_.post([this] { check_and_read(); });
}

void ReplicaProcess::quit() {
  executor_.post([this] { core_->quit(); });
}

void ReplicaProcess::kill() {
  executor_.crash();
  replica_.process = nullptr;
  replica_.has_process_at = world_.now();
  replica_.starts_at = world_.now() + world_.between(0ms, world_.chance(1, 2) ? 3s : 15s);
}

void ReplicaProcess::check_and_read() {
  const bool passes = replica_.healthy && !replica_.is_off && world_.now() >= replica_.down_until;
  const std::optional<bool> is_healthy = candidacy_.health().on_check(
      executor_.now(), candidacy_.health().expectation().serial, passes);
  if (is_healthy) core_->set_healthy(*is_healthy);
  if (replica_.reports_copies) {
    const std::int64_t copies = replica_.commits_alone() ? 1 : replica_.config.copies;
    replica_.notes.copies = replica_.takes_writes ? copies : 0;
  }
  replica_.notes.awaits_copies = replica_.notes.is_last_resort && !replica_.takes_writes;
  if (std::exchange(told_notes_, replica_.notes) != replica_.notes) core_->set_notes(told_notes_);
  if (!is_reading_) read_position();
  executor_.run_at(executor_.now() + 1s, [this] { check_and_read(); });
}

void ReplicaProcess::read_position() {
  is_reading_ = true;
  executor_.run_at(executor_.now() + world_.between(1ms, 80ms) + replica_.read_time,
                   [this, reading = ++reading_, serial = asked_serial_, began = world_.now(),
                    position = replica_.position, provenance = replica_.provenance] {
                     if (reading != reading_) return;
                     is_reading_ = false;
                     replica_.read_at = began;
                     const bool fails = replica_.reading_fails || replica_.is_off;
                     core_->set_rank(fails ? election::Rank() : position, serial, provenance);
                   });
}

bool ReplicaProcess::order_hooks(Order order) {
  using Kind = Order::Kind;
  if (order.kind != Kind::clean_up) ++orders_;
  if (order.kind == Kind::follow || order.kind == Kind::detach) followed_ = order.fence;
  drive([this, order = std::move(order)](Instant now) {
    if (order.kind == Kind::set_copies) {
      wanted_copies_ = order.copies;
      return hooks_.on_order(now, order);
    }
    order_ = order;
    if (order.kind == Kind::lead) order_.valid_until = turn_->valid_until();
    hooks_.on_order(now, order_);
  });
  return true;
}

void ReplicaProcess::drive(std::function<void(Instant now)> tell) {
  executor_.post([this, tell = std::move(tell), orders = orders_] {
    if (turn_) hooks_.extend(executor_.now(), turn_->valid_until());
    tell(executor_.now());
    for (const HookAction& action : hooks_.take_actions()) {
      if (action.kind == HookAction::Kind::start) {
        start_hook(action.job);
      } else if (action.kind != HookAction::Kind::report) {
        if (!hooks_.runs_nothing()) end_hook_after(1ms, action.job, [] { return false; });
      } else if (orders == orders_ || !runner::is_about_following(action.report)) {
        if (action.report == Report::paused) turn_.reset();
        candidacy_.on_report(action.report, {});
      }
    }
    const Instant when = hooks_.timer();
    if (std::exchange(timer_, when) == when || when == Instant::max()) return;
    executor_.run_at(when, [this, when] {
      if (timer_ != when) return;
      timer_ = Instant::max();
      drive([this](Instant now) { hooks_.on_timer(now); });
    });
  });
}

void ReplicaProcess::start_hook(HookJob job) {
  const ServiceFaults& faults = around_.faults;
  const Duration length = world_.between(20ms, world_.chance(faults.slow, 100) ? 2s : 80ms);
  if (job == HookJob::follow) {
    ++replica_.follow_runs;
    replica_.down_until = world_.now() + replica_.restart_time;
    end_hook_after(length + replica_.follow_time, job,
                   [this, order = order_] { return follow(order); });
    if (replica_.config.copies == 0) return;
    // The service acknowledges writes long before the hook has seen it catch up.
    executor_.run_at(executor_.now() + length / 4, [this, hook = hook_, order = order_] {
      if (hook == hook_) attach(order);
    });
    return;
  }
  if (job == HookJob::set_copies) return set_copies(length);
  if (job == HookJob::prepare) return end_hook_after(length, job, [] { return true; });
  if (job == HookJob::detach) {
    return end_hook_after(length, job, [this, &faults] {
      if (world_.chance(faults.following_fails, 200)) return false;
      replica_.source = nullptr;
      return true;
    });
  }
  if (job == HookJob::promote) {
    replica_.promoted_on = order_.key;
    replica_.source = nullptr;
    return end_hook_after(length, job, [this, &faults] {
      if (world_.chance(faults.promotion_fails, 100) || replica_.is_off) return false;
      replica_.takes_writes = true;
      replica_.is_lowered = false;
      if (replica_.counts_anew) {
        replica_.position = 0;
        if (!replica_.provenance.history.empty()) replica_.provenance.history += "+";
      }
      replica_.has_data_of.insert(replica_.promoted_on);
      return true;
    });
  }
  // The hook machine also demotes without an order, when it sees the lease run out.
  around_.on_order(replica_, {.kind = Order::Kind::stop});
  end_hook_after(length + replica_.demote_time, job, [this, &faults] {
    replica_.has_failed_demotion = world_.chance(faults.demotion_fails, 100) || replica_.is_stuck;
    if (replica_.has_failed_demotion) return false;
    replica_.takes_writes = false;
    replica_.promoted_on.clear();
    return true;
  });
}

// In the worst case, writes stop waiting as the hook begins, and wait again only as it ends.
void ReplicaProcess::set_copies(Duration length) {
  const bool lowers = wanted_copies_ == 1;
  if (lowers) replica_.is_lowered = true;
  end_hook_after(length, HookJob::set_copies, [this, lowers] {
    if (world_.chance(around_.faults.following_fails, 200)) return false;
    replica_.is_lowered = lowers;
    return true;
  });
}

// A later call replaces an earlier one. `effect` returns whether the hook has succeeded.
void ReplicaProcess::end_hook_after(Duration length, HookJob job, std::function<bool()> effect) {
  executor_.run_at(executor_.now() + length,
                   [this, hook = ++hook_, job, effect = std::move(effect)] {
                     drive([this, hook, job, effect](Instant now) {
                       if (hook != hook_) return;
                       replica_.changed_at = world_.now();
                       hooks_.on_end(now, job, effect());
                     });
                   });
}

// Discards what the leader lacks, as a rewind does.
bool ReplicaProcess::attach(const Order& order) {
  Replica* leader = around_.find(order.value);
  if (!leader->takes_writes || leader->promoted_on != order.key || replica_.is_off) return false;
  replica_.takes_writes = replica_.is_lowered = false;
  replica_.promoted_on.clear();
  replica_.source = leader;
  replica_.log.erase(std::ranges::mismatch(replica_.log, leader->log).in1, replica_.log.end());
  replica_.position = std::ssize(replica_.log);
  return true;
}

bool ReplicaProcess::follow(const Order& order) {
  Replica* leader = around_.find(order.value);
  if (replica_.config.copies != 0) {
    if (!attach(order) || world_.chance(around_.faults.following_fails, 100) ||
        world_.now() < replica_.stalled_until) {
      return false;
    }
    replica_.log = leader->log;
    replica_.position = std::ssize(replica_.log);
    replica_.has_data_of.insert(order.key);
    replica_.synced_at = world_.now();
    return true;
  }
  if (world_.chance(around_.faults.following_fails, 100) || !leader->takes_writes ||
      world_.now() < replica_.stalled_until) {
    // A history that was abandoned may be longer than the leader's.
    if (!replica_.has_data_of.contains(order.key)) replica_.position = leader->position + 100;
    return false;
  }
  replica_.takes_writes = false;
  replica_.promoted_on.clear();
  replica_.source = leader;
  replica_.provenance.history = leader->provenance.history;
  replica_.position = leader->position - replica_.lag_after_follow;
  if (replica_.has_data_of.insert(order.key).second) replica_.synced_at = world_.now();
  return true;
}

}  // namespace conclave::sim
