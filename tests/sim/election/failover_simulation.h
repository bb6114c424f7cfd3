#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/failover/commands/go_alone.h"
#include "conclave/failover/commands/hand_over.h"
#include "conclave/failover/commands/pause.h"
#include "conclave/machine/operation.h"

#include "tests/sim/election/failover_checker.h"
#include "tests/sim/election/synchronous_replication.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {

using namespace std::chrono_literals;

enum class Incident : std::uint8_t {
  stall,
  illness,
  hand_over,
  step_down,
  maintenance,
  // The next four can make every running candidate miss a change, and so are not mixed freely with
  // the loss of the store, after which only those candidates know the past.
  quit,
  kill,
  cold_start,
  cut,
  restart,
  full,
  wipe,
  restore,
  // One of these two, together with new processes that reach the store before the running ones.
  loss_with_crashes,
  // These two need use_copies().
  power_cut,
  data_loss,
  go_alone,  // needs allow_going_alone()
};

// Replicas of a database with candidates that the cluster remembers, under faults and operators.
// ElectionSimulation checks that there is one leader; this checks that it is the right one.
class FailoverSimulation final : public Simulation {
 public:
  FailoverSimulation(std::uint64_t seed, bool trace, int replicas = 3)
      : Simulation(seed), smooth_(world.chance(2, 3)), checker_(*this, replicas_, smooth_) {
    if (trace) server.on_change = [this](const auto& events) { print_events(world, events); };
    if (!smooth_) weather_ = draw_weather(world);
    const auto perhaps = [this](std::uint64_t most) {
      return world.chance(1, 3) ? below(most + 1) : 0;
    };
    faults_ = {perhaps(30), perhaps(40), perhaps(90), perhaps(40)};
    const bool loses_store = smooth_ && world.chance(1, 4);
    for (int number = 0; number <= static_cast<int>(Incident::loss_with_crashes); ++number) {
      const auto kind = static_cast<Incident>(number);
      const bool fits = loses_store ? kind < Incident::quit || kind >= Incident::wipe
                                    : kind < (smooth_ ? Incident::full : Incident::wipe);
      if (fits && world.chance(1, 2)) incidents_.push_back(kind);
    }
    const election::Rank max_lag =
        world.chance(1, 2) ? election::Rank(world.chance(1, 2) ? 0 : 15) : std::nullopt;
    const bool preempts = world.chance(1, 3);
    const Duration ttl = world.between(2s, 4s);
    for (int i = 0; i < replicas; ++i) {
      const std::string host = "host-" + std::to_string(i);
      const bool knows = world.chance(1, 2);
      const auto tells_absence = [knows](std::int64_t) { return knows; };
      const auto is_gone = [knows, host](const std::string& runs_on, std::int64_t) {
        return knows && runs_on == host;
      };
      replicas_.push_back({.config = {.name = kElectionName,
                                      .value = host,
                                      .process = {.label = "", .host = host},
                                      .rank = std::nullopt,
                                      .rank_changes = true,
                                      .preempts = preempts,
                                      .patience = 200ms,
                                      .lifetime = election::Lifetime::many_terms,
                                      .on_refusal = election::OnRefusal::retry,
                                      .initial = {.healthy = false},
                                      .service = {.follow_mode = election::FollowMode::hook,
                                                  .cleans_up = true,
                                                  .has_guardian = true,
                                                  .may_pause = true},
                                      .stop_margin = ttl / 5,
                                      .requeue_delay = ttl / 2,
                                      .as_leader = {kMaster, host},
                                      .is_remembered = true,
                                      .is_absent_here = tells_absence,
                                      .never_leads = i == 2 && world.chance(1, 5),
                                      .max_lag = max_lag,
                                      .runs_on = host,
                                      .is_gone = is_gone,
                                      .ttl = ttl}});
    }
  }

  SimReport run(bool settles) {
    tend_replicas();
    repeat(100ms, 4s, [this] {
      if (!incidents_.empty()) befall(any_of(incidents_), draw_victim());
    });
    advance(30s);
    if (!settles) return report;
    ending = true;
    faults_ = {};
    weather_ = {};
    for (const auto& process : processes_) process->client().set_weather({});
    // The longest rest after a failed promotion is 30 s, but few runs need that long.
    // A replica may still be stalled for some seconds, and then waits up to 5 s to follow again.
    advance(16s);
    for (int i = 0; i < 12 && !failed() && !is_calm(); ++i) advance(5s);
    if (!failed()) checker_.check_settled();
    return report;
  }

