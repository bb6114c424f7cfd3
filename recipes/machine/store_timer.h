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
// A timer is a key on a lease that is never renewed, and whose TTL is the timer's duration. Write
// it in the same transaction as the record that needs a deadline. The timer expires when its key is
// gone. etcd restarts all leases when its Raft leader changes, so a process also treats a timer as
// expired once it has seen the key for the whole duration. A timer can be late but never early.

// Returns the put that starts or restarts the timer `key`. Add it directly to the `success` branch
// of a transaction, and send that with send_txn(). Otherwise the store refuses the put.
Put start_timer(std::string key, std::chrono::milliseconds length);
// If `op` is a put from start_timer() that has no lease yet, returns the TTL that it needs.
std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op);

// Like Store::txn(), but first grants a lease for each timer that the transaction starts. It then
// revokes unused leases: the new ones if a compare fails, and the old ones of timers that were
// restarted or deleted with `prev_kv`. Driver and session::commit() always use this function.
void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done);

// Tracks which timers are still running. It does no I/O, and gets the time from its caller.
class TimerWatch {
 public:
  // Records the timer keys that a read has returned at `now`, and forgets all other timers.
  void observe(const std::vector<KeyValue>& timers, Instant now);

  // Call this if the store was or may have been unreachable. Running timers are then extended by
  // the time between the last observe() and the next, because their owners could not write either.
  void note_outage() { has_outage_ = true; }

  // Whether the timer was running at the last observe(). It is false if that call lacked the key.
  bool is_running(std::string_view key) const;
  // Returns the earliest time at which a running timer expires, or Instant::max() if none runs.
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
