#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/handler.h"
#include "conclave/store/types.h"

namespace conclave {

class Store;
namespace session {
class SessionCore;
class SessionSource;
}  // namespace session

enum class SessionState : std::uint8_t {
  safe,      // a renewal sent within the last half of the TTL was acknowledged
  jeopardy,  // no such renewal: finish any work that must not be interrupted
  lost,      // permanently, unless the handle is a lasting one
};

struct SessionOptions {
  // The store expires the lease after this long without a renewal, so others wait that long when
  // this process dies. In whole seconds, at least 1; etcd grants at least 2 s. A session survives a
  // store outage of half the TTL (a little less if the TTL is below 5 s, since reconnecting takes
  // time).
  std::chrono::seconds ttl{10};
  // The time between renewals. 0 selects the maximum, a third of the TTL. With a shorter interval
  // the session survives longer outages: at a tenth of the TTL it survives seven tenths of the TTL,
  // but sends three times as many renewals.
  std::chrono::milliseconds renew_interval{0};
  // The session becomes invalid this long before its lease expires. The margin must exceed the
  // drift between this machine's clock and the store's within one TTL, and may be half the TTL at
  // most. 0: a tenth of the TTL, at least 200 ms.
  std::chrono::milliseconds margin{0};
  std::chrono::milliseconds open_timeout{5000};
  std::chrono::milliseconds close_timeout{2000};
  // Take a new lease whenever the present one is lost; see "Lasting sessions" below. A Candidate
  // and a Registry always do so, and ignore this field.
  bool lasting = false;
};

// A lease that the library renews for as long as this process lives. Locks and elections belong to
// a session, and end with it.
//
// Caveats. valid() goes by this machine's clock. It turns false before the store may end the lease,
// as long as the clocks drift apart by less than the margin. It does not know of an operator who
// revokes the lease. And a process that is paused after it has asked valid() acts late: then only a
// Fence or a Guard keeps it from doing harm. etcd up to 3.5 can acknowledge a renewal on a leader
// that has been deposed, so with it valid() is a good guess and no more.
//
// The session is also lost when a response comes from a cluster that did not grant the lease, such
// as one restored from a backup: another client may hold our locks there.
//
// It takes a lease with an id of its own choice and renews it every third of the TTL, more often
// while answers are missing. It is valid until the sending time of the last acknowledged renewal
// plus the TTL in the answer minus the margin, on CLOCK_BOOTTIME, which goes on while the machine
// is suspended. A lost session stays lost: open a new one. The session also removes keys of locks
// whose creation or removal was never acknowledged; what it could not remove ends with the lease.
//
// Lasting sessions. With SessionOptions::lasting, this handle opens a new session after each loss,
// until you close it. A mutex of any kind, a Semaphore or an Election that was made on the
// handle uses the newest session for each acquisition, and a ShardMember joins again. Once needs a
// plain Session, and answers invalid_argument on a lasting one.
//
//   - What was held under a lost session stays lost. So ask the Lock or the Permit whether it is
//     valid(), and not this handle: its methods describe the newest session at the time of the
//     call.
//   - A wait that loses its session, or whose key is deleted, joins the end of the queue again. It
//     fails with session_lost only if you close the handle or destroy the client. If the store
//     refuses a new lease, the wait fails with the store's error, unless the store is only full.
//   - After a lost session, all acquisitions on the handle pause for half the TTL, and 5 s at most.
//     If the store was wiped or restored, a former holder that can reach the store notices that in
//     the meantime. A deadline does not shorten the pause. A try_acquire() during the pause returns
//     would_block at once. If only a waiter's key was deleted, only that wait pauses.
//
// Threads: every method from any thread. lost() callbacks run on the client's loop thread, under
// the rules for handlers in handler.h.
//
// Lifetime: a Client, its sessions and their handles may be destroyed in any order. Handles that
// outlive their session answer session_lost. A session that outlives its Client is lost, but its
// lease is not revoked: others then wait for its locks until the TTL has passed. A Store that you
// have written must outlive everything that was made on it.
//
//   #include <conclave/lock/mutex.h>
//
//   Result<Session> session = Session::open(client, {.ttl = std::chrono::seconds(10)});
//   if (!session) return session.error();
//   Mutex deploy(*session, "deploy");
class Session {
 public:
  // Takes a Client or any other Store. Blocks until the store has given the lease, open_timeout has
  // passed, or `stop` is requested. Errors: timed_out or unavailable: no answer in time; cancelled;
  // invalid_argument: a TTL below 1 s or a margin above half of it; others are the store's own.
  // After an error nothing is held. A lease whose grant was not answered has no keys and expires by
  // itself.
  static Result<Session> open(Store& store, SessionOptions options = {}, std::stop_token stop = {});
  // The same with a handler; see handler.h. A deadline in `wait` shortens open_timeout.
  static void async_open(Store& store, SessionOptions options, AsyncOptions wait,
                         Handler<Session> done);