  void limit_to(std::vector<Incident> incidents) {
    incidents_ = std::move(incidents);
    weather_ = {};
  }

  void limit_lag(std::int64_t max_lag) {
    for (Replica& replica : replicas_) replica.config.max_lag = max_lag;
  }

  // Keeps the seed's weather and failing hooks, unless start_calm() follows.
  void use_copies(std::int64_t copies) {
    replication_.emplace(*this, replicas_, copies);
    const bool loses_data = world.chance(1, 4);
    for (Replica& replica : replicas_) {
      replica.config.copies = copies;
      replica.config.max_lag = election::kAnyLag;
      // If only such a replica has kept the last writes, nobody may lead without an operator.
      if (loses_data) replica.config.never_leads = false;
    }
    // A loss of data needs a site that is whole, which the other incidents seldom leave.
    if (loses_data) {
      incidents_ = {Incident::stall, Incident::data_loss, Incident::data_loss, Incident::data_loss,
                    Incident::power_cut};
      return;
    }
    incidents_ = {Incident::stall, Incident::stall, Incident::power_cut, Incident::kill};
    for (const Incident kind :
         {Incident::illness, Incident::hand_over, Incident::step_down, Incident::maintenance,
          Incident::quit, Incident::cold_start, Incident::cut, Incident::restart, Incident::full,
          Incident::power_cut}) {
      if (world.chance(1, 2)) incidents_.push_back(kind);
    }
  }

  // Call it after use_copies(). A loss of data is left out, because it may destroy the only copy.
  void allow_going_alone() {
    for (Replica& replica : replicas_) replica.reports_copies = replica.notes.can_set_copies = true;
    std::erase(incidents_, Incident::data_loss);
    incidents_.insert(incidents_.end(), 2, Incident::go_alone);
  }

