#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/kv.pb.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/mvcc/compaction_hashes.h"
#include "conclave/mvcc/events.h"
#include "conclave/mvcc/index/key_index.h"
#include "conclave/mvcc/overlay.h"
#include "conclave/mvcc/revision.h"
#include "conclave/mvcc/storage.h"

namespace conclave::mvcc {

class HashWalk;

// Whether a lease exists at this point of the log.
using LeaseChecker = std::function<bool(std::int64_t lease_id)>;

// The effect of a change on leases: `key` now belongs to lease `attached`, and no longer to
// `detached`; 0 is no lease.
struct LeaseChange {
  std::string key;
  std::int64_t detached = 0;
  std::int64_t attached = 0;

  friend bool operator==(const LeaseChange&, const LeaseChange&) = default;
};

// The result of one applied request. Its writes are not in it; they are in the pending batch.
template <class Response>
struct Applied {
  Response response;    // its header has only the revision
  SharedEvents events;  // null if nothing changed, and then there is no new revision either
  std::vector<LeaseChange> lease_changes;
};

// The multi-version key-value state of a node: every revision since the last compaction.
//
// Caveats
// - Deterministic: the same requests in the same order give the same replies, events, records and
//   hashes on every node, however much each has committed to its disk or physically compacted.
// - Requests must have passed validate.h. The store checks only what depends on the state. A
//   refused request has changed nothing.
// - A storage read that fails is final: the call answers Refusal::corrupt, failure() is set from
//   then on, take_batch() returns no more batches, and the owner has to stop the node. The state
//   must not be used any further.
//
// Values are in the storage. In memory are the key index and the *overlay*, which holds the writes
// that the storage has not committed yet; reads look there first. A write reaches the disk like
// this:
//
//   store.put(request, leases);        // any number of changes, with add_write() between them
//   auto batch = store.take_batch();   // to the committing thread: storage.commit(*batch)
//   store.put(other, leases);          // more changes may be applied meanwhile
//   store.batch_committed();           // after commit() returned: the overlay lets go of it
//
// Threads: one (the core's). The batches handed out are immutable and may go to another thread.
// Lifetime: `storage` must outlive the store. Blocks only in storage reads.
class Store {
 public:
  explicit Store(const Storage& storage);
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  ~Store();

  // Rebuilds the key index from the records. Call it once, before anything else. Errors: those of
  // the storage; Errc::corrupt if a record is missing or cannot be read.
  Result<void> load();

  // The revision of the last change; 1 in an empty store.
  std::int64_t current_revision() const { return current_; }
  // The oldest revision that can be read or watched. -1 before the first compaction, as in etcd.
  std::int64_t compact_revision() const { return compacted_; }
  const Storage& storage() const { return *storage_; }
  const CompactionHashes& compaction_hashes() const { return hashes_; }
  // Includes deleted keys that are not compacted yet.
  std::size_t key_count() const { return index_.size(); }
  const std::optional<Error>& failure() const { return failure_; }

  // Replaces the whole state by that of `other`, which was just loaded from a snapshot. No walk may
  // be in progress. Writes that are not committed yet are dropped. From now on the store uses the
  // storage of `other`.
  void take_over(Store&& other);

  // Calls `visit` for every live key that has a lease, so that the lessor can be rebuilt after
  // load().
  void visit_attached(
      const std::function<void(std::int64_t lease_id, std::string_view key)>& visit) const;

  // About what it takes to look at the keys that exist in a range (KeyTree::weigh()), and an upper
  // bound for the length of their values. The second looks at each key.
  std::size_t weigh(const KeyRange& range, std::size_t max) const {
    return index_.weigh(range, max);
  }
  std::uint64_t value_bytes(const KeyRange& range) const;

  // Reads. Refusals: compacted, future_revision. range() reads everything in one call, however
  // much it is; the walks of walk.h read in steps.

  api::Reply<etcdserverpb::RangeResponse> range(const etcdserverpb::RangeRequest& request) const;
  // Sets the size above which responses are refused as too large. The default is about the 2 GiB
  // that Protocol Buffers can encode.
  void set_response_bytes_max(std::uint64_t bytes) { response_bytes_max_ = bytes; }
  // The value that `key` had just before main revision `revision`, for an event's prev_kv. Empty if
  // the key had none, or if that revision is compacted.
  std::optional<mvccpb::KeyValue> value_before(std::string_view key, std::int64_t revision) const;
  // Whether `key` was put or deleted at `revision` or later. `revision` must not be compacted.
  bool has_changed_since(std::string_view key, std::int64_t revision) const;
  // The events of the revisions in [from, current], oldest first, as far as they still have
  // records: at most `max_revisions` revisions and not many more than `max_bytes` bytes. A revision
  // is never split. `next` is the revision to go on from; current + 1 if nothing is left. `from`
  // must not be below the compact revision. A revision with too many events is not held, and ends
  // the page; an EventWalk reads it.
  struct EventPage {
    std::vector<SharedEvents> revisions;
    std::int64_t next = 0;
  };
  api::Reply<EventPage> events_from(std::int64_t from, std::size_t max_revisions,
                                    std::uint64_t max_bytes) const;
  void set_held_events_max(HeldEventsMax max) { held_events_max_ = max; }

