#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/store/store.h"

namespace conclave::machine {

// Timers that the store measures, so that a wrong wall clock on a host cannot shorten them.
//
// A timer is a key whose lease has the timer's duration and is never renewed. It is written in the
// same transaction as the record that needs a deadline. The timer has expired when its key is gone.
// etcd restarts all leases when its Raft leader changes, so a process also treats a timer as
// expired after seeing it for its whole duration. Either way, a timer can be late but never early.

// Returns the put that starts or restarts the timer `key`. Add it directly to the `success` branch
// of a transaction, and send that with send_txn(). Otherwise the store refuses the put.
Put start_timer(std::string key, std::chrono::milliseconds length);
// Returns the TTL of the lease that `op` still needs, or nullopt if `op` is not from start_timer().
std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op);

// Like Store::txn(), but first grants the leases for the timers that the transaction starts, and
// revokes them if a compare fails. It also revokes the old lease of a timer that is restarted, or
// deleted with `prev_kv`. Driver and session::commit() send all transactions through this function.
void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done);

// Tracks which timers are still running. It does no I/O, and gets the time from its caller.
class TimerWatch {
 public:
  // Records the timer keys that a read has returned at `now`, and forgets all other timers.
  void observe(const std::vector<KeyValue>& timers, Instant now);

  // Call it when the store has not answered, or this process could not have noticed that. The time
  // from the last observe() to the next one then does not count, since nobody could report in it.
  void note_outage() { has_outage_ = true; }

  // Whether the timer was running at the last observe(). A timer that was not read has expired.
  bool is_running(std::string_view key) const;
  // Returns when the next timer's full duration will have passed, or Instant::max() if none runs.
  Instant next_end() const;

 private:
  struct Watched {
    LeaseId lease = 0;  // a different lease means that the timer was restarted
    Instant end{};
  };

  std::map<std::string, Watched, std::less<>> watched_{};
  Instant observed_at_{};
  bool has_outage_ = false;
};

}  // namespace conclave::machine
