#include "tests/sim/election/candidate_process.h"

#include <csignal>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using election::Order;
using election::Report;

CandidateProcess::CandidateProcess(ModelServer& server, ElectionChecker& checker,
                                   const ServiceFaults& faults, Weather weather,
                                   election::CandidateConfig config)
    : RecipeProcess(server, weather, false, checker.unused_sessions_lost),
      checker_(checker),
      faults_(faults),
      state_(checker.add(std::move(config))) {
  const Duration ttl = world_.between(2s, 6s);
  session::SessionConfig sessions{
      .ttl = ttl, .margin = session::default_margin(ttl), .open_timeout = 5s, .close_timeout = 2s};
  state_.config.stop_margin = ttl / 5;
  if (world_.chance(1, 2)) {
    sessions.renew_interval = renew_interval_for(ttl);
    state_.config.stop_margin = margins_for(ttl).terminate;
    guardian_.emplace(world_, executor_, checker_, state_, faults_, ttl, [this](Report what) {
      executor_.post([this, what] { candidacy_.value().on_report(what, {}); });
    });
    candidacy_.emplace(
        static_cast<runner::CandidacyPort&>(*this),
        runner::Candidacy::Config{.stays = state_.config.stays(), .has_demote_hook = true});
    pass_on_renewals(extend_interval_for(ttl));
    state_.config.service.has_prepare_hook = world_.chance(1, 2);
    state_.config.initial.inherits_demotion = world_.chance(1, 8);
    if (state_.config.initial.inherits_demotion) candidacy_.value().inherit_demotion();
  }
  if (state_.awaits_rank) {
    world_.after(world_.between(0ms, 200ms), [this] { set_rank(state_.config.rank); });
  }
  core_ = std::make_shared<election::CandidateCore>(client_, state_.config, sessions,
                                                    world_.random().next());
  election::CandidateListener listener;
  listener.order = [this](const Order& order, const auto& turn) { take(order, turn); };
  listener.waiting = [this](const std::string& key) {
    if (state_.term && state_.term->key != key) {
      checker_.fail(state_.config.value + " stands before its demotion has succeeded");
    }
  };
  listener.finished = [this](const election::Finished& finished) { on_finished(finished); };
  core_->start(std::move(listener));
}

void CandidateProcess::on_finished(const election::Finished& finished) {
  if (state_.term && !finished.demotion_due) {
    checker_.fail(state_.config.value + " ends and does not say that a demotion is due");
  }
  using Kind = runner::CandidacyEnd::Kind;
  if (candidacy_ && candidacy_->finish(finished.last_term).kind != Kind::undemoted &&
      state_.undemoted) {
    checker_.fail(state_.config.value + " exits as if its service had been demoted");
  }
  checker_.count("candidates finished");
  executor_.post([this] { kill(); });
}

void CandidateProcess::set_healthy(bool healthy) {
  executor_.post([this, healthy] {
    if (std::exchange(state_.config.initial.healthy, healthy) == healthy) return;
    const int change = ++changes_of_health_;
    core_->set_healthy(healthy);
    if (healthy) return;
    executor_.run_at(executor_.now() + 600ms, [this, change] {
      if (change != changes_of_health_ || !state_.term || state_.stop) return;
      checker_.fail(state_.config.value + " fails its check and goes on leading");
    });
  });
}

void CandidateProcess::set_rank(election::Rank rank) {
  executor_.post([this, rank] {
    state_.config.rank = rank;
    state_.awaits_rank = false;
    core_->set_rank(rank);
  });
}

void CandidateProcess::quit() {
  executor_.post([this] { core_->quit(); });
}

void CandidateProcess::terminate() {
  if (!candidacy_) return quit();
  executor_.post([this] { candidacy_.value().on_signal(SIGTERM); });
}

void CandidateProcess::pause(Duration length) {
  if (executor_.paused() || executor_.crashed()) return;
  executor_.pause();
  state_.awake_at = Instant::max();
  world_.after(length, [this] {
    state_.awake_at = world_.now();
    executor_.resume();
  });
}

