#include <algorithm>
#include <memory>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/failover/commands/hand_over.h"
#include "conclave/machine/operation.h"

#include "planted_bugs.h"
#include "tests/sim/election/candidate_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kElectionFaults = 40s;
// Longer than the longest rest after a failed promotion.
constexpr Duration kElectionSettling = 60s;

// The kinds of events that a run draws from. Those from `cut` on are not in a smooth run.
enum class Mishap : std::uint8_t {
  illness,
  hand_over,
  two_hand_overs,
  foreigner,
  quit,
  crash,
  break_turn,
  delete_announcement,
  compaction,
  cut,
  pause,
  outage,
  restart,
  full,
  revoke,
  restore,
  wipe,
};

struct ElectionRun {
  bool traces = false;       // prints each change of the store
  bool settles = true;       // otherwise it ends with the faults
  bool checks_ranks = true;  // that the best candidate takes the turn
};

// Candidates, operators and foreign contenders under faults, and then a time without any, in which
// the election must settle.
class ElectionSimulation final : public Simulation {
 public:
  ElectionSimulation(std::uint64_t seed, bool trace)
      : Simulation(seed), smooth_(world.chance(1, 3)), checker_(*this, smooth_) {
    if (trace)
      server.on_change = [this](const std::vector<Event>& events) { print_events(world, events); };
    if (!smooth_) weather_ = draw_weather(world);
    // A pass of the turn is one transaction among hundreds, and must often come late, too.
    if (!smooth_ && world.chance(1, 4)) weather_.stray = 300;
    const auto perhaps = [this](std::uint64_t most) {
      return world.chance(1, 2) ? below(most + 1) : 0;
    };
    faults_ = {perhaps(30), perhaps(60), perhaps(30), perhaps(60)};
    const auto last = static_cast<int>(smooth_ ? Mishap::compaction : Mishap::wipe);
    // Many kinds of faults at once hide each other.
    const std::uint64_t one_in = world.chance(1, 3) ? 2 : 5;
    for (int kind = 0; kind <= last; ++kind) {
      if (world.chance(1, one_in)) mishaps_.push_back(static_cast<Mishap>(kind));
    }
    const std::uint64_t changing = below(3);
    const std::uint64_t preempting = below(3);
    candidates_.resize(2 + below(4));
    using election::FollowMode;
    using election::Lifetime;
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      const std::string host = "host-" + std::to_string(i);
      configs_.push_back(
          {.name = kElectionName,
           .value = host,
           .process = {.label = "", .host = host},
           .rank = draw_rank(),
           .rank_changes = world.chance(changing, 2),
           .preempts = world.chance(preempting, 2),
           .patience = world.between(100ms, 2s),
           .lifetime = world.chance(1, 8) ? Lifetime::one_term : Lifetime::many_terms,
           .on_refusal = election::OnRefusal::end,
           .service = {.follow_mode = world.chance(1, 5) ? FollowMode::none : FollowMode::informed},
           .requeue_delay = i % 2 == 0 ? 1s : 0s,
           .as_leader = {kMaster, host},
           .as_follower = {kReplicas + host, host}});
    }
  }

  SimReport run(const ElectionRun& how) {
    checker_.checks_ranks = how.checks_ranks;
    tend_candidates();
    schedule_mishap();
    advance(kElectionFaults);
    if (!how.settles) return report;
    ending = true;
    faults_ = {};
    weather_ = {};
    for (const auto& process : processes_) process->client().set_weather({});
    advance(kElectionSettling);
    // A preemptor's penalty can end just now. Its takeover must then be the last one.
    if (!failed() && checker_.has_just_seen_preemption()) {
      advance(kElectionSettling);
      if (!failed()) checker_.check_settled(kElectionSettling - ElectionChecker::kRest);
    }
    if (!failed()) checker_.check_settled(ElectionChecker::kRest);
    return report;
  }

 private:
  void check() override { checker_.check(); }

  election::Rank draw_rank() { return static_cast<std::int64_t>(below(5)); }

  // Starts those that are not running, and moves the ranks that change.
  void tend_candidates() {
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      CandidateProcess*& candidate = candidates_[i];
      if (candidate != nullptr && !candidate->state().gone) {
        if (configs_[i].rank_changes && !ending && world.chance(1, 4)) {
          candidate->set_rank(world.chance(1, 10) ? std::nullopt : draw_rank());
        }
      } else if (ending || world.chance(1, 2)) {
        auto process =
            std::make_unique<CandidateProcess>(server, checker_, faults_, weather_, configs_[i]);
        candidate = process.get();
        processes_.push_back(std::move(process));
      }
    }
    world.after(world.between(1ms, 1s), [this] { tend_candidates(); });
  }

  void schedule_mishap() {
    world.after(world.between(1ms, world.chance(1, 3) ? 60ms : 3s), [this] {
      if (ending || mishaps_.empty()) return;
      CandidateProcess* victim = draw_victim();
      if (victim != nullptr) befall(mishaps_[below(mishaps_.size())], *victim);
      schedule_mishap();
    });
  }

  // The leader, more often than not.
  CandidateProcess* draw_victim() {
    for (CandidateProcess* candidate : candidates_) {
      if (candidate != nullptr && candidate->state().term && world.chance(1, 2)) return candidate;
    }
    return candidates_[below(candidates_.size())];
  }

  void befall(Mishap mishap, CandidateProcess& victim) {
    const election::CandidateConfig& config = victim.state().config;
    switch (mishap) {
      case Mishap::illness:
        victim.set_healthy(false);
        return world.after(world.between(1ms, world.chance(1, 2) ? 50ms : 5s),
                           [&victim] { victim.set_healthy(true); });
      case Mishap::two_hand_overs:
        world.after(world.between(0ms, 30ms), [this] { hand_over(); });
        return hand_over();
      case Mishap::hand_over:
        return hand_over();
      case Mishap::foreigner:
        return add_foreigner();
      case Mishap::quit:
        return victim.terminate();
      case Mishap::crash:
        return world.chance(1, 2) ? victim.kill() : victim.crash();
      case Mishap::break_turn:
        return take_turn_away(false);
      case Mishap::revoke:
        return take_turn_away(true);
      case Mishap::delete_announcement:
        return apply(
            Delete{.key = world.chance(1, 2) ? config.as_leader.key : config.as_follower.key});
      case Mishap::compaction:
        return compact();
      case Mishap::cut:
        return victim.client().cut_off(world.between(50ms, world.chance(1, 2) ? 1s : 9s));
      case Mishap::pause:
        return victim.pause(world.between(10ms, world.chance(1, 2) ? 1s : 9s));
      case Mishap::outage:
        return server.go_away(world.between(50ms, 4s));
      case Mishap::restart:
        return restart_store(server, world.between(50ms, 8s));
      case Mishap::full:
        // Often in the middle of a hand-over.
        if (world.chance(1, 2)) hand_over();
        return world.after(world.between(0ms, 60ms),
                           [this] { fill_store(server, world.between(50ms, 5s)); });
      case Mishap::restore:
        return restore(server.store());
      case Mishap::wipe:
        return wipe();
    }
  }

  void hand_over() {
    const std::vector<election::Place>& queue = checker_.snapshot().queue;
    const std::string successor = queue.empty() || world.chance(1, 10)
                                      ? configs_.front().value
                                      : queue[below(queue.size())].kv.value;
    RecipeProcess& process = *processes_.emplace_back(
        std::make_unique<RecipeProcess>(server, weather_, false, checker_.unused_sessions_lost));
    const election::HandOverConfig config{
        .name = kElectionName, .successor = successor, .deadline = process.executor().now() + 40s};
    operators_.push_back(std::make_shared<machine::OperationDriver<election::HandOverMachine>>(
        process.client(), std::make_shared<election::HandOverMachine>(config),
        [this, successor](const Result<HandOver>& result) {
          checker_.on_hand_over(successor, result);
        }));
    operators_.back()->start();
  }

  // It stands as etcdctl does, until its lease ends.
  void add_foreigner() {
    const LeaseId lease = ++foreigners_;
    if (!server.grant(world.between(1s, 6s), lease)) return;
    apply(Put{.key = election::Keys(kElectionName).queue + hex(static_cast<std::uint64_t>(lease)),
              .value = "foreign-" + std::to_string(lease),
              .lease = lease});
  }

  void take_turn_away(bool with_lease) {
    if (checker_.snapshot().queue.empty()) return;
    const KeyValue head = checker_.snapshot().queue.front().kv;
    checker_.excuse(head.key);
    if (!with_lease) return apply(Delete{.key = head.key});
    for (const election::Place& place : checker_.snapshot().queue) {
      if (place.kv.lease == head.lease) checker_.excuse(place.kv.key);
    }
    static_cast<void>(server.store().revoke(head.lease));
  }

  // Another cluster soon takes the place of the store.
  void restore(const ModelStore& state) {
    if (!world.chance(1, 4)) return;
    world.after(world.between(1ms, 3s), [this, state] {
      checker_.on_restore(state);
      restore_store(server, state, false);
    });
  }

  void wipe() {
    ModelStore empty;
    empty.on_change = server.store().on_change;
    restore(empty);
  }

  bool smooth_;
  ElectionChecker checker_;
  Weather weather_;
  ServiceFaults faults_;
  std::vector<Mishap> mishaps_;
  LeaseId foreigners_ = 0;
  std::vector<election::CandidateConfig> configs_;
  std::vector<CandidateProcess*> candidates_;  // the latest process of each host
  std::vector<std::unique_ptr<RecipeProcess>> processes_;
  std::vector<std::shared_ptr<machine::OperationDriver<election::HandOverMachine>>> operators_;
};

