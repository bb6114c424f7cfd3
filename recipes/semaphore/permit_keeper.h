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

// After an outage, waiters pause this long, so that holders can restore permits that were lost.
inline constexpr std::chrono::seconds kReinstatementGrace{5};

// Keeps a permit that is pinned to a host in the store, through outages and without a lease.
// Semaphores and rollouts use different keys, so each has a subclass that reads and writes them.
// Run it with machine/operation.h. It fails with not_held if the permit was revoked, with cancelled
// or unavailable after give_up(), and with the store's refusal unless the goal is `keep`.
//
// The keeper polls every second, because a watch may stay silent when the store is wiped or
// restored. The admission has written a second key, the receipt, which only the holder deletes. If
// the permit is gone but its receipt exists, an operator, a deadline or another host revoked it.
//
// If both keys are gone, either the holder has finished or the store has lost the permit. The
// host's disk may be out of date, so the store decides: each admission stores a growing number for
// its id, which is never deleted. If the stored number is missing or lower, data was lost.
// The keeper then writes the permit back, even above the limit, because the host is still working.
class PermitKeeper {
 public:
  enum class Goal : std::uint8_t {
    confirm,  // the keeper ends when the store shows the permit
    keep,     // the keeper runs until an error occurs
    record,   // the keeper ends when the store has the job's result
  };

  struct Reinstated {};  // the store had lost the permit, and the keeper has written it back
  struct Polling {};     // the keeper is about to read the store
  // The permit has changed, and the host must save this new state to its disk.
  struct Save {
    std::string record;
    std::int64_t create_revision = 0;  // when the permit's key was created; `record` omits this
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
  // Fires when the keeper finds the permit revoked. The token fires even while the thread that
  // handles the keeper's reports is blocked on the disk.
  std::stop_token lost() const { return lost_.get_token(); }
  // These say which requests were sent to the store. Call them only after the keeper has ended.
  bool has_reinstated() const { return has_reinstated_; }
  bool has_sent_result() const { return has_sent_result_; }

 protected:
  static constexpr Duration kPollInterval = std::chrono::seconds(1);

  struct Evidence {
    bool held = false;
    bool receipt = false;
    // The permit must not be written back, for example because the store already has the job's
    // result, or a later admission with the same id.
    bool superseded = false;
  };
  enum class Request : std::uint8_t { none, read, update, reinstatement, result };

  explicit PermitKeeper(Goal goal) : goal_(goal) {}

  virtual Txn read_request() const = 0;
  // Parses and saves the response to read_request(), for use by the next three functions.
  virtual Result<Evidence> take_snapshot(machine::Clocks clocks, const TxnResult& answer) = 0;
  // on_held() and reinstate() must call send(), wait() or end(), or the keeper would stall.
  virtual void on_held(machine::Clocks clocks) = 0;
  virtual void reinstate(machine::Clocks clocks) = 0;
  // Called if the permit is gone. If the job is over, it calls send() or end() and returns true.
  virtual bool conclude(machine::Clocks clocks) = 0;
  virtual void on_updated(std::int64_t /*revision*/) {}
  virtual std::string why_revoked() const = 0;

  // A request may arrive late or twice, so `txn` must compare the state that it is based on.
  void send(Instant now, Request request, Txn txn);
  // Reads the store again after kPollInterval, or at once if `key` is deleted after `revision`.
  void wait(Instant now, const std::string& key, std::int64_t revision);
  void report(Fact fact) { actions_.emplace_back(std::move(fact)); }
  void end(Result<void> result);

  Goal goal() const { return goal_; }
  // True if a write of the job's result has failed in a way that leaves its outcome unknown.
  bool is_result_in_doubt() const { return result_in_doubt_; }
  // True if the user lacked the rights to write the permit back. The keeper then tries once more.
  bool was_denied() const { return was_denied_; }

 private:
  void read(Instant now);
  void decide(machine::Clocks clocks, const TxnResult& answer);
  void on_error(Instant now, const Error& error);
  void end_outage();

  Goal goal_;
  Request pending_ = Request::none;
  bool stale_ = false;  // the permit was deleted after the pending read was sent
  bool revoked_ = false;
  bool result_in_doubt_ = false;
  bool has_reinstated_ = false;
  bool has_sent_result_ = false;
  bool was_denied_ = false;
  bool ended_ = false;
  std::string watched_{};
  std::optional<Error> outage_{};
  // The pauses are short, so that a lost permit is restored before kReinstatementGrace ends.
  Backoff backoff_{kPollInterval / 10, kPollInterval / 2};
  Instant read_at_ = Instant::max();
  std::stop_source lost_{};
  std::vector<Action> actions_{};
};

}  // namespace conclave::semaphore
