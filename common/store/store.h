#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/store/executor.h"
#include "conclave/store/monitor.h"
#include "conclave/store/types.h"

namespace conclave {

// The member that answered, and the store's revision at that time.
struct ResponseHeader {
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  std::int64_t revision = 0;
  std::uint64_t raft_term = 0;
};

// One message of a watch. `kind` tells what has happened and which of the other fields are set.
struct WatchNotice {
  enum class Kind : std::uint8_t {
    created,   // the store has accepted the watch at `revision`
    events,    // all events of one or more revisions, up to `revision`; a revision is never split
    progress,  // every event up to `revision` has been delivered
    // The watch has ended, because the store does not have the events before `compact_revision`:
    // they were compacted, or another store has taken the place of the one that was watched;
    // `error` says which. Read the keys again.
    compacted,
    failed,  // the watch has ended for another reason, which is in `error`
  };
  Kind kind = Kind::events;
  std::int64_t revision = 0;
  std::int64_t compact_revision = 0;
  std::vector<Event> events{};
  Error error{};
  ResponseHeader header{};  // of the store's reply; empty if the client itself made the notice
};

// A running watch. Destroying the handle ends the watch; nothing is delivered after that.
class WatchHandle {
 public:
  virtual ~WatchHandle() = default;
};

// An acknowledged renewal. The server counts `ttl` from the moment at which it renewed the lease.
// That was after `sent_at`, so the lease surely lives until sent_at + ttl.
struct Renewal {
  Instant sent_at;
  Duration ttl;
  ResponseHeader header{};
};

struct Grant {
  LeaseId id = 0;
  Duration ttl{};  // the server may give more than was asked for
  Instant sent_at;
};

struct LeaseInfo {
  Duration remaining{};  // below 0: there is no such lease
  Duration granted{};
  std::vector<std::string> keys;
};

// Any etcd v3 store, asynchronously: the port on which the recipes run. Client::store() gives one
// over gRPC; the simulations have others.
//
// Threads: call it from the executor's tasks only. Every callback is a task of its own: it runs
// once, after the call has returned, and at `deadline` at the latest.
//
// Lifetime: a recipe may leave a last task on the executor when it is destroyed. If you implement a
// Store, keep it alive until the tasks posted so far have run, as Client does.
//
// Errors of a mutation (put, erase, txn with a write, compact, grant, revoke): Errc::unavailable
// means that it was surely not carried out; Errc::unknown_outcome that it was sent and no answer
// came. A mutation is sent again only if it is proven that the first sending was not carried out.
// Reads are sent again, to other endpoints too, until the deadline, and then end with
// Errc::unavailable or Errc::timed_out. An error that the store itself answers carries its text,
// and its ErrorReason if one fits.
class Store {
 public:
  template <class T>
  using Done = std::function<void(Result<T>)>;

  virtual ~Store() = default;

  virtual Executor& executor() CONCLAVE_LIFETIME_BOUND = 0;
  // The id of the cluster that answered last; 0: none has answered yet. It changes when another
  // cluster, restored from a backup perhaps, has taken the place of the first. Leases and locks of
  // the first mean nothing there.
  virtual std::uint64_t cluster_id() const { return 0; }

  virtual void get(Get get, Instant deadline, Done<GetResult> done) = 0;
  virtual void put(Put put, Instant deadline, Done<PutResult> done) = 0;
  virtual void erase(Delete erase, Instant deadline, Done<DeleteResult> done) = 0;
  virtual void txn(Txn txn, Instant deadline, Done<TxnResult> done) = 0;
  // Returns the store's revision.
  virtual void compact(std::int64_t revision, bool physical, Instant deadline,
                       Done<std::int64_t> done) = 0;

  // If `id` is 0, the server chooses one. A caller that chooses the id can tell whether a grant
  // succeeded after losing the response: the server refuses to grant the same id twice.
  virtual void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) = 0;
  virtual void revoke(LeaseId id, Instant deadline, Done<void> done) = 0;
  // Renews the lease once. Errc::not_found: the lease has expired or was revoked.
  virtual void renew(LeaseId id, Instant deadline, Done<Renewal> done) = 0;
  virtual void lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) = 0;
  virtual void leases(Instant deadline, Done<std::vector<LeaseId>> done) = 0;

  // After a lost connection the watch goes on by itself, on another endpoint if need be, from the
  // revision after the last one delivered: no event is lost and none comes twice. It ends only with
  // a notice `compacted` or `failed`.
  virtual std::unique_ptr<WatchHandle> watch(Watch watch,
                                             std::function<void(const WatchNotice&)> sink) = 0;

  // Null if this store collects neither events nor counters.
  virtual Monitor* monitor() CONCLAVE_LIFETIME_BOUND { return nullptr; }

  // How long a write may need at present, to judge by the recent ones; 0: not known. The recipes
  // give each attempt at least this time, so that they make progress on a slow cluster.
  virtual Duration write_timeout() const { return {}; }

  // The prefix that this store puts before every key; empty: none. Callers never add it to a key.
  // They need it only to name local files, and to name a key's full name in a message. It never
  // changes, so any thread may ask. A Store that wraps another one should pass this call on.
  virtual std::string_view key_namespace() const CONCLAVE_LIFETIME_BOUND { return {}; }

  // Whether the server is known to need a call of its own for each transaction, as etcd does. A
  // session with many locks then merges their transactions.
  virtual bool lacks_batches() const { return false; }
};

}  // namespace conclave
