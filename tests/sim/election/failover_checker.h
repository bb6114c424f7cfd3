#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "tests/sim/election/replica.h"

namespace conclave::sim {

// Holds each choice of a leader against the data that the replicas really have, and each pause
// against its promise. The rules that only prefer a candidate are checked in `smooth` runs alone,
// in which a decision is never based on a snapshot that is seconds old.
class FailoverChecker {
 public:
  FailoverChecker(Simulation& simulation, const std::deque<Replica>& replicas, bool smooth)
      : simulation_(simulation), server_(simulation.server), replicas_(replicas), smooth_(smooth) {}

  void on_order(const Replica& replica, const election::Order& order);
  void on_paused(const PauseChange& change);
  void on_resuming() { is_paused_ = false; }
  void on_resumed(const PauseChange& change, bool was_forced, Instant asked_at);
  void on_restore();
  // After each event of the world.
  void check();
  // Long after the last fault.
  void check_settled();

  const election::Snapshot& snapshot() const { return snapshot_; }
  // How long nothing has changed but positions.
  Duration quiet_for() const { return now() - memory_changed_at_; }

 private:
  void on_lead(const Replica& replica, const election::Order& order);
  void check_max_lag(const Replica& replica, const std::string& key);
  void check_preference(const Replica& replica, const election::Signal& given);
  void note_leader();
  bool is_in_sync(const Replica& replica) const;
  const election::Place* place_of(const Replica& replica) const;
  Instant now() const { return server_.world().now(); }

  Simulation& simulation_;
  ModelServer& server_;
  const std::deque<Replica>& replicas_;
  bool smooth_;
  election::Keys keys_{kElectionName};
  election::Snapshot snapshot_;
  Instant memory_changed_at_{};
  std::set<std::string> led_;                      // keys
  std::map<election::TermId, Instant> recorded_;   // from when a process must know these terms
  std::map<LeaseId, Instant> opened_at_;           // when a session's first key came
  std::map<std::string, Instant> queued_at_;       // by key
  std::map<std::string, Instant> hindered_until_;  // by key
  std::map<const Replica*, Instant> last_queued_;  // the last time that it had a key
  std::map<std::string, election::Signal> given_;  // by key
  std::set<std::string> handed_over_;  // the keys to which a demoted leader has given the turn

  // The last term that the store has shown as promoted.
  const Replica* leader_ = nullptr;
  std::string leader_key_;
  std::optional<Instant> ended_at_;
  std::int64_t mark_ = 0;            // the leader's position that the store had at the end
  std::int64_t final_position_ = 0;  // its true position then
  bool was_restored_ = false;        // since that term began

  // A leader without a maximum lag that has told the store of a demotion which still fails.
  const Replica* undemoted_ = nullptr;

  bool is_paused_ = false;
  const Replica* paused_leader_ = nullptr;
  std::optional<Fence> paused_fence_;  // nullopt: it has no leader, or the store was replaced
};

}  // namespace conclave::sim
