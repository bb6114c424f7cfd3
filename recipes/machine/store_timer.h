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
// gone, or when this process has seen the key for the whole duration. The second rule is needed
// because etcd restarts all leases when its Raft leader changes. A timer never expires early.

// Returns the put that starts or restarts the timer `key`. Add it directly to the `success` branch
// of a transaction, and send that with send_txn(). Otherwise the store refuses the put.
Put start_timer(std::string key, std::chrono::milliseconds length);
// If `op` is a put from start_timer() that has no lease yet, returns the TTL that it needs.
std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op);

// Like Store::txn(), but first grants leases for the timers that the transaction starts. If a
// compare fails, it revokes those leases. Otherwise it revokes the old lease of each timer that was
// restarted, or deleted with `prev_kv`, unless that lease is shared. Driver and session::commit()
// send every transaction through this function.
void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done);

// Tracks which timers are still running. It does no I/O, and gets the time from its caller.
class TimerWatch {
 public:
  // Records the timer keys that a read has returned at `now`, and forgets all other timers.
  void observe(const std::vector<KeyValue>& timers, Instant now);

  // Call this if the store may have been unreachable. The next observe() then extends each running
  // timer by the time since the previous observe(), so that an outage does not make timers expire.
  void note_outage() { has_outage_ = true; }

  // Whether the timer was running at the last observe(). Returns false for an unknown key.
  bool is_running(std::string_view key) const;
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
