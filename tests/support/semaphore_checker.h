#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_terms.h"
#include "conclave/session/turn/claim.h"
#include "conclave/store/types.h"

#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// Counts of a run, which prove that it has tested something.
struct SemaphoreTally {
  int granted = 0;
  int ended = 0;    // waits without a grant
  int refused = 0;  // tries
  int too_heavy = 0;
  int failures = 0;  // counted towards the budget
  int freezes = 0;   // by the budget
  int new_limits = 0;
  int taken_up = 0;
  int sessions_lost = 0;
  int passes = 0;         // waiters that were let in before older ones
  int batches = 0;        // revisions that have admitted several waiters
  int zone_batches = 0;   // waiters with a zone that another has admitted
  int confirmations = 0;  // of reservations
  // The longest time for which there was room for the first waiter at the gate, and the longest
  // from an admission until its process knew. Only a run without faults can bound them.
  Duration longest_stall{};
  Duration longest_wake_up{};
};

// Checks the store's history, and what the processes believe, against the promises.
//
// - When somebody is let in, the semaphore is not frozen, and the sum of the holders' weights is
//   within the limit of that revision, for its zone too.
// - No two holders have the same id or the same slot, and each knows its own slot. A holder does
//   not queue as well.
// - A waiter is let in only after those who were at the gate when it asked, unless room is left for
//   them all, and the first waiter of its batch has waited half a second.
// - A batch admits nobody before an older waiter of the same zone.
// - A permit is granted only when it is no longer a reservation, and is durable if it should be.
// - Each run that failed is counted once, and only such runs are. No run counts as overdue before
//   its time has truly passed, whatever the wall clocks show.
// - A permit that is valid() by its process's clock has its key in the store, unless an operator
//   took it. Paused processes are no exception.
// - A try is refused only if, at some revision during it, there was no room after those who waited.
class SemaphoreChecker {
 public:
  // `now`: the true time. `report` takes each violation.
  SemaphoreChecker(std::string_view name, std::function<Instant()> now,
                   std::function<void(const std::string&)> report);

  // Takes what one revision has changed; revisions come in order, from the first on.
  void changed(const std::vector<Event>& events);
  // `slot`: as the process was told. `executor`: that of the process.
  void granted(const std::shared_ptr<session::Claim>& permit, std::int64_t slot,
               const SimExecutor& executor);
  void check_form(const session::Claim& permit, bool durable);
  void released(const session::Claim& permit, const Result<void>& result);
  // Call one of these right after the contender has started.
  void asks(const semaphore::PermitTerms& terms);
  void tries(const std::shared_ptr<semaphore::PermitTerms>& terms);
  void try_ended(const std::shared_ptr<semaphore::PermitTerms>& terms, bool refused);
  void check_held();
  // An operator deletes this permit.
  void no_longer_held(const std::string& key, std::int64_t create_revision) {
    taken_.emplace(key, create_revision);
  }
  void fail(const std::string& what) { report_(what); }

  const std::map<std::string, semaphore::Holder>& holders() const { return holders_; }
  const semaphore::Keys& keys() const { return keys_; }
  // Runs without a holder that nobody has counted.
  std::vector<std::string> uncounted() const;
  SemaphoreTally tally;
  std::map<std::string, Duration> clock_errors;  // how far each host's wall clock is ahead

 private:
  void waiter_changed(const Event& event);
  bool may_refuse(const semaphore::PermitTerms& terms) const;
  void check_admission(const semaphore::Holder& admitted);
  void check_order(const semaphore::Holder& admitted, Instant batch_asked_at);
  void check_zone_order(const std::string& left_key, std::int64_t created);
  void measure_stall();
  void check_count(const semaphore::StoredLimit& before,
                   const std::map<std::string, semaphore::Run>& runs_before);

  std::function<Instant()> now_;
  std::function<void(const std::string&)> report_;
  semaphore::Keys keys_;
  semaphore::StoredLimit limit_;
  std::map<std::string, semaphore::Holder> holders_;    // by key
  std::map<std::string, semaphore::Run> runs_;          // by key
  std::multiset<std::string> waiters_;                  // by the end of their keys
  std::map<std::string, std::int64_t> waiter_weights_;  // by key
  std::set<std::shared_ptr<semaphore::PermitTerms>> tries_with_room_;
  struct Held {
    std::weak_ptr<session::Claim> permit;
    const SimExecutor* executor;
  };
  std::vector<Held> held_;
  std::set<std::pair<std::string, std::int64_t>> taken_;  // keys and their create revisions
  using Gate = std::map<std::string, std::int64_t>;       // the waiters' create revisions, by key
  Gate gate_;
  Gate zone_queues_;
  std::set<std::string> left_their_zones_;                           // tickets
  std::map<std::string, std::pair<Instant, Gate>> gate_at_request_;  // by the contender's nonce
  std::map<std::string, Instant> admitted_at_;                       // by the holder's key
  std::string could_enter_;  // the first key at the gate, if it has room
  Instant could_enter_since_{};
};

}  // namespace conclave::sim
