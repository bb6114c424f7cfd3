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
#include "conclave/machine/store_timer.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::semaphore {

// After an outage, waiters pause this long, so that holders can write lost permits back.
inline constexpr std::chrono::seconds kReinstatementGrace{5};

// A state machine that monitors a permit without a lease, and writes the permit back if the store
// loses it. Semaphores and rollouts each have a subclass. Run it with machine/operation.h. It fails
// with not_held if the permit was revoked. After give_up(), it fails with cancelled or unavailable.
// A permanent store error also makes it fail, unless the goal is Goal::keep.
//
// The keeper polls every second, because a watch may not notice that the store was wiped or
// restored. Each permit has a second key, the receipt, which only the holder deletes. If the
// permit's key is gone but the receipt still exists, somebody else has revoked the permit.
//
// If both keys are gone, either the holder has finished or the store has lost data. To tell which,
// the keeper reads a third key, which records the latest permit granted to this holder's id. If
// that key is missing or names an older permit, the store has lost data. The keeper then writes the
// permit back, even if that exceeds the limit, because the holder is still working.
class PermitKeeper {
 public:
  enum class Goal : std::uint8_t {
    confirm,  // finish once a read shows that the permit is held
    keep,     // keep monitoring until the permit is revoked or give_up() is called
    record,   // finish once the job's result is stored
  };

  struct Reinstated {};  // the store had lost the permit, and the keeper has written it back
  struct Polling {};     // the keeper is about to read the store
  // The permit has changed, and the caller must save this new state to its disk.
  struct Save {
    std::string record;
    std::int64_t create_revision = 0;  // `record` does not include the key's create revision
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
  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& response);
  void on_watch(machine::Clocks clocks, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const { return read_at_; }
  // Returns a token that fires when the permit is found to be revoked. It fires even if the thread
  // that handles this object's events is blocked on disk I/O.
  std::stop_token lost() const { return lost_.get_token(); }
  // Whether the keeper tried to write the permit back, or to store the job's result. Call these
  // functions only after the keeper has reported Ended.
  bool has_reinstated() const { return has_reinstated_; }
  bool has_sent_result() const { return has_sent_result_; }

 protected:
  static constexpr Duration kPollInterval = std::chrono::seconds(1);

  struct Evidence {
    bool held = false;
    bool receipt = false;
    // True if the permit must not be written back, for example because the store already has the
    // job's result, or because a newer permit was granted for the same id.
    bool superseded = false;
  };
  enum class Request : std::uint8_t { none, read, update, reinstatement, result };

  explicit PermitKeeper(Goal goal) : goal_(goal) {}

  virtual Txn read_request() const = 0;
  // Parses the response to read_request(). The subclass keeps the result for the functions below.
  virtual Result<Evidence> take_snapshot(machine::Clocks clocks, const TxnResult& response) = 0;
  // on_held() and reinstate() must call send(), wait() or end(), or the keeper would stall.
  virtual void on_held(machine::Clocks clocks) = 0;
  virtual void reinstate(machine::Clocks clocks) = 0;
  // Called when the permit is gone. If the job is over, it must call send() or end(), and return
  // true. Otherwise it must return false.
  virtual bool conclude(machine::Clocks clocks) = 0;
  virtual void on_updated(std::int64_t /*revision*/) {}
  virtual std::string why_revoked() const = 0;

  // Sends `txn`. The caller must add compares, so that a late or duplicate delivery is harmless.
  void send(Instant now, Request request, Txn txn);
  // Reads the store again after kPollInterval, or at once if `key` is deleted after `revision`.
  void wait(Instant now, const std::string& key, std::int64_t revision);
  void report(Fact event) { actions_.emplace_back(std::move(event)); }
  void end(Result<void> result);

  Goal goal() const { return goal_; }
  // True if a write of the job's result has failed in a way that leaves its outcome unknown.
  bool is_result_in_doubt() const { return result_in_doubt_; }
  // True if an attempt to write the permit back has failed with permission_denied.
  bool was_denied() const { return was_denied_; }

  machine::TimerWatch timers_{};

 private:
  void read(Instant now);
  void decide(machine::Clocks clocks, const TxnResult& response);
  void on_error(Instant now, const Error& error);
  void end_outage();

  Goal goal_;
  Request pending_ = Request::none;
  bool stale_ = false;  // the watch reported a deletion after the pending read was sent
  bool revoked_ = false;
  bool result_in_doubt_ = false;
  bool has_reinstated_ = false;
  bool has_sent_result_ = false;
  bool was_denied_ = false;
  bool ended_ = false;
  std::string watched_{};
  std::optional<Error> outage_{};
  // Retry quickly, so that a lost permit is written back before kReinstatementGrace ends.
  Backoff backoff_{kPollInterval / 10, kPollInterval / 2};
  LastingRefusal lasting_refusal_;
  Instant read_at_ = Instant::max();
  std::stop_source lost_{};
  std::vector<Action> actions_{};
};

}  // namespace conclave::semaphore
