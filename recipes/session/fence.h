#pragma once

#include <atomic>
#include <compare>
#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/handler.h"
#include "conclave/store/txn_steps.h"

namespace conclave {

class ShardMember;
class Store;
namespace session {
class Claim;
class Level;
}  // namespace session

// A number that grows with each new holder of a name: the store's revision at which the holder's
// key was created. Send it along with each write to a resource of your own, which must remember the
// highest fence that it has seen and refuse lower ones. Only fences of one name in one store can be
// compared.
struct Fence {
  std::int64_t revision = 0;

  friend auto operator<=>(const Fence&, const Fence&) = default;
};
inline std::string to_text(Fence fence) {
  return std::to_string(fence.revision);
}

// The condition that a name is still held: the create revision of the holder's key is unchanged. A
// Guard is a plain value, and may outlive the handle that it came from.
//
//   Txn txn;
//   txn.compares.push_back(lock->guard().compare());
//   txn.success.push_back(Put{.key = "deployed", .value = "done"});
class [[nodiscard]] Guard {
 public:
  Guard() = default;
  Guard(std::string key, Fence fence) : key_(std::move(key)), fence_(fence) {}
  // A guard that also fails once the key has been written again, as by a downgrade.
  static Guard while_unchanged(std::string key, Fence fence, std::int64_t mod_revision = 0) {
    Guard guard(std::move(key), fence);
    guard.mod_revision_ = mod_revision != 0 ? mod_revision : fence.revision;
    return guard;
  }

  const std::string& key() const CONCLAVE_LIFETIME_BOUND { return key_; }
  Fence fence() const { return fence_; }
  Compare compare() const {
    return mod_revision_ != 0 ? modified_at(key_, mod_revision_)
                              : created_at(key_, fence_.revision);
  }

 private:
  std::string key_;
  Fence fence_;
  std::int64_t mod_revision_ = 0;
};

// A transaction of a holder. The store carries out neither branch unless the name is still held at
// the revision of the transaction. So a write is safe even after a pause that the process did not
// notice.
//
//   Result<TxnResult> done =
//       lock->txn().then(Put{.key = "deployed", .value = "done"}).commit();
//
// Not thread-safe; it may be committed once. The store must outlive it.
class [[nodiscard]] GuardedTxn : public TxnSteps<GuardedTxn> {
 public:
  GuardedTxn(Store& store, Guard guard) : store_(&store), guard_(std::move(guard)) {}
  // For a holder of several names: all guards have to hold.
  GuardedTxn(Store& store, Guard guard, std::vector<Guard> others)
      : store_(&store), guard_(std::move(guard)), others_(std::move(others)) {}

  // The transaction for the store, if you send it yourself. Give the answer to read().
  Txn build() const;

  // Sends it and waits, 5 s by default. The result is that of your own conditions and
  // operations: `succeeded` tells which of your branches was carried out.
  //
  // Errors: not_held: the name is not held any more; nothing was written, and no later transaction
  // under this fence will succeed. mismatch: a when() failed and there was no otherwise(); nothing
  // was written. unavailable: nothing was written. unknown_outcome: it was sent and not answered.
  // It may still be carried out while the name is held, but not after your next write through the
  // txn() of the same lock, leadership, permit, task or shard. Others as in conclave/base/error.h.
  Result<TxnResult> commit(const CallOptions& options = {}) const;
  Result<TxnResult> commit(const std::convertible_to<Timeout> auto& timeout) const {
    return commit(options_with(timeout));
  }
  // The same with a handler; see handler.h. Without a deadline it waits 5 s. A stop after the
  // transaction was sent gives unknown_outcome. This object may be destroyed meanwhile.
  void async_commit(AsyncOptions options, Handler<TxnResult> done) const;

  // Commits, and gives the lock or the leadership back in the same transaction. That saves one of a
  // turn's three writes, and the next holder sees what you wrote.
  //
  // Whatever the result, the name is no longer held: valid() turns false before anything is sent,
  // lost() does not fire, and a later release() or unlock() has nothing left to do. If the
  // transaction fails or gets no answer, the session removes the key as after release(). Results
  // and errors are those of commit(). After unknown_outcome, acquire again as the only holder, and
  // read: the write cannot take effect later than that.
  //
  // Your operations must not write the holder's own key. A term from Election::stand() commits
  // first and then resigns, so that a hand-over works; keep that handle until the result has come.
  // A transaction of a permit, a shard, a task or a Candidate, or one that you have constructed,
  // fails with invalid_argument, and neither writes nor releases.
  Result<TxnResult> commit_and_release(const CallOptions& options = {}) const;
  Result<TxnResult> commit_and_release(const std::convertible_to<Timeout> auto& timeout) const {
    return commit_and_release(options_with(timeout));
  }
  // The same with a handler, like async_commit(). The name is released even after a stop, once the
  // transaction has been answered or has reached its deadline.
  void async_commit_and_release(AsyncOptions options, Handler<TxnResult> done) const;

  // Turns the store's answer to build() into the result or error that commit() returns.
  Result<TxnResult> read(Result<TxnResult> answer) const;

 private:
  friend class Holding;
  friend class ShardMember;
  class Commit;
  // What a claim remembers to keep its holder's writes in order, for a holder that has no claim.
  struct Order {
    std::atomic<std::int64_t> seen_revision = 0;
    std::atomic<std::int64_t> unanswered_revision = 0;
  };

  Store* store_;
  Guard guard_;
  std::vector<Guard> others_;
  std::shared_ptr<session::Claim> claim_;  // null unless it comes from a handle's txn()
  std::shared_ptr<session::Level> level_;  // null unless it comes from a recursive lock
  std::shared_ptr<Order> order_;           // null unless it comes from a shard's txn()
};

}  // namespace conclave
