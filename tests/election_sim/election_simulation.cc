#include "tests/election_sim/election_simulation.h"

#include <algorithm>
#include <iostream>
#include <memory>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/election/standing/hand_over.h"

#include "tests/election_sim/candidate_process.h"
#include "tests/recipes_sim/store_faults.h"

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
  stranger,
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

class ElectionSimulation {
 public:
  ElectionSimulation(std::uint64_t seed, bool trace)
      : world_(seed), server_(world_), smooth_(world_.chance(1, 3)), checker_(server_, smooth_) {
    if (trace) server_.on_change = [this](const std::vector<Event>& events) { print(events); };
    if (!smooth_) weather_ = draw_weather(world_);
    // A pass of the turn is one transaction among hundreds, and must often come late, too.
    if (!smooth_ && world_.chance(1, 4)) weather_.stray = 300;
    const auto perhaps = [this](std::uint64_t most) {
      return world_.chance(1, 2) ? world_.random().below(most + 1) : 0;
    };
    faults_ = {perhaps(30), perhaps(60), perhaps(30), perhaps(60)};
    const auto last = static_cast<int>(smooth_ ? Mishap::compaction : Mishap::wipe);
    // Many kinds of faults at once hide each other.
    const std::uint64_t one_in = world_.chance(1, 3) ? 2 : 5;
    for (int kind = 0; kind <= last; ++kind) {
      if (world_.chance(1, one_in)) mishaps_.push_back(static_cast<Mishap>(kind));
    }
    const std::uint64_t changing = world_.random().below(3);
    const std::uint64_t preempting = world_.random().below(3);
    candidates_.resize(2 + world_.random().below(4));
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      const std::string host = "host-" + std::to_string(i);
      configs_.push_back({.name = kElectionName,
                          .value = host,
                          .process = {.label = "", .host = host},
                          .rank = draw_rank(),
                          .changing = world_.chance(changing, 2),
                          .preempts = world_.chance(preempting, 2),
                          .patience = world_.between(100ms, 2s),
                          .stays = !world_.chance(1, 8),
                          .follows = !world_.chance(1, 5),
                          .needs_entry = true,
                          .as_leader = {kMaster, host},
                          .as_follower = {kReplicas + host, host}});
    }
  }

  ElectionOutcome run(const ElectionRun& how) {
    checker_.checks_ranks = how.checks_ranks;
    tend_candidates();
    schedule_mishap();
    advance(kElectionFaults);
    if (!how.settles) return {checker_.violations(), checker_.tally};
    ending_ = true;
    faults_ = {};
    weather_ = {};
    for (const auto& process : processes_) process->client().set_weather({});
    advance(kElectionSettling);
    if (checker_.violations().empty()) checker_.check_settled();
    return {checker_.violations(), checker_.tally};
  }

 private:
  void advance(Duration length) {
    const Instant end = world_.now() + length;
    // Stops at the first violation; later ones are mostly its consequences.
    while (checker_.violations().empty() && world_.step(end)) checker_.check();
  }

  void print(const std::vector<Event>& events) {
    for (const Event& event : events) {
      std::string value = event.kv.value;
      std::ranges::replace(value, '\n', ' ');
      std::cout << (world_.now().time_since_epoch() - 1h) / 1ms << " ms, r" << event.kv.mod_revision
                << (event.type == Event::Type::put ? " put " : " delete ") << event.kv.key << ' '
                << value << '\n';
    }
  }

  election::Rank draw_rank() { return static_cast<std::int64_t>(world_.random().below(5)); }

  // Starts those that are not running, and moves the ranks that change.
  void tend_candidates() {
    for (std::size_t i = 0; i < candidates_.size(); ++i) {
      CandidateProcess*& candidate = candidates_[i];
      if (candidate != nullptr && !candidate->state().gone) {
        if (configs_[i].changing && !ending_ && world_.chance(1, 4)) {
          candidate->set_rank(world_.chance(1, 10) ? std::nullopt : draw_rank());
        }
      } else if (ending_ || world_.chance(1, 2)) {
        configs_[i].awaits_rank = configs_[i].changing;
        auto process =
            std::make_unique<CandidateProcess>(server_, checker_, faults_, weather_, configs_[i]);
        candidate = process.get();
        processes_.push_back(std::move(process));
      }
    }
    world_.after(world_.between(1ms, 1s), [this] { tend_candidates(); });
  }

  void schedule_mishap() {
    world_.after(world_.between(1ms, world_.chance(1, 3) ? 60ms : 3s), [this] {
      if (ending_ || mishaps_.empty()) return;
      CandidateProcess* victim = draw_victim();
      if (victim != nullptr) befall(mishaps_[world_.random().below(mishaps_.size())], *victim);
      schedule_mishap();
    });
  }

  // The leader, more often than not.
  CandidateProcess* draw_victim() {
    for (CandidateProcess* candidate : candidates_) {
      if (candidate != nullptr && candidate->state().term && world_.chance(1, 2)) return candidate;
    }
    return candidates_[world_.random().below(candidates_.size())];
  }

  void befall(Mishap mishap, CandidateProcess& victim) {
    const election::CandidateConfig& config = victim.state().config;
    switch (mishap) {
      case Mishap::illness:
        victim.set_healthy(false);
        return world_.after(world_.between(1ms, world_.chance(1, 2) ? 50ms : 5s),
                            [&victim] { victim.set_healthy(true); });
      case Mishap::two_hand_overs:
        world_.after(world_.between(0ms, 30ms), [this] { hand_over(); });
        return hand_over();
      case Mishap::hand_over:
        return hand_over();
      case Mishap::stranger:
        return add_stranger();
      case Mishap::quit:
        return victim.quit();
      case Mishap::crash:
        return world_.chance(1, 2) ? victim.kill() : victim.crash();
      case Mishap::break_turn:
        return take_turn_away(false);
      case Mishap::revoke:
        return take_turn_away(true);
      case Mishap::delete_announcement:
        return erase(world_.chance(1, 2) ? config.as_leader.key : config.as_follower.key);
      case Mishap::compaction:
        return server_.store().compact(server_.store().revision());
      case Mishap::cut:
        return victim.client().cut_off(world_.between(50ms, world_.chance(1, 2) ? 1s : 9s));
      case Mishap::pause:
        return victim.pause(world_.between(10ms, world_.chance(1, 2) ? 1s : 9s));
      case Mishap::outage:
        return server_.go_away(world_.between(50ms, 4s));
      case Mishap::restart:
        return restart_store(server_, world_.between(50ms, 8s));
      case Mishap::full:
        // Often in the middle of a hand-over.
        if (world_.chance(1, 2)) hand_over();
        return world_.after(world_.between(0ms, 60ms),
                            [this] { fill_store(server_, world_.between(50ms, 5s)); });
      case Mishap::restore:
        return restore(server_.store());
      case Mishap::wipe:
        return wipe();
    }
  }

  void hand_over() {
    const std::vector<election::Place>& queue = checker_.picture().queue;
    const std::string successor = queue.empty() || world_.chance(1, 10)
                                      ? configs_.front().value
                                      : queue[world_.random().below(queue.size())].kv.value;
    RecipeProcess& process = *processes_.emplace_back(
        std::make_unique<RecipeProcess>(server_, weather_, false, checker_.unused_sessions_lost));
    const election::HandOverConfig config{
        .name = kElectionName, .successor = successor, .deadline = process.executor().now() + 40s};
    operators_.push_back(std::make_shared<election::HandOverCore>(process.client(), config));
    operators_.back()->start([this, successor](const Result<HandOver>& result) {
      checker_.on_hand_over(successor, result);
    });
  }

  // It stands as etcdctl does, until its lease ends.
  void add_stranger() {
    const LeaseId lease = ++strangers_;
    if (!server_.grant(world_.between(1s, 6s), lease)) return;
    Txn txn;
    txn.success.emplace_back(
        Put{.key = election::Keys(kElectionName).queue + hex(static_cast<std::uint64_t>(lease)),
            .value = "foreign-" + std::to_string(lease),
            .lease = lease});
    static_cast<void>(server_.store().txn(txn));
  }

  void take_turn_away(bool with_lease) {
    if (checker_.picture().queue.empty()) return;
    const KeyValue head = checker_.picture().queue.front().kv;
    checker_.excuse(head.key);
    if (!with_lease) return erase(head.key);
    for (const election::Place& place : checker_.picture().queue) {
      if (place.kv.lease == head.lease) checker_.excuse(place.kv.key);
    }
    static_cast<void>(server_.store().revoke(head.lease));
  }

  // Another cluster soon takes the place of the store.
  void restore(const ModelStore& backup) {
    if (!world_.chance(1, 4)) return;
    world_.after(world_.between(1ms, 3s), [this, backup] {
      checker_.on_restore(backup);
      restore_store(server_, backup, false);
    });
  }

  void wipe() {
    ModelStore empty;
    empty.on_change = server_.store().on_change;
    restore(empty);
  }

  void erase(const std::string& key) {
    Txn txn;
    txn.success.emplace_back(Delete{.key = key});
    static_cast<void>(server_.store().txn(txn));
  }

  World world_;
  ModelServer server_;
  bool smooth_;
  ElectionChecker checker_;
  Weather weather_;
  ServiceFaults faults_;
  std::vector<Mishap> mishaps_;
  bool ending_ = false;
  LeaseId strangers_ = 0;
  std::vector<election::CandidateConfig> configs_;
  std::vector<CandidateProcess*> candidates_;  // the latest process of each host
  std::vector<std::unique_ptr<RecipeProcess>> processes_;
  std::vector<std::shared_ptr<election::HandOverCore>> operators_;
};

}  // namespace

ElectionOutcome run_election_simulation(std::uint64_t seed, ElectionRun how) {
  return ElectionSimulation(seed, how.traces).run(how);
}

}  // namespace conclave::sim