  // The rest is for tests that cause each event themselves. This one starts an election without
  // faults, and by default returns when the candidates' first TTL is over.
  void start_calm(election::Rank max_lag, Duration length = 6s) {
    faults_ = {};
    weather_ = {};
    for (Replica& replica : replicas_) {
      replica.config.max_lag = max_lag;
      replica.config.preempts = replica.config.never_leads = false;
    }
    tend_replicas();
    advance(length);
  }
  // Call it before start_calm(). Each new process can then tell that its predecessor is gone.
  void set_ttl(Duration ttl) {
    for (Replica& replica : replicas_) {
      election::CandidateConfig& config = replica.config;
      config.ttl = ttl;
      config.stop_margin = ttl / 5;
      config.requeue_delay = ttl / 2;
      config.is_absent_here = [](std::int64_t) { return true; };
      config.is_gone = [](const std::string&, std::int64_t) { return true; };
    }
  }
  // The machine stays off until power_on().
  static void power_off(Replica& replica) {
    if (replica.process != nullptr) replica.process->kill();
    replica.is_off = replica.is_retired = true;
    replica.takes_writes = false;
  }
  static void power_on(Replica& replica) {
    replica.is_off = replica.is_retired = false;
    replica.starts_at = {};
  }
  // The service restarts empty.
  static void erase_data(Replica& replica) {
    replica.log.clear();
    replica.position = 0;
    replica.source = nullptr;
    replica.takes_writes = false;
  }
  // Returns how long it takes until a leader has been announced.
  Duration await_leader(Duration limit) {
    const Instant began = world.now();
    const auto leads = [this] {
      return leader() != nullptr && snapshot().ready && snapshot().is_head(leader()->promoted_on);
    };
    while (!leads() && world.now() < began + limit && !failed()) advance(10ms);
    return world.now() - began;
  }
  Replica* leader() {
    const auto found = std::ranges::find(replicas_, true, &Replica::takes_writes);
    return found == replicas_.end() ? nullptr : &*found;
  }
  // Ends the leader's process for good. Returns how long it takes until another has been promoted.
  Duration fail_over(Duration limit) {
    Replica* former = leader();
    former->is_retired = true;
    former->process->quit();
    const Instant began = world.now();
    while ((leader() == former || leader() == nullptr) && world.now() < began + limit &&
           !failed()) {
      advance(10ms);
    }
    return world.now() - began;
  }
  std::deque<Replica>& replicas() { return replicas_; }
  const election::Snapshot& snapshot() const { return checker_.snapshot(); }
  void step_down() { befall(Incident::step_down, replicas_.front()); }
  // These two return why the command has failed, or "" if it has succeeded.
  std::string try_step_down() {
    return run_command<election::HandOverMachine>(
        election::HandOverConfig{.name = kElectionName, .steps_down = true});
  }
  std::string try_go_alone() {
    return run_command<election::GoAloneMachine>(election::GoAloneConfig{.name = kElectionName});
  }
  // Whether the leader gets a write acknowledged within a second.
  bool accepts_writes() {
    const std::size_t before = replication_.value().acknowledged_writes();
    advance(1s);
    return replication_.value().acknowledged_writes() > before;
  }
  void force_to_lead(const Replica& replica) {
    operate<election::HandOverMachine>(
        election::HandOverConfig{
            .name = kElectionName, .successor = replica.config.value, .force = true},
        [](const Result<HandOver>&) {});
  }
  void hand_over_to(const Replica& replica) {
    operate<election::HandOverMachine>(
        election::HandOverConfig{.name = kElectionName, .successor = replica.config.value},
        [](const Result<HandOver>&) {});
  }
  Replica& replica_at(std::size_t place) {
    return replica_named(snapshot().queue.at(place).kv.value);
  }
  void remember_absentee(const std::string& name) {
    const election::Entry record{.process = {.label = name, .host = name}, .candidate = name};
    apply(Put{.key = election::Keys(kElectionName).records + name, .value = record.encode()});
  }
  void remember(const election::History& history) {
    apply(history.put(election::Keys(kElectionName).history));
  }
  // The checker does not hear of it, because these tests break a pause on purpose.
  void set_paused(bool paused, Duration wait = 1s) {
    operate<election::PauseMachine>(
        election::PauseConfig{.name = kElectionName, .resumes = !paused},
        [](const Result<PauseChange>& change) { EXPECT_TRUE(change); });
    advance(wait);
  }
  // Returns why it was refused; empty: it was not.
  std::string try_resume(bool force) {
    const auto refusal = std::make_shared<std::string>("no answer");
    operate<election::PauseMachine>(
        election::PauseConfig{.name = kElectionName, .resumes = true, .force = force},
        [refusal](const Result<PauseChange>& change) {
          *refusal = change ? "" : change.error().message;
        });
    advance(10s);
    return *refusal;
  }
  void set_drained(const Replica& replica, bool is_drained) {
    const std::string key = election::Keys(kElectionName)
                                .drain({.process = {.label = replica.config.value,
                                                    .host = replica.config.process.host}});
    is_drained ? apply(Put{.key = key, .value = "host=" + replica.config.value + "\n"})
               : apply(Delete{.key = key});
  }
  void wipe() { lose_store(true); }
  void back_up() { backup = server.store(); }
  void restore() {
    checker_.on_restore();
    restore_store(server, backup.value(), false);
  }
  // It leads as etcdctl does, once it is the head of the queue.
  void add_foreigner(Duration ttl) {
    EXPECT_TRUE(server.grant(ttl, 7));
    apply(Put{.key = std::string(kElectionName) + "/7", .value = "foreign", .lease = 7});
  }
  // For events that the checker knows nothing of.
  void stop_checking() { checks_ = false; }

 private:
  void check() override { checker_.check(); }

  Replica& replica_named(const std::string& value) {
    return replicas_.at(std::stoul(value.substr(value.find('-') + 1)));
  }

  bool is_calm() const {
    return !in_maintenance_ && checker_.snapshot().acting_leader() != nullptr &&
           checker_.quiet_for() > 4s;
  }

