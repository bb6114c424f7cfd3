#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {

// A set of unpublished changes to the store. They enter the index and the pending batch at once,
// but with revisions above the store's current revision, so readers see none before publish().
//
// A store can have only one Changes object at a time, and hands out no batch meanwhile. There is no
// rollback, so validate a request before you change anything. A read error fails the whole store.
class Changes {
 public:
  explicit Changes(Store& store) : store_(&store), revision_(store.current_ + 1) {}

  // Returns the revision of the record that the put replaced, or nullopt if the key is new.
  std::optional<Revision> put(const etcdserverpb::PutRequest& request, WalkBudget& budget);
  // Deletes `key`. Returns false if the key does not exist.
  bool erase(std::string_view key, WalkBudget& budget);
  // Returns the number of changes in the unfinished revision.
  std::int64_t count() const { return count_; }
  // Returns the keys that were attached to leases or detached from them since the last call.
  std::vector<LeaseChange> take_lease_changes() { return std::exchange(lease_changes_, {}); }
  void forget_lease_changes() { lease_changes_.clear(); }

  // Finishes the current revision, unless it is empty, and returns its events. Returns null if
  // there are no events, or if there are too many to keep in memory. In the second case, publish()
  // returns a summary of them.
  SharedEvents end_revision();
  // Makes all changes visible. Returns the events that end_revision() has not returned, or null.
  SharedEvents publish();

 private:
  friend class WriteWalk;

  void erase_existing(std::string_view key);
  void write(mvccpb::Event&& event, const KeyVersion& version);
  void keep_event(mvccpb::Event&& event, std::size_t bytes);
  void make_room();

  Store* store_;
  std::int64_t revision_;
  std::int64_t count_ = 0;
  std::size_t total_ = 0;  // the number of changes in all revisions together
  std::uint64_t total_bytes_ = 0;
  std::size_t room_ = 1 << 14;  // the value of total_ at which make_room() reserves more memory
  std::shared_ptr<RevisionEvents> events_;
  std::vector<LeaseChange> lease_changes_;
};

// Executes a delete or a transaction in steps: first the compares, then the checks, then the
// changes. A ResponseWalk later reads the records for the response. Between steps, other code may
// read the store but must not change it. The request and the store must outlive this object.
//
// All compares, including nested compares, see the state before the transaction. If any operation
// of the chosen branches is refused, none is executed. Each operation sees the changes of earlier
// operations. A delete that finds no keys succeeds without creating a revision.
class WriteWalk {
 public:
  WriteWalk(Store& store, const etcdserverpb::DeleteRangeRequest& request);
  WriteWalk(Store& store, const etcdserverpb::TxnRequest& request);

  // Returns true once all changes are made; then call changes().publish(). A refusal ends the walk.
  // The walk refuses what Store::put() or Store::range() would refuse. It also refuses with
  // too_many_operations if the compares cover too many keys.
  api::Reply<bool> step(const LeaseChecker& leases, WalkBudget& budget);
  Changes& changes() { return changes_; }

  // Fills in the response. If the response also needs records, returns the walk that adds them.
  // Call this right after publishing the changes.
  std::optional<ResponseWalk> respond(etcdserverpb::DeleteRangeResponse& response) const;
  std::optional<ResponseWalk> respond(etcdserverpb::TxnResponse& response) const;

 private:
  // A put or a delete in one of the chosen branches.
  struct Operation {
    const etcdserverpb::PutRequest* put = nullptr;
    const etcdserverpb::DeleteRangeRequest* erase = nullptr;
    std::int64_t changes_after = 0;  // the number of changes up to and including this operation
    std::optional<Revision> replaced{};
  };
  class Responder;

  api::Reply<bool> decide(const LeaseChecker& leases, WalkBudget& budget);
  api::Reply<void> list_operations(const etcdserverpb::TxnRequest& txn, const LeaseChecker& leases,
                                   std::size_t& next_branch);
  bool erase_some(const etcdserverpb::DeleteRangeRequest& request, WalkBudget& budget);

  Store* store_;
  const etcdserverpb::TxnRequest* txn_ = nullptr;
  std::optional<BranchWalk> compares_;
  bool is_decided_ = false;
  Changes changes_;
  std::vector<Operation> operations_;
  std::size_t next_operation_ = 0;
  std::optional<std::string> next_key_;  // the key at which an unfinished delete resumes
};

}  // namespace conclave::mvcc
