#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/session/handler.h"

namespace conclave {

namespace session {
class Claim;
class Level;
}  // namespace session

// The base of Lock (lock/mutex.h) and Leadership (election/election.h). It holds a name until the
// user releases it, somebody deletes its key, or the session ends. Move-only. The destructor
// releases the name, and waits up to a second for the store; session.h says when it waits less.
//
// Caveat: it cannot stop a process that is paused. Between the moment at which valid() said yes and
// the moment at which your write arrives, the process can stand still for longer than its session's
// TTL (suspend, swap, a stopped container), lose the name, and write all the same. No lock service
// can prevent that from outside; the place that is written to can. Write to the store through
// txn(), whose guard the store checks at the revision of the write, or hand fence() to a resource
// that refuses lower fences. For work that is merely wasteful if done twice, valid() and lost() are
// enough.
//
// Threads: any thread may call any method, but do not move, release or destroy the handle while
// another thread uses it. After a release valid() is false, and fence() and key() are unchanged.
// You may destroy or assign to a moved-from handle. Its valid() is false and its fence() is 0;
// key(), guard() and txn() abort the process.
class Holding {
 public:
  // Higher than that of every earlier holder of this name.
  Fence fence() const;
  std::int64_t revision() const { return fence().revision; }
  // The key in the queue while the name is held. A later hold of this session may have it again.
  const std::string& key() const CONCLAVE_LIFETIME_BOUND;

  // True if the name is held and, by this machine's clock, the session has surely not expired.
  bool valid() const;
  Instant valid_until() const;
  // Fires once: when the session is lost or closed, an operator has deleted the key, or a heartbeat
  // is overdue. It does not fire when the name is given back.
  std::stop_token lost() const;
  // Why the name was lost: not_held if its key was deleted or a heartbeat was overdue, or else as
  // Session::why_lost(). nullopt while it is held, and if it was given back before any loss.
  std::optional<Error> why_lost() const;
  // Calls `done` with success when lost() fires; see handler.h. Errors: cancelled: the name was
  // given back, or the stop was requested. timed_out: the deadline has passed.
  void async_lost(AsyncOptions options, Handler<void> done) const;

  // The library renews the session on its own thread, so a holder that hangs keeps the name. To
  // prevent that, call this after the acquisition, and again after each step of the work. If
  // `within` passes without a further call or a release, the name is lost: valid() turns false,
  // lost() fires, and the key is deleted, so that the next waiter gets the name. The session and
  // its other holds are not affected.
  //
  // Each call replaces the previous limit, which valid_until() takes into account. A call after the
  // loss does nothing. It never blocks, and sends nothing to the cluster. Your thread is not
  // stopped and may wake up later, so the caveat above applies.
  void heartbeat(Timeout within) const;

  // A condition, and a transaction, that hold only while the name is held; see fence.h. End your
  // last transaction with commit_and_release(), which also gives the name back.
  Guard guard() const;
  GuardedTxn txn() const;

  // Gives the name back like release() or resign(), but calls `done` instead of blocking; see
  // handler.h. The handle may be destroyed meanwhile.
  void async_release(Handler<void> done);

 protected:
  explicit Holding(std::shared_ptr<session::Claim> claim,
                   std::shared_ptr<session::Level> level = nullptr);
  Holding(Holding&&) noexcept;
  Holding& operator=(Holding&&) noexcept;
  ~Holding();

  Guard guard_while_unchanged() const;
  void note_downgrade() const;
  // Returns `txn`, which then belongs to this handle for commit() and commit_and_release().
  GuardedTxn attach(GuardedTxn txn) const;
  Result<void> give_back(Timeout timeout);
  // heartbeat() with a task that runs on the executor just before the name is lost.
  void expect_heartbeat(Timeout within, std::function<void()> on_overdue) const;
  // Drops the claim without releasing it, and leaves this handle in the moved-from state.
  void let_go();
  // A release has begun that nobody waits for.
  bool is_releasing() const;
  LeaseId lease() const;
  Store& store() const;

 private:
  // Ends this handle's level of a recursive lock, and returns the result if other levels remain.
  std::optional<Result<void>> leave_nested();

  std::shared_ptr<session::Claim> claim_;
  std::shared_ptr<session::Level> level_;  // null unless the lock is recursive
};

}  // namespace conclave