  // Leaders write, followers replicate with some delay, and ended processes are started again.
  void tend_replicas() {
    if (replication_) {
      replication_->advance();
      replication_->check_upstreams(snapshot());
    }
    for (Replica& replica : replicas_) {
      if (replica.takes_writes && !replication_ && !replica.has_fixed_position) ++replica.position;
      const Replica* source = replication_ ? nullptr : replica.source;
      if (source != nullptr && source->source == nullptr && world.now() >= replica.stalled_until &&
          world.chance(1, 2)) {
        replica.position = std::max(replica.position, source->position);
      }
      if (replica.process == nullptr && !replica.is_retired &&
          (ending || world.now() >= replica.starts_at))
        start(replica);
    }
    world.after(100ms, [this] { tend_replicas(); });
  }

  void start(Replica& replica) {
    const auto find = [this](const std::string& value) {
      // Nobody can follow a foreigner, whose place the first replica takes here.
      return &(value == "foreign" ? replicas_.front() : replica_named(value));
    };
    processes_.push_back(std::make_unique<ReplicaProcess>(
        server, weather_, replica,
        ReplicaProcess::Surroundings{faults_,
                                     [this](const auto& of, const auto& order) {
                                       if (checks_) checker_.on_order(of, order);
                                       if (replication_ &&
                                           order.kind == election::Order::Kind::lead)
                                         replication_->on_lead(of);
                                     },
                                     find, sessions_lost_}));
  }

  // The leader, more often than not.
  Replica& draw_victim() {
    for (Replica& replica : replicas_) {
      if (replica.takes_writes && world.chance(1, 2)) return replica;
    }
    return any_of(replicas_);
  }

  void befall(Incident incident, Replica& victim) {
    switch (incident) {
      case Incident::stall:
        any_of(replicas_).stalled_until = world.now() + world.between(500ms, 10s);
        return;
      case Incident::illness:
        victim.healthy = false;
        return world.after(world.between(1s, 6s), [&victim] { victim.healthy = true; });
      case Incident::hand_over:
      case Incident::step_down:
        return operate<election::HandOverMachine>(
            election::HandOverConfig{.name = kElectionName,
                                     .successor = any_of(replicas_).config.value,
                                     .steps_down = incident == Incident::step_down,
                                     .force = world.chance(1, 4) && !replication_},
            [this](const Result<HandOver>& done) {
              if (done) count("hand-overs");
            });
      case Incident::maintenance:
        return pause();
      case Incident::quit:
        if (victim.process != nullptr) victim.process->quit();
        return;
      case Incident::kill:
        if (victim.process != nullptr) victim.process->kill();
        return;
      case Incident::cold_start:
        if (checker_.quiet_for() < 2s) return;
        for (Replica& replica : replicas_) befall(Incident::kill, replica);
        return;
      case Incident::cut:
        for (Replica& replica : replicas_) {
          if (replica.process == nullptr || (&replica != &victim && world.chance(1, 3))) continue;
          replica.process->client().cut_off(world.between(3s, 8s));
        }
        return;
      case Incident::restart:
        return restart_store(server, world.between(50ms, 8s));
      case Incident::full:
        return fill_store(server, world.between(50ms, 5s));
      case Incident::wipe:
      case Incident::restore:
        lose_store(incident == Incident::wipe);
        return;
      case Incident::loss_with_crashes:
        return lose_store_and_crash(any_of(replicas_));
      case Incident::power_cut:
        if (victim.is_off) return;
        count("power cuts");
        power_off(victim);
        return world.after(world.between(500ms, 12s), [&victim] { power_on(victim); });
      case Incident::data_loss:
        return lose_data(victim);
      case Incident::go_alone:
        return operate<election::GoAloneMachine>(election::GoAloneConfig{.name = kElectionName},
                                                 [this](const Result<GoneAlone>& done) {
                                                   if (done) count("leaders gone alone");
                                                 });
    }
  }

  // The promise ends where all copies are destroyed, so the losses come one at a time.
  void lose_data(Replica& victim) {
    if (in_maintenance_ || operations_ > 0 || !replication_.value().is_whole() ||
        checker_.quiet_for() < 3s || snapshot().queue.size() + 1 < replicas_.size()) {
      return;
    }
    count("data lost");
    erase_data(victim);
    victim.down_until = world.now() + 5s;
  }

