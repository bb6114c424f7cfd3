#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/store_timer.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/permit_requests.h"
#include "conclave/semaphore/permit_terms.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

struct PermitConfig {
  Demand demand;
  LeaseId lease = 0;
  std::uint64_t nonce = 0;
  bool only_if_free = false;          // else it ends with would_block
  Instant deadline = Instant::max();  // of the wait
  Duration hold_for{};                // for a durable permit; then it is overdue. 0: no deadline
  std::shared_ptr<PermitTerms> terms = std::make_shared<PermitTerms>();
};

// Errors: invalid_argument, naming the option.
Result<PermitConfig> permit_config(const std::string& name, const SemaphoreOptions& semaphore,
                                   const PermitOptions& options);

// A claim whose machine is a PermitMachine. The session adds its lease and a nonce.
std::shared_ptr<session::Claim> make_permit(std::shared_ptr<session::SessionCore> session,
                                            PermitConfig config);

// The machine of one contender for a semaphore.
//
// A contender reads the store. If nobody waits and its weight fits, one transaction admits it.
// Otherwise it queues in its zone. A zone's first waiter moves to the gate when the zone has room,
// and the gate's first waiter is admitted when the semaphore has room. The admission transaction
// checks that the limit is unchanged and nobody was admitted since the read. So the holders' total
// weight never exceeds the limit in force at the latest admission.
//
// - The gate is one queue for all zones, so a contender with a large weight gets its turn. Only the
//   first of a zone that has room stands there, so a zone at its cap does not delay the others.
// - Whoever waits watches the next older waiter and its own key. The first of a zone watches the
//   deletions of the zone's holders, the first at the gate those of all. So a release wakes two at
//   most, however long the queue is. An event never decides: it makes the contender look again
//   or, if no failures are counted, try an admission that compares what the event has shown.
// - Until it settles (claim_machine.h) it watches only what is ahead of it.
// - If an answer does not come, the contender reads the state, to see whether it has been admitted.
// - The first at the gate counts the runs that have failed, and freezes the semaphore when its
//   budget is spent. The first of a zone counts the zone's holders that are overdue.
// - A try is refused if there is no room for it after the older waiters. Otherwise it queues like
//   the others. If the queue does not move, its first may be dead, so the try goes past it.
// - While the store is full, a contender that stands in a queue stays there and tries again.
class PermitMachine final : public session::ClaimMachine {
 public:
  // The watches, in order: the predecessor's key (the holders' keys if we are first), our own key,
  // and the limit.
  static constexpr session::WatchId kAhead{0};
  static constexpr session::WatchId kOwnKey{1};
  static constexpr session::WatchId kLimit{2};
  static constexpr session::WatchId kLateGate{3};  // a delayed request may put us at the gate
  static constexpr session::WatchId kTimers{4};    // of the holders' deadlines

  explicit PermitMachine(PermitConfig config);

  void start(session::Moment moment) override;
  void on_watch(session::Moment moment, session::WatchId watch, const WatchNotice& notice) override;
  void on_timer(session::Moment moment) override;
  void on_session_lost(const Error& reason) override;
  void release() override;

  Instant timer() const override;

  const std::string& key() const override { return requests_.holder_key(); }
  bool outlives_session() const override { return config_.demand.durable; }

 private:
  enum class Asked : std::uint8_t {
    look,
    admission_at_once,
    entry,
    gate,
    place,
    admission,
    takeover,
    holder,
  };

  void ask(Instant now, Asked asked, Txn txn);
  // Reads the own key while it holds, and otherwise the state at its level.
  void look(Instant now);
  void on_answer(session::Moment moment, const Result<TxnResult>& answer) override;
  void note_unanswered(const Error& error);
  void wait_for_room(Instant now, const Error& error);
  // The holder that this contender becomes if its permit began at `since_ms`.
  Holder new_holder(const Reading& seen, std::int64_t since_ms, std::int64_t now_ms) const;
  // Counts the failures in `picture` or, if there are none, sets the timer to the next deadline and
  // returns false.
  bool count_failures(session::Moment moment, const Reading& seen, const StoredLimit& limit,
                      const Picture& picture);
  Result<StoredLimit> limit_in_force(const Reading& seen);

  void on_reading(session::Moment moment, const Reading& seen);
  void decide_outside(session::Moment moment, const Reading& seen);
  // For a try that is not first. Returns false if it may go on as if it were.
  bool try_behind_others(Instant now, const Reading& seen, const StoredLimit& limit);
  void refuse_try(const StoredLimit& limit);
  void decide_in_zone(session::Moment moment, const Reading& seen, const StoredLimit& limit);
  void decide_at_gate(session::Moment moment, const Reading& seen, const StoredLimit& limit);
  // `left`: holders that have gone since the reading.
  void admit(session::Moment moment, const Reading& seen, const StoredLimit& limit,
             const std::vector<std::string>& left = {});
  bool admit_on_events(session::Moment moment, const std::vector<Event>& events);
  void own_keys_gone(session::Moment moment);
  void take_up(session::Moment moment, const Reading& seen, const Holder& earlier);
  bool asked_for_permit() const;
  void grant(session::Moment moment, std::int64_t create_revision, std::int64_t revision);
  void on_holder_read(session::Moment moment, const Result<TxnResult>& answer);
  void holder_gone(const std::string& what);

  // The change that a waiter waits for. Until it happens, another read would show nothing new.
  struct Obstacle {
    std::string why;     // "is full"
    std::string first;   // the deletion of a key from here …
    std::string end{};   // … to here; empty: of `first` alone
    bool limit = false;  // or another limit
  };
  void sleep(Instant now, const Reading& seen, const Obstacle& obstacle);
  void watch(session::WatchId id, Watch watch, std::int64_t after);
  void stop_watch(session::WatchId id);
  void watch_ahead(const Obstacle& obstacle, const Reading& seen);
  void settle(Instant now);

  void leave(Error error) override;
  void remove_own_keys();
  void remove_key(const std::string& key, bool late);
  session::RemoveKey removal_of_holder(RunEnd run_end) const;
  void settle_abandoned(const Result<TxnResult>& answer) override;
  void end(Error error);

  PermitConfig config_;
  PermitRequests requests_;
  Level level_ = Level::outside;
  bool agreed_ = false;               // the demand has been found to agree with the stored limit
  std::int64_t create_revision_ = 0;  // of the holder's key

  // Which keys may exist. An unanswered request may create its key later (`late`).
  bool queued_ = false;  // own keys were seen in the queues
  bool late_entry_ = false;
  bool late_gate_ = false;
  bool late_holder_ = false;
  bool has_run_ = false;              // the admission writes a run
  std::optional<Run> earlier_run_{};  // the run that the admission replaces

  std::map<session::WatchId, std::string> watched_;  // the start key of each watch
  std::int64_t seen_revision_ = 0;                   // of the last reading
  std::int64_t woken_revision_ = 0;                  // of the last event
  std::string obstacle_{};                           // Obstacle::first, as last reported

  // For a try: the oldest ticket ahead of it, and since when that has been the oldest.
  std::string oldest_ticket_{};
  Instant oldest_since_{};

  bool in_long_queue_ = false;
  // The reading by which it waits at the gate, if only the holders are in its way.
  std::optional<Reading> full_{};

  Asked asked_ = Asked::look;
  // The next deadline of a holder, for the first at the gate; the end of its patience, for a try.
  Instant overdue_at_ = Instant::max();
  machine::TimerWatch timers_{};
};

}  // namespace conclave::semaphore
