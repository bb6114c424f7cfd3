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

// Durations that the store measures, so that no host's wall clock can shorten them.
//
// A timer is a key whose lease is as long as the duration and is never renewed. A record with a
// deadline or a soak names its timer, and one transaction writes both. The time is over when the
// key is gone. etcd restarts all leases when its Raft leader changes, so the time is also over for
// a process that has itself seen the same timer for the whole duration. Both ways can be late, but
// never early.

// The operation that starts the timer `key`, or starts it again. It must stand directly in the
// `success` branch of a transaction that is sent by send_txn(). A store refuses it otherwise.
Put start_timer(std::string key, std::chrono::milliseconds length);
// The TTL of the lease that `op` still needs; nullopt unless it is a put of start_timer().
std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op);

// Like Store::txn(), but first grants the leases of the timers that the transaction starts. It
// revokes them if a compare fails. It also revokes the lease of a timer that the transaction starts
// again, or deletes with `prev_kv`. The driver of every machine and session::commit() send their
// transactions this way.
void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done);

// Tells which timers are still running. Pure. A process that reads only once can use a new object.
class TimerWatch {
 public:
  // `timers` are the timer keys that a read has returned at `now`. The watch forgets all others.
  void observe(const std::vector<KeyValue>& timers, Instant now);

  // As of the last observe(). A timer that was not among its keys is over.
  bool is_running(std::string_view key) const;
  // When to read again, because a running timer is over by then even if its key is still there.
  // Instant::max(): no timer is running.
  Instant next_end() const;

 private:
  struct Watched {
    LeaseId lease = 0;  // a timer that was started again has another lease
    Instant end{};
  };

  std::map<std::string, Watched, std::less<>> watched_{};
  Instant observed_at_{};
};

}  // namespace conclave::machine
