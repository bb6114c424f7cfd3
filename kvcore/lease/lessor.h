#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/base/result.h"
#include "conclave/lease/lock_queues.h"

namespace conclave::lease {

inline constexpr std::int64_t kMinTtlS = 1;
inline constexpr std::int64_t kMaxTtlS = 9'000'000'000;

struct Granted {
  std::int64_t id = 0;
  std::int64_t ttl_s = 0;  // the TTL that was granted; at least kMinTtlS
};

struct Renewed {
  std::int64_t id = 0;
  std::int64_t ttl_s = 0;  // 0: no such lease

  friend bool operator==(const Renewed&, const Renewed&) = default;
};

struct Revoked {
  std::int64_t id = 0;
  std::vector<std::string> keys;  // sorted
};

struct TimeToLive {
  std::int64_t granted_ttl_s = 0;
  std::int64_t remaining_s = 0;   // whole seconds, rounded down; 0 if due
  std::vector<std::string> keys;  // sorted; empty unless asked for
};

// A change to the stored leases; goes to the leases table in the batch that carries the applied
// index.
struct RecordWrite {
  std::string key;                   // the id, 8 bytes, big-endian
  std::optional<std::string> value;  // absent: erase
};

// What is stored of a lease.
struct Record {
  std::int64_t id = 0;
  std::int64_t granted_ttl_s = 0;
  std::int64_t expiry_ms = 0;

  friend bool operator==(const Record&, const Record&) = default;
};

RecordWrite encode_record(const Record& record);
// Errc::corrupt: not a lease record. Errc::refused: stored in an unknown version of the form.
Result<Record> decode_record(std::string_view key, std::string_view value);
// Into the order of their keys in the store.
void sort_records(std::vector<Record>& records);

// The leases, as replicated state: grant, renew, revoke and expire are log entries, so that a
// lease's remaining time survives leader changes and restarts.
//
// Caveat: every time here is *cluster time* in milliseconds: the timestamp of the log entry being
// applied or, for queries outside apply, the owner's estimate of it. The lessor reads no clock.
// Cluster time never goes back.
//
// A lease ends only by revoke() or expire(), never by the mere passing of time: it can be renewed
// until its expire entry is applied. expire() checks each lease against its own expiry, so a
// renewal that came first in the log always wins, and an expire entry of a deposed leader does no
// harm.
//
// Deterministic; not thread-safe; does not block. The keys of a lease are not stored with it: they
// are in the key-value records, and the owner calls attach() for each of them after a start.
class Lessor {
 public:
  using Keys = std::set<std::string, std::less<>>;
  using Expiry = std::pair<std::int64_t, std::int64_t>;  // time in ms, and id of the lease

  // Grants a lease. A TTL below kMinTtlS (also 0 and negative ones) is raised to it. `id` must not
  // be 0: the server draws one before it proposes. Refusals: lease_ttl_too_large, lease_exists.
  api::Reply<Granted> grant(std::int64_t id, std::int64_t ttl_s, std::int64_t now_ms);
  // Returns one answer for each id, in their order.
  std::vector<Renewed> renew(std::span<const std::int64_t> ids, std::int64_t now_ms);
  // Ends the lease; the caller has to delete its keys, in one revision. Refusals: lease_not_found.
  api::Reply<Revoked> revoke(std::int64_t id);
  // Ends those of `ids` whose expiry is at or before `now_ms`, and ignores the others and unknown
  // ones. Returns the ended leases in the order of `ids`.
  std::vector<Revoked> expire(std::span<const std::int64_t> ids, std::int64_t now_ms);

  // Whether expire() would end the lease.
  bool is_due(std::int64_t id, std::int64_t now_ms) const;
  // Detaches and returns the lowest key of the lease; nothing if it has none or does not exist. So
  // a lease with many keys can be emptied in steps before it is ended.
  std::optional<std::string> take_key(std::int64_t id);

  // Both do nothing if the lease does not exist, or if the key is already attached or detached.
  void attach(std::int64_t id, std::string_view key);
  void detach(std::int64_t id, std::string_view key);

  bool exists(std::int64_t id) const { return leases_.contains(id); }
  // The keys that are attached to the lease; null if there is no such lease.
  const Keys* keys(std::int64_t id) const {
    const auto lease = leases_.find(id);
    return lease == leases_.end() ? nullptr : &lease->second.keys;
  }
  // Returns whether test(keys) is true for the keys of every lease.
  template <class Test>
  bool all_keys(Test test) const {
    return std::all_of(leases_.begin(), leases_.end(),
                       [&](const auto& lease) { return test(lease.second.keys); });
  }
  std::size_t size() const { return leases_.size(); }
  const LockQueues& locks() const { return locks_; }
  // Empty if there is no such lease.
  std::optional<TimeToLive> time_to_live(std::int64_t id, bool with_keys,
                                         std::int64_t now_ms) const;
  // Calls visit(const Expiry&) for the leases from `first` on, in the order of their expiry, until
  // visit() returns false. A renewal moves a lease towards the end of that order, never back.
  template <class Visit>
  void visit_by_expiry(const Expiry& first, Visit visit) const {
    for (auto lease = by_expiry_.lower_bound(first); lease != by_expiry_.end(); ++lease) {
      if (!visit(*lease)) return;
    }
  }
  // At most `max` leases whose expiry is at or before `now_ms`, the longest overdue first. The
  // leader proposes to expire them.
  std::vector<std::int64_t> due(std::int64_t now_ms, std::size_t max) const;
  std::optional<std::int64_t> next_expiry_ms() const;

  // The leases that changed since the last call, each once in its latest state, by id.
  std::vector<RecordWrite> take_writes();
  // All leases, in no order. They lie side by side, so that a snapshot copies a million of them in
  // milliseconds.
  const std::vector<Record>& records() const { return records_; }
  // Restores a stored lease at start. Errors: those of decode_record().
  Result<void> restore(std::string_view key, std::string_view value);

 private:
  struct Lease {
    std::size_t place = 0;  // in records_
    Keys keys;
  };

  bool add(const Record& record);  // false: the id is taken
  Revoked remove(std::unordered_map<std::int64_t, Lease>::iterator lease);

  std::unordered_map<std::int64_t, Lease> leases_;
  std::vector<Record> records_;
  std::set<Expiry> by_expiry_;
  std::set<std::int64_t> changed_;
  LockQueues locks_;
};

}  // namespace conclave::lease
