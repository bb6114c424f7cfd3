#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"

namespace conclave::semaphore {

// After an outage, waiters wait this long, so that hosts at work can write their permits back.
inline constexpr std::chrono::seconds kReinstatementGrace{5};

// Keeps the store in step with a permit that is pinned to a host. It needs no lease, and no outage
// ends it. Semaphores and rollouts store their permits under different keys, so each has a subclass
// that reads and writes them. This is an operation; see machine/operation.h.
//
// The keeper reads the permit every second, because a store that was wiped or restored need not end
// a watch. The admission has written a receipt beside the permit, which only the holder deletes. So
// if the permit is gone, the receipt tells why:
//
//   permit   receipt
//   there    there     It is held. The keeper brings the store up to date, or records the result.
//   gone     there     An operator, a deadline or another host has revoked it.
//   gone     gone      The result is recorded, or the store has lost the permit.
//
// The host's record cannot tell the last two cases apart, because it may be old: a write has
// failed, or the disk was rolled back. So each admission also leaves a number in the store, which
// grows with every admission of the same id and outlasts the result. Only a store that lacks this
// admission's number has gone back. The keeper then writes the permit back, even above the limit,
// because the host is at work.
//
// Errors: not_held: the permit was revoked; cancelled or unavailable after give_up(); a refusal by
// the store, unless the goal is `keep`.
class PermitKeeper {
 public:
  enum class Goal : std::uint8_t {
    confirm,  // ends when the store shows the permit
    keep,     // ends only with an error
    record,   // ends when the store has the result
  };

  // The store had lost the permit, and has it again.
  struct Reinstated {};
  // The keeper is about to read the store.
  struct Polling {};
  // The permit has changed, and the host has to write this to its disk.
  struct Save {
    std::string record;
    std::int64_t create_revision = 0;  // of the permit's key; it is no part of the record
    std::optional<std::string> checkpoint{};
  };
  using Value = void;
  using Fact = std::variant<machine::Outage, machine::OutageOver, Reinstated, Polling, Save,
                            machine::Ended<void>>;
  using Action = std::variant<machine::SendTxn, machine::StartWatch, Fact>;

  PermitKeeper(const PermitKeeper&) = delete;
  PermitKeeper& operator=(const PermitKeeper&) = delete;
  virtual ~PermitKeeper() = default;

  void start(machine::Clocks clocks) { read(clocks.now); }
  void give_up(machine::Clocks clocks, bool cancelled);
  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(machine::Clocks clocks, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const { return read_at_; }
  // Fires when the keeper finds the permit revoked. Unlike a fact, it does not wait for a thread
  // that is blocked on the disk.
  std::stop_token lost() const { return lost_.get_token(); }
  // What this keeper has sent to the store. Call them only after it has ended.
  bool has_reinstated() const { return has_reinstated_; }
  bool has_sent_result() const { return has_sent_result_; }

 protected:
  static constexpr Duration kPollInterval = std::chrono::seconds(1);

  // What one read of the store says about the permit.
  struct Evidence {
    bool held = false;
    bool receipt = false;
    // The permit must not be written back, for example because the store knows of its outcome or of
    // a later admission.
    bool superseded = false;
  };
  enum class Request : std::uint8_t { none, read, update, reinstatement, result };

  explicit PermitKeeper(Goal goal) : goal_(goal) {}

  virtual Txn read_request() const = 0;
  // Keeps the answer for the three functions below, one of which is called next.
  virtual Result<Evidence> take_snapshot(machine::Clocks clocks, const TxnResult& answer) = 0;
  // Each of them goes on with send(), wait() or end().
  virtual void on_held(machine::Clocks clocks) = 0;
  // For a permit that is gone. Returns false, and does nothing, unless its run is over.
  virtual bool conclude(machine::Clocks clocks) = 0;
  virtual void reinstate(machine::Clocks clocks) = 0;
  virtual void on_updated(std::int64_t /*revision*/) {}
  // The text of the error not_held.
  virtual std::string why_revoked() const = 0;

  // A request may arrive late or twice, so `txn` must compare whatever it was made from.
  void send(Instant now, Request request, Txn txn);
  // The store is up to date at `revision`. Reads again soon, or at once if `key` is deleted.
  void wait(Instant now, const std::string& key, std::int64_t revision);
  void report(Fact fact) { actions_.emplace_back(std::move(fact)); }
  void end(Result<void> result);

  Goal goal() const { return goal_; }
  // Whether a request with the result went unanswered, and so may have been carried out.
  bool is_result_in_doubt() const { return result_in_doubt_; }
  // Whether the user has lacked the rights for a reinstatement. The keeper then tries once more.
  bool was_denied() const { return was_denied_; }

 private:
  void read(Instant now);
  void decide(machine::Clocks clocks, const TxnResult& answer);
  void on_error(Instant now, const Error& error);
  void end_outage();

  Goal goal_;
  Request pending_ = Request::none;
  bool stale_ = false;    // the permit was deleted after the pending read was sent
  bool revoked_ = false;  // according to the latest read
  bool result_in_doubt_ = false;
  bool has_reinstated_ = false;
  bool has_sent_result_ = false;
  bool was_denied_ = false;
  bool ended_ = false;
  std::string watched_{};
  std::optional<Error> outage_{};
  // Short, so that the permit is back within kReinstatementGrace.
  Backoff backoff_{kPollInterval / 10, kPollInterval / 2};
  Instant read_at_ = Instant::max();
  std::stop_source lost_{};
  std::vector<Action> actions_{};
};

}  // namespace conclave::semaphore