  Session(Session&&) noexcept = default;
  Session& operator=(Session&&) noexcept;
  // Calls close() and ignores its result. While the store does not answer, the destructors of one
  // client's sessions and handles share their waiting time: together they take 2 s longer than the
  // slowest of them would alone.
  ~Session();

  LeaseId lease() const;
  SessionState state() const;
  // True if the session is not lost and valid_until() is still to come. Once false, it stays false,
  // except that a lasting handle is valid again when its new session has opened.
  bool valid() const;
  // An instant in the past once the session is lost.
  Instant valid_until() const;
  // Fires once, when the session is lost or closed.
  std::stop_token lost() const;
  // Calls `done` with success at that moment. Errors: cancelled and timed_out, as `options` say.
  void async_lost(AsyncOptions options, Handler<void> done) const;
  // nullopt while valid() is true. After that it is session_lost, with one of these reasons:
  //
  //   renewal_overdue   the store was unreachable for too long, or this process was paused
  //   lease_gone        somebody has revoked the lease, or the store has lost it
  //   store_replaced    another cluster answers, such as one that was restored from a backup
  //   login_refused     the password has changed
  //   missing_right     the user may no longer write one of the keys that the session holds
  //   loop_blocked      a callback of yours is blocking the thread that renews the session
  //   session_closed    you have closed the session, or destroyed its client
  std::optional<Error> why_lost() const;

  // Blocks until state() differs from `seen`, and returns it. Use it to learn that the session is
  // in jeopardy, or safe again. It goes by the calling thread's clock, so it also works while the
  // loop thread is blocked. Errors: cancelled; timed_out; that of why_lost(), if `seen` is `lost`.
  // On a lasting handle, next_state(lost) waits for the new session instead. That wait fails if you
  // close the handle or destroy the client, or if the store refuses a new lease.
  Result<SessionState> next_state(SessionState seen, const std::stop_token& stop = {},
                                  std::optional<Instant> deadline = {}) const;
  // The same with a handler.
  void async_next_state(SessionState seen, AsyncOptions options, Handler<SessionState> done) const;

  // Writes a key that is deleted when the session ends, like an ephemeral node of ZooKeeper. A
  // lasting handle writes it again on each new lease. Call it again to change the value. The key is
  // not watched, and each write overwrites it, so choose a key that only this process writes. Do
  // not put it directly below the name of a lock or an election, where it would count as a holder.
  //
  // Errors: unknown_outcome: no answer within `timeout`; the session goes on trying. After
  // session_lost or a refusal of the store, the value is not kept, and an earlier one still is.
  Result<void> keep(std::string key, std::string value, Timeout timeout = std::chrono::seconds(5));
  // Deletes a key of keep(), unless somebody else has written it since. Errors: as of keep(). If
  // an earlier write got no answer and arrives later, the key is back until the session ends.
  Result<void> stop_keeping(std::string key, Timeout timeout = std::chrono::seconds(5));

  // Revokes the lease. Everything that depends on the session ends at once, first in this process,
  // then in the store. Waits close_timeout at most. A second call does nothing and succeeds. Even
  // after an error the session is closed, and the lease expires within its TTL.
  Result<void> close();
  // The same with a handler. The session may be destroyed meanwhile, and that does not block.
  void async_close(Handler<void> done);

  // For the handles of recipes. core() is always the first session of a lasting handle.
  const std::shared_ptr<session::SessionCore>& core() const CONCLAVE_LIFETIME_BOUND {
    return core_;
  }
  const std::shared_ptr<session::SessionSource>& source() const CONCLAVE_LIFETIME_BOUND {
    return source_;
  }

 private:
  Session(std::shared_ptr<session::SessionCore> core, const SessionOptions& options);

  std::shared_ptr<session::SessionCore> core_;
  std::shared_ptr<session::SessionSource> source_;
};

}  // namespace conclave
