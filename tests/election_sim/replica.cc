#include "tests/election_sim/replica.h"

#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using election::Order;
using election::Report;

ReplicaProcess::ReplicaProcess(ModelServer& server, Weather weather, Replica& replica,
                               Surroundings around)
    : RecipeProcess(server, weather, false, around.sessions_lost),
      replica_(replica),
      around_(std::move(around)) {
  const Duration ttl = replica.config.ttl;
  const session::SessionConfig sessions{
      .ttl = ttl, .margin = session::default_margin(ttl), .open_timeout = 5s, .close_timeout = 2s};
  if (replica.timeout > 0s) replica.config.deadline = executor_.now() + replica.timeout;
  core_ = std::make_shared<election::CandidateCore>(client_, replica.config, sessions,
                                                    world_.random().next());
  election::CandidateListener listener;
  listener.order = [this](const Order& order, const auto&) { take(order); };
  listener.finished = [this](const election::Finished&) { executor_.post([this] { kill(); }); };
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
  if (std::exchange(told_healthy_, replica_.healthy) != replica_.healthy) {
    core_->set_healthy(replica_.healthy);
  }
  read_position();
  executor_.run_at(executor_.now() + 1s, [this] { check_and_read(); });
}

void ReplicaProcess::read_position() {
  executor_.run_at(executor_.now() + world_.between(1ms, 80ms),
                   [this, reading = ++reading_, serial = asked_serial_, began = world_.now(),
                    position = replica_.position] {
                     if (reading != reading_) return;
                     replica_.read_at = began;
                     core_->set_rank(position, serial);
                   });
}

void ReplicaProcess::take(const Order& order) {
  around_.on_order(replica_, order);
  switch (order.kind) {
    case Order::Kind::lead:
      return promote(order.key);
    case Order::Kind::stop:
    case Order::Kind::clean_up:
      if (!std::exchange(is_demoting_, true)) demote();
      return;
    case Order::Kind::follow:
      return follow(order);
    case Order::Kind::wait:
      if (!is_demoting_) ++hook_;
      return;
    case Order::Kind::let_go:
      return run_hook(0, [this](bool) { core_->on_report(Report::let_go); });
  }
}

void ReplicaProcess::run_hook(std::uint64_t failures, std::function<void(bool)> then) {
  const Duration length = world_.between(20ms, world_.chance(around_.faults.slow, 100) ? 2s : 80ms);
  executor_.run_at(executor_.now() + length,
                   [this, hook = ++hook_, failures, then = std::move(then)] {
                     if (hook == hook_) then(!world_.chance(failures, 100));
                   });
}

void ReplicaProcess::promote(const std::string& key) {
  replica_.promoted_on = key;
  replica_.source = nullptr;
  run_hook(around_.faults.promotion_fails, [this, key](bool succeeded) {
    if (!succeeded) return core_->on_report(Report::promotion_failed);
    replica_.takes_writes = true;
    replica_.has_data_of.insert(key);
    core_->on_report(Report::promoted);
  });
}

void ReplicaProcess::demote() {
  run_hook(around_.faults.demotion_fails, [this](bool succeeded) {
    if (!succeeded) {
      demote();
      return core_->on_report(Report::demotion_failed);
    }
    replica_.takes_writes = is_demoting_ = false;
    replica_.promoted_on.clear();
    core_->on_report(Report::demoted);
  });
}

void ReplicaProcess::follow(const Order& order) {
  run_hook(around_.faults.following_fails, [this, order](bool succeeded) {
    Replica* leader = around_.find(order.value);
    if (!succeeded || !leader->takes_writes || world_.now() < replica_.stalled_until) {
      // A history that was abandoned may be longer than the leader's.
      if (!replica_.has_data_of.contains(order.key)) replica_.position = leader->position + 100;
      follow(order);
      return core_->on_report(Report::following_failed, order.fence);
    }
    replica_.takes_writes = false;
    replica_.promoted_on.clear();
    replica_.source = leader;
    replica_.position = leader->position;
    if (replica_.has_data_of.insert(order.key).second) replica_.synced_at = world_.now();
    core_->on_report(Report::followed, order.fence);
  });
}

}  // namespace conclave::sim
