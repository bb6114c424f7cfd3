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

// Changes while they are being made. They go into the index and the pending batch at once, but
// under revisions above the store's current one, so no reader sees any of them before publish().
//
// Caveats: a store has one of these at a time, and hands out no batch meanwhile. Nothing can be
// taken back, so check first whatever can be refused. If a read fails, the store has failed.
class Changes {
 public:
  explicit Changes(Store& store) : store_(&store), revision_(store.current_ + 1) {}

  // Returns the record that the put has replaced, if there was one.
  std::optional<Revision> put(const etcdserverpb::PutRequest& request, WalkBudget& budget);
  // False if the key does not exist.
  bool erase(std::string_view key, WalkBudget& budget);
  // The number of changes in the revision that is being made.
  std::int64_t count() const { return count_; }
  // The effects on leases since the last call.
  std::vector<LeaseChange> take_lease_changes() { return std::exchange(lease_changes_, {}); }
  void forget_lease_changes() { lease_changes_.clear(); }

  // Later changes get the next revision, unless this one has none. Returns this one's events; null
  // if there are none, or if they are not held: then publish() returns them.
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
  std::size_t total_ = 0;  // in all revisions
  std::uint64_t total_bytes_ = 0;
  std::size_t room_ = 1 << 14;  // see make_room()
  std::shared_ptr<RevisionEvents> events_;
  std::vector<LeaseChange> lease_changes_;
};

// Carries out a delete or a transaction in steps: the compares, the checks, and then the changes.
// It reads nothing that only the response needs; a ResponseWalk does that afterwards. Between the
// steps the store may be read, but nothing else may change it. Request and store must outlive it.
//
// All compares, also nested ones, see the state before the transaction. Only if no operation of the
// chosen branches is refused are they carried out, and each sees the changes of those before it.
// A delete that finds no keys is no error and makes no revision.
class WriteWalk {
 public:
  WriteWalk(Store& store, const etcdserverpb::DeleteRangeRequest& request);
  WriteWalk(Store& store, const etcdserverpb::TxnRequest& request);

  // Returns true once all changes are made; changes().publish() then shows them. Refusals: those of
  // Store::put(), and of Store::range() for a range with a revision; too_many_operations if the
  // compares cover more keys than any transaction may look at. After one the walk is over.
  api::Reply<bool> step(const LeaseChecker& leases, WalkBudget& budget);
  Changes& changes() { return changes_; }

  // Fills in what the response says about the changes. If it also has to hold records, returns the
  // walk that adds them. Call it right after the changes are published.
  std::optional<ResponseWalk> respond(etcdserverpb::DeleteRangeResponse& response) const;
  std::optional<ResponseWalk> respond(etcdserverpb::TxnResponse& response) const;

 private:
  // A put or a delete of the branches that are taken.
  struct Operation {
    const etcdserverpb::PutRequest* put = nullptr;
    const etcdserverpb::DeleteRangeRequest* erase = nullptr;
    std::int64_t changes_after = 0;  // of this operation and those before it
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
  std::optional<std::string> next_key_;  // at which a delete goes on
};

}  // namespace conclave::mvcc
