#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/failover/candidate/candidate_machine.h"

#include "tests/sim/recipes/simulation.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {

inline constexpr const char* kElectionName = "db";
inline constexpr const char* kMaster = "services/db/leader";
inline constexpr const char* kReplicas = "services/db-replica/";

election::Snapshot snapshot_of(const election::Keys& keys, const ModelStore& store);

// How the services of a run behave. Chances are in hundredths.
struct ServiceFaults {
  std::uint64_t promotion_fails = 0;
  std::uint64_t demotion_fails = 0;
  std::uint64_t following_fails = 0;
  std::uint64_t slow = 0;
};

// The true state of one candidate's service.
struct ServiceState {
  election::CandidateConfig config;  // with the present health and rank
  bool awaits_rank = config.rank_changes;
  bool gone = false;   // crashed or finished
  Instant awake_at{};  // the end of its last pause; Instant::max() during one
  // From the order to lead until the demotion has succeeded.
  std::optional<election::Order> term{};
  std::optional<election::StopReason> stop{};  // the latest order to stop in that term
  bool promoted = false;                       // and the demotion has not begun
  bool demotion_failed = false;
  bool prepares = false;        // from the order to prepare until its answer, or the next term
  bool is_prepared = false;     // the last preparation in this term has succeeded
  std::string follows{};        // the key of the leader
  std::int64_t last_fence = 0;  // of the orders to lead and to follow
  int terms = 0;
  // Of a service with a guardian; these hold also while the candidate is paused or killed.
  bool undemoted = false;    // a promotion has begun, and no demotion has succeeded since
  std::string acts_on{};     // its key, until the demotion has begun and the command is gone
  std::string demotes_on{};  // its key, during a first demotion that has begun in time
};

// Compares the orders that services get with the true history of the store, and holds each against
// the promises of an election. In a `smooth` run network and store have no faults and no process
// pauses, so what a candidate gives up on after a time-out must succeed, too.
class ElectionChecker {
 public:
  ElectionChecker(Simulation& simulation, bool smooth);

  ServiceState& add(election::CandidateConfig config);
  // Each before the service acts on it.
  void on_order(const ServiceState& service, const election::Order& order);
  void on_acting(const ServiceState& service, const std::string& key);
  void on_promoted(const std::string& key) { promoted_.insert(key); }
  void on_hand_over(const std::string& successor, const Result<HandOver>& result);
  // The key is about to go without a warning, by an operator.
  void excuse(const std::string& key) { excused_.insert(key); }
  // Another cluster is about to take the store's place, with the data of `backup`.
  void on_restore(const ModelStore& backup);
  // After each event of the world.
  void check();
  // Long after the last fault. The leader must not have changed for the time `rest`.
  void check_settled(Duration rest);
  static constexpr Duration kRest = std::chrono::seconds(5);
  bool has_just_seen_preemption() const { return server_.world().now() - preempted_at_ < kRest; }
  void fail(const std::string& what) { simulation_.fail(what); }
  void count(const std::string& what) { simulation_.count(what); }

  const election::Snapshot& snapshot() const { return snapshot_; }
  bool checks_ranks = true;
  int unused_sessions_lost = 0;  // for RecipeProcess; candidates open their own sessions

 private:
  void on_lead(const ServiceState& service, const election::Order& order);
  void on_stop(const ServiceState& service, election::StopReason reason);
  void on_revision();
  void on_request(const election::Signal& request);
  void on_new_head(const election::Snapshot& before);
  void on_removed(const election::Place& place, const election::Snapshot& before);
  void note_rivals();
  void check_requeueing();
  void check_registry();
  void check_preemptors(const ServiceState& leader);
  void check_stopped(const std::string& key);
  void note_request(const ModelStore& store);
  const ServiceState* in_term(const std::string& key) const;
  bool is_announced(const election::Announcement& announcement) const;
  bool has_lease(LeaseId lease) const;

  Simulation& simulation_;
  ModelServer& server_;
  bool smooth_;
  bool was_restored_ = false;
  election::Keys keys_{kElectionName};
  std::deque<ServiceState> services_;
  election::Snapshot snapshot_;
  std::optional<election::Signal> request_;  // pending, to whichever leader
  // Sets of keys in the queue.
  std::set<std::string> excused_;
  std::set<std::string> lost_turns_;  // by a restore, until their leases would have ended
  std::set<std::string> foreigners_;
  std::set<std::string> led_;
  std::set<std::string> promoted_;
  std::set<std::string> asked_;   // to hand over
  std::set<std::string> given_;   // the turn was passed or handed over to them
  std::set<std::string> chosen_;  // by an operator
  // The revision of the request for which a key's term was last stopped.
  std::map<std::string, std::int64_t> stopped_for_;
  // For each head: who could be given the turn all the while, with the lowest rank it has shown.
  std::map<std::string, std::map<std::string, election::Rank>> rivals_;
  // Of the last restore: its leases, and until when those who have lost a session by it must wait.
  std::map<LeaseId, Instant> restored_leases_;
  std::map<const ServiceState*, Instant> requeue_at_;
  int preemptions_in_a_row_ = 0;  // in which a changing rank took part
  Instant head_since_{};
  Instant preempted_at_{};
  std::set<LeaseId> expired_;  // the store ends them within a second
};

}  // namespace conclave::sim