  // Changes. Deletions and transactions are carried out in steps, by write_walk.h.
  //
  // Refusals: lease_not_found; key_not_found (ignore_value or ignore_lease on an absent key).
  api::Reply<Applied<etcdserverpb::PutResponse>> put(const etcdserverpb::PutRequest& request,
                                                     const LeaseChecker& leases);
  // The same, but fills in the caller's response, if there is one.
  api::Reply<Applied<std::monostate>> put(const etcdserverpb::PutRequest& request,
                                          const LeaseChecker& leases,
                                          etcdserverpb::PutResponse* response);
  // Makes `revision` the oldest that can be read, at once. compaction_step() removes the records
  // later. Refusals: compacted (also for the compact revision itself), future_revision.
  api::Reply<etcdserverpb::CompactionResponse> compact(
      const etcdserverpb::CompactionRequest& request);
  // Makes the newest revision higher by `count`, with everything older compacted. For a store that
  // has lost its latest revisions: clients may have seen them, so their numbers must not be used
  // again.
  void skip_revisions(std::int64_t count);

  // Whether the storage still has records that nobody can read any more. Records that a walk holds
  // do not count.
  bool compaction_pending() const {
    return hashes_.next() != nullptr || index_.removal_pending(removable());
  }
  // The same for the records that the compaction at `revision`, which has been applied, has to
  // remove.
  bool compaction_pending(std::int64_t revision) const { return index_.removal_pending(revision); }
  // Does about `max_work` steps of the work that a compaction has left: first it takes the hash at
  // the compact revision, which still needs the records; then it adds their erasure to the pending
  // batch. Returns how many records it erased. A deletion made at the compact revision itself
  // stays, because a watch may start there.
  std::size_t compaction_step(std::size_t max_work);
  // Whether the next step works on the hash. Such steps read every record, and few callers ever ask
  // for the hash.
  bool hashes_next() const;

  // Writing to the storage.

  // Adds a write of the owner (applied index, leases, …) to the pending batch; it must not be in
  // Table::records.
  void add_write(Write write);
  // The writes that give a new store, made from a snapshot, its revision, compact revision and
  // hashes. `revision` may be above that of the last record.
  static std::vector<Write> writes_for_new_store(std::int64_t revision,
                                                 std::int64_t compact_revision,
                                                 std::string compaction_hashes);
  // The batch that the next take_batch() returns. The commit policy looks at its size.
  const Batch& pending_batch() const { return overlay_.pending(); }
  // The bytes of all batches that are not committed yet, including the pending one.
  std::uint64_t uncommitted_bytes() const { return overlay_.uncommitted_bytes(); }
  // The same without the records of deletions. There cannot be more of those than there are keys,
  // so they are no reason to refuse other writes.
  std::uint64_t uncommitted_growth_bytes() const {
    return overlay_.uncommitted_bytes() - overlay_.deletion_bytes();
  }
  // Closes the pending batch and hands it out; null if it is empty or the store has failed. Batches
  // must be committed in the order in which they were taken.
  std::shared_ptr<const Batch> take_batch();
  // Reports that the oldest batch taken is committed, so that storage reads that start from now on
  // see it.
  void batch_committed();

 private:
  friend class Changes;
  friend class WriteWalk;
  friend class ResponseWalk;
  friend class EventWalk;
  friend class Hold;
  friend class BranchWalk;
  friend class RangeWalk;
  friend class ReadWalk;
  friend class RecordPacker;
  friend class HashWalk;

  std::int64_t removable() const;
  Result<void> load_revisions();
  void hash_step(std::size_t max_records);
  api::Refusal fail(Error error) const;
  bool read_record(Revision revision, mvccpb::KeyValue& record, bool deletion = false) const;
  // The bytes of a put's record; nothing if the store has failed. Begins `lookup` if it needs one.
  std::optional<std::string_view> find_record(Revision revision,
                                              std::unique_ptr<Storage::Lookup>& lookup) const;

  api::Reply<void> check_put(const etcdserverpb::PutRequest& request,
                             const LeaseChecker& leases) const;
  static api::Reply<void> check_range(const etcdserverpb::RangeRequest& request, std::int64_t now,
                                      std::int64_t compacted);

  const Storage* storage_;
  KeyIndex index_;
  Overlay overlay_;
  std::int64_t current_ = 1;
  std::int64_t compacted_ = -1;
  bool is_changing_ = false;  // there are changes above current_; see Changes
  CompactionHashes hashes_;
  HeldEventsMax held_events_max_;
  std::uint64_t response_bytes_max_ = 2'000'000'000;
  mutable std::map<std::int64_t, std::size_t> holds_;  // revision -> how many walks need it
  mutable std::optional<Error> failure_;
  // The hash that is being taken for a compaction. It holds records of this store, so it is
  // declared last and destroyed first.
  etcdserverpb::HashKVResponse hashed_;
  std::unique_ptr<HashWalk> hashing_;
};

}  // namespace conclave::mvcc
