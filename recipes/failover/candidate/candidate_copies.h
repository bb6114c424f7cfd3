#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_position.h"
#include "conclave/failover/candidate/candidate_role.h"

namespace conclave::election {

// With --copies, tracks whether this candidate has unreplicated writes (rules/alone.h), and carries
// out --go-alone. The steps are always taken in this order:
//
//   1. An operator stores the request.
//   2. The leader stores that it has unreplicated writes, so that no replica leads without them.
//   3. The leader orders its service to commit alone.
//   4. When enough replicas have caught up and can acknowledge, the leader deletes the request.
//   5. The leader orders its service to wait for replicas again.
//   6. The leader reads its position. When enough replicas have reached it, step 2 is undone.
//
// If the service reports too few copies without an order, only steps 2 and 6 happen. So whenever
// the service may commit alone by our order, the candidate says that it has unreplicated writes.
class CandidateCopies {
 public:
  CandidateCopies(CandidateContext& context, const CandidateHistory& history,
                  CandidatePosition& position, const CandidateRole& role)
      : context_(context), history_(history), position_(position), role_(role) {}

  // Call this after every input, before add_to().
  void advance(Instant now);
  // Sends the order that is due, if any. `is_entry_stored` is true once the store has our status
  // with the fields from the latest add_to().
  void send_order(Instant now, bool is_entry_stored);
  void on_answer(Instant now, bool succeeded);
  void on_promoted();
  // Call this once the service has followed a leader, which resets its data and its --go-alone.
  void on_followed() { facts_ = {}; }

  void add_to(Entry& entry) const;
  void check_invariants() const;

 private:
  // A position of this leader that its replicas have to reach.
  struct Goal {
    std::uint64_t serial = 0;  // the number of the query that reads `position`
    Instant since{};
    Rank position{};
  };

  bool leads() const;
  void load();
  void note_request(Instant now, const Snapshot& snapshot);
  bool expects_departure(Instant now, const Snapshot& snapshot);
  bool is_goal_reached(Instant now, const Snapshot& snapshot);
  void delete_request(Instant now, const Snapshot& snapshot);

  CandidateContext& context_;
  const CandidateHistory& history_;
  CandidatePosition& position_;
  const CandidateRole& role_;

  Entry::Alone facts_;
  bool has_loaded_ = false;     // we have looked for the state that an earlier process stored
  bool counts_copies_ = false;  // the service has reported its number of copies at some time
  std::int64_t request_ = 0;    // the revision of the request to go on alone, or 0 if none applies
  // While the service works on an order: the value of `request_` when that order was sent.
  std::optional<std::int64_t> ordered_for_;
  Instant order_at_{};
  Instant delete_at_{};
  std::optional<Goal> goal_;
  // Maps the status key of each replica that has been running since --go-alone to the time when the
  // replica began to fail, or to nullopt if it is not failing.
  std::map<std::string, std::optional<Instant>> staying_;
  Instant expects_departure_until_{};
  std::string wait_text_;  // why --go-alone stays in force, unless a replica merely lags
};

}  // namespace conclave::election