TEST(ElectionSimulation, HoldsUnderFaults) {
  std::vector<std::string> must_happen{"terms",
                                       "terms resumed",
                                       "turns passed",
                                       "preemptions",
                                       "hand-overs",
                                       "hand-overs at once",
                                       "hand-overs cancelled",
                                       "hand-overs prepared",
                                       "hand-overs refused by the service",
                                       "hand-overs past a foreigner",
                                       "leaders followed",
                                       "foreign leaders followed",
                                       "candidates finished",
                                       "demotions left to the guardian",
                                       "turns lost with the store"};
  for (const char* reason : {"0", "1", "2", "3", "4", "5"}) {
    must_happen.push_back(std::string("stops for reason ") + reason);
  }
  const ElectionRun how{.traces = is_replay()};
  const auto run = [&](std::uint64_t seed) {
    return ElectionSimulation(seed, how.traces).run(how);
  };
  expect_no_violation(100, run, must_happen);
}

TEST(ElectionSimulation, FindsEachPlantedBug) {
  ElectionRun how{.settles = false};
  const auto run = [&](std::uint64_t seed) { return ElectionSimulation(seed, false).run(how); };
  expect_bugs_found(
      2000, run,
      {{PLANTED_BUG(failover, ignores_priority), "a better one waits"},
       {PLANTED_BUG(failover, passes_given_turn), "passes on a turn it was given"},
       {PLANTED_BUG(failover, displaces_foreigners), "though it takes no part"},
       {PLANTED_BUG(failover, preempts_operators_choice), "undoes an operator's hand-over"},
       {PLANTED_BUG(failover, preempts_without_end), "round and round"},
       {PLANTED_BUG(failover, hands_over_undemoted), "loses the turn before its demotion"},
       {PLANTED_BUG(failover, hands_over_unprepared), "hands over unprepared"},
       {PLANTED_BUG(failover, campaigns_undemoted), "stands before its demotion"},
       {PLANTED_BUG(failover, unhealthy_leader_stays), "goes on leading"},
       {PLANTED_BUG(failover, follows_unpromoted), "whose promotion has not succeeded"},
       {PLANTED_BUG(failover, announces_unpromoted), "announced before its promotion"},
       {PLANTED_BUG(failover, demotes_announced), "demoted while it is announced"},
       {PLANTED_BUG(failover, ignores_inherited_demotion), "an inherited demotion due"},
       {PLANTED_BUG(failover, revokes_undemoted), "revokes its lease"},
       {PLANTED_BUG(failover, requeues_at_once), "can have noticed the restore"},
       {PLANTED_BUG(runner, failed_demotion_counts), "skips a demotion"},
       {PLANTED_BUG(runner, forgets_failed_demotion), "exits as if"},
       {PLANTED_BUG(runner, demotes_on_order_only), "is too late"},
       {PLANTED_BUG(runner, demotion_outlasts_deadline), "outlasts its deadline"}});
  // That a better candidate waits is the milder violation, and would mostly come first.
  how.checks_ranks = false;
  expect_bugs_found(2000, run,
                    {{PLANTED_BUG(failover, leads_after_unanswered_pass),
                      "loses the turn before its demotion", FoundBy::assertion}});
}

}  // namespace
}  // namespace conclave::sim