  // Only a maximum lag promises anything here, and only if `survivor` is back within a TTL.
  void lose_store_and_crash(Replica& survivor) {
    // A backup from before a pause would show the leader's new process a term to be demoted.
    const bool is_wiped = in_maintenance_ || world.chance(2, 3);
    if (!survivor.config.max_lag || !is_store_settled() || !lose_store(is_wiped)) return;
    count("stores lost with crashes");
    for (Replica& replica : replicas_) {
      if (&replica == &survivor || world.chance(1, 3)) {
        replica.process->client().cut_off(world.between(1ms, replica.config.ttl / 2));
      } else {
        replica.process->kill();
        replica.starts_at = world.now() + world.between(0ms, 500ms);
      }
    }
  }

  bool lose_store(bool is_wiped) {
    if (!is_wiped && !backup) {
      backup = server.store();
      return false;
    }
    if (checker_.quiet_for() < 1s || operations_ > 0) return false;
    count(checker_.snapshot().history.pause ? "stores lost in a pause" : "stores lost");
    checker_.on_restore();
    is_wiped ? wipe_store(server, false)
             : restore_store(server, std::exchange(backup, std::nullopt).value(), false);
    lost_store_at_ = world.now();
    return true;
  }

  void pause() {
    if (std::exchange(in_maintenance_, true)) return;
    operate<election::PauseMachine>(election::PauseConfig{.name = kElectionName},
                                    [this](const Result<PauseChange>& change) {
                                      if (change) checker_.on_paused(*change);
                                      world.after(world.between(1ms, 10s), [this] { resume(); });
                                    });
  }

  void resume() {
    const bool force = world.chance(1, 3);
    if (!is_store_settled()) return world.after(1s, [this] { resume(); });
    checker_.on_resuming();
    operate<election::PauseMachine>(
        election::PauseConfig{.name = kElectionName, .resumes = true, .force = force},
        [this, force, asked_at = world.now()](const Result<PauseChange>& change) {
          if (!change) return world.after(1s, [this] { resume(); });
          checker_.on_resumed(*change, force, asked_at);
          in_maintenance_ = false;
        });
  }

  // An operator who has just replaced the store waits until the candidates have found it.
  bool is_store_settled() const { return world.now() > lost_store_at_ + 6s; }

  template <class Machine, class Config>
  std::string run_command(Config config) {
    const auto error = std::make_shared<std::optional<std::string>>();
    operate<Machine>(
        std::move(config), [error](const auto& done) { *error = done ? "" : done.error().message; },
        1min);
    while (!*error && !failed()) advance(10ms);
    return error->value_or("the simulation has failed");
  }

  template <class Machine, class Config>
  void operate(Config config, std::function<void(Result<typename Machine::Value>)> done,
               Duration timeout = 15s) {
    if (!is_store_settled()) return done(Error{Errc::unavailable, "the store is new"});
    RecipeProcess& process = *processes_.emplace_back(
        std::make_unique<RecipeProcess>(server, weather_, false, sessions_lost_));
    config.deadline = process.executor().now() + timeout;
    ++operations_;
    const auto driver = std::make_shared<machine::OperationDriver<Machine>>(
        process.client(), std::make_shared<Machine>(std::move(config)),
        [this, done = std::move(done)](Result<typename Machine::Value> result) {
          --operations_;
          done(std::move(result));
        });
    operators_.push_back(driver);
    driver->start();
  }

  bool smooth_;
  std::deque<Replica> replicas_;
  FailoverChecker checker_;
  std::optional<SynchronousReplication> replication_;
  Weather weather_;
  ServiceFaults faults_;
  std::vector<Incident> incidents_;
  bool checks_ = true;
  bool in_maintenance_ = false;
  int operations_ = 0;  // that are under way
  Instant lost_store_at_{};
  int sessions_lost_ = 0;
  std::vector<std::unique_ptr<RecipeProcess>> processes_;
  std::vector<std::shared_ptr<void>> operators_;
};

// For a directed case: it passes on a few seeds, and finds each of the bugs.
inline void expect_rule_holds(const SeedRun& run, const std::vector<PlantedBug>& bugs) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    for (const auto& violation : run(seed).violations) ADD_FAILURE() << violation;
  }
  expect_bugs_found(3, run, bugs);
}

}  // namespace conclave::sim