void CandidateProcess::kill() {
  if (std::exchange(state_.gone, true)) return;
  executor_.crash();
  if (guardian_) guardian_->abandon();
}

void CandidateProcess::crash() {
  if (guardian_) guardian_->crash();
  kill();
}

void CandidateProcess::pass_on_renewals(Duration every) {
  if (turn_ && guardian_) guardian_->extend(turn_->valid_until());
  executor_.run_at(executor_.now() + every, [this, every] { pass_on_renewals(every); });
}

void CandidateProcess::report(Report what) {
  if (what == Report::promoted) state_.promoted = true;
  if (what == Report::prepared || what == Report::preparation_failed) {
    state_.prepares = false;
    state_.is_prepared = what == Report::prepared;
  }
  if (what == Report::demotion_failed) state_.demotion_failed = true;
  if (what == Report::demoted) {
    state_.term.reset();
    state_.stop.reset();
    state_.promoted = state_.demotion_failed = state_.config.initial.inherits_demotion = false;
    turn_.reset();
  }
  core_->on_report(what);
}

void CandidateProcess::take(const Order& order, const std::shared_ptr<session::Claim>& turn) {
  checker_.on_order(state_, order);
  follow_due_.reset();
  switch (order.kind) {
    case Order::Kind::lead:
      state_.term = order;
      state_.last_fence = order.fence.revision;
      ++state_.terms;
      state_.prepares = state_.is_prepared = false;
      turn_ = turn;
      promotion_due_ = true;
      break;
    case Order::Kind::stop:
      state_.stop = order.reason;
      break;
    case Order::Kind::follow:
      state_.last_fence = order.fence.revision;
      follow_due_ = order;
      break;
    case Order::Kind::prepare:
      state_.prepares = true;
      break;
    case Order::Kind::wait:
    case Order::Kind::clean_up:
    case Order::Kind::pause:
    case Order::Kind::guard:
    case Order::Kind::detach:
    case Order::Kind::set_copies:
      break;
  }
  executor_.post([this, order] { candidacy_ ? candidacy_->on_order(order) : work(); });
}

bool CandidateProcess::order_hooks(Order order) {
  if (order.kind == Order::Kind::lead) order.valid_until = turn_->valid_until();
  guardian_.value().order(order);
  return true;
}

void CandidateProcess::work() {
  if (busy_) return;
  if (state_.term && state_.stop) return demote();
  if (std::exchange(promotion_due_, false)) return promote();
  if (follow_due_) follow(*follow_due_);
}

void CandidateProcess::take_time(Executor::Task then) {
  busy_ = true;
  const Duration length = world_.between(0ms, world_.chance(faults_.slow, 100) ? 2s : 50ms);
  executor_.run_at(executor_.now() + length, [this, then = std::move(then)] {
    busy_ = false;
    then();
    work();
  });
}

void CandidateProcess::promote() {
  state_.follows.clear();
  take_time([this] {
    if (world_.chance(faults_.promotion_fails, 100)) {
      return report(Report::promotion_failed);
    }
    checker_.on_promoted(state_.term.value().key);
    report(Report::promoted);
    // The function of a Candidate may return before its term is over.
    if (!world_.chance(faults_.promotion_fails, 100)) return;
    executor_.run_at(executor_.now() + world_.between(0ms, 500ms), [this, term = state_.terms] {
      if (state_.terms == term && state_.promoted) report(Report::resigned);
    });
  });
}

void CandidateProcess::demote() {
  promotion_due_ = false;
  state_.promoted = false;
  take_time([this] {
    if (!world_.chance(faults_.demotion_fails, 100)) return report(Report::demoted);
    report(Report::demotion_failed);
    // The pause before the next attempt.
    take_time([] {});
  });
}

void CandidateProcess::follow(const Order& order) {
  take_time([this, key = order.key] {
    if (world_.chance(faults_.following_fails, 100)) {
      state_.follows.clear();
      return report(Report::following_failed);
    }
    state_.follows = key;
    if (follow_due_ && follow_due_->key == key) follow_due_.reset();
    report(Report::followed);
  });
}

}  // namespace conclave::sim
