#pragma once

#include <atomic>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/semaphore/limit.h"
#include "conclave/semaphore/permit.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/session/session.h"
#include "conclave/store/store.h"

namespace conclave {

// A std::optional<SemaphoreLimit> that also accepts a plain number, as in `.initial_limit = 3`.
struct OptionalLimit : std::optional<SemaphoreLimit> {
  using optional::optional;
  // NOLINTBEGIN: implicit on purpose
  OptionalLimit(const std::same_as<optional> auto& limit) : optional(limit) {}
  OptionalLimit(std::integral auto total)
      : optional(SemaphoreLimit{.total = {static_cast<std::int64_t>(total)}}) {}
  // NOLINTEND
};

struct SemaphoreOptions {
  // nullopt: use the stored limit. The first contender that specifies a limit stores it. After that
  // only set_limit() changes it, and acquire() rejects a different one.
  OptionalLimit limit{};
  std::string label{};  // says what the permits are held for; status() shows it
  // Instead of `limit`: it applies only if there is no limit yet, so set_limit() breaks no caller.
  OptionalLimit initial_limit{};
  // Does not store the limit, so the semaphore is gone when nobody holds or waits, also after a
  // crash. Use it for names that come and go, such as one for each order. Every contender must
  // then name the limit. A limit that an operator or another contender has stored stays. It cannot
  // be combined with durable permits or a failure budget. A run that has saved a checkpoint
  // stays until a holder with its id finishes it, or forget() removes it. Other runs end with their
  // permits.
  bool transient = false;
};

// The place of a waiting contender.
struct PermitWait {
  int position = 0;  // 1: the oldest waiter; 0: not in the queue any more
  std::chrono::milliseconds waited{};
  SemaphoreState state;
  bool within_zone = false;  // `position` counts only the waiters of the contender's zone
  bool store_full = false;   // it is this contender's turn, but the store takes no puts
};

// A request for a permit, and how to wait for it.
struct PermitOptions {
  std::int64_t weight = 1;
  std::string zone{};  // counts towards the limit for each zone; empty: towards none
  // Names the run that the permit is for, the same on every attempt: "web-3 to 12.4". It makes
  // checkpoints possible, and only one holder at a time has the same id.
  std::string id{};
  // A durable permit stays held when its holder dies or reboots, and the next contender with the
  // same id takes it over, once the holder's handle or session has ended. Requires an id.
  bool durable = false;
  // The time, restarts included, after which a durable permit is overdue: status() says so, and it
  // counts as a failure. It is not released by itself. The store measures the time, so a wrong
  // clock cannot shorten it. It starts again if a later holder of the id asks for another length.
  // Only a time under one second goes by each process's wall clock. 0: never.
  std::chrono::milliseconds hold_for{0};

  std::stop_token stop{};
  std::optional<Instant> deadline{};  // of the wait
  // Called on the waiting thread, as soon as the permit has to be waited for, whenever what it
  // waits for changes, and every `status_interval`. If the semaphore has more than 64 keys, the
  // state may be old, by a tenth of a second for each. acquire() returns only after the call. If
  // it throws, acquire() leaves the queue and passes the exception on.
  std::function<void(const PermitWait&)> on_wait{};
  std::chrono::milliseconds status_interval{5000};
  // False: on_wait gets no `state.queue` if more than 64 wait, which spares the read of it.
  bool lists_long_queue = true;

  // For a durable permit: only a contender with the same `pin.machine` takes it over, or one that
  // sets `take_over`. Others are refused.
  PermitPin pin{};
  bool take_over = false;
  // False: takes a durable permit even from a live holder, and lets others take it from this one.
  bool locks_id = true;
};

// Admits a limited number of holders at once, across all machines. Within each zone it admits
// contenders in the order of their requests. A contender passes a waiter that has stalled only if
// it leaves room for all who are ahead.
//
// Promises: at every revision the holders' total weight is within the limit in force at the latest
// admission, and likewise for each zone's cap, even if clients die, pause or lose responses.
// Lowering the limit revokes no permits. Light contenders cannot starve a heavy one, and a zone at
// its cap does not delay the other zones. A release wakes two waiters at most, and an admission
// wakes only those whom it admits and the next in line. An acquire that fails, is cancelled or
// times out leaves nothing behind, as with a Mutex.
//
// Caveat: a holder paused for longer than its session's TTL keeps working after another has got its
// permit. The store rejects its writes only if they use guard() or txn().
//
// A semaphore, a lock and an election of one name have nothing to do with each other.
//
// Threads: any, and several at once; each acquire is a contender of its own. Lifetime: the
// Session should outlive the Semaphore.
//
//   const SemaphoreLimit tenth{.total = {.value = 10, .percent = true}, .fleet = 60};
//   Semaphore upgrades(session, "upgrades", {.initial_limit = tenth});
//   Result<Permit> permit = upgrades.acquire({.zone = "rack-7", .id = "web-3", .stop = stop});
//   if (!permit) return permit.error();
//   upgrade();
//   return permit->release();
class Semaphore {
 public:
  Semaphore(Session& session, std::string name, SemaphoreOptions options = {});

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Blocks until there is room. Errors, after each of which nothing is held: those of
  // Mutex::acquire(), and invalid_argument: a name, zone or id that is empty or has control
  // characters, a weight above the limit (also one that was lowered meanwhile), another limit than
  // the stored one; not_found: nobody has set a limit yet; refused: the id's permit is pinned to
  // another machine. A contender that stands in the queue waits for a store that is full.
  Result<Permit> acquire(const PermitOptions& options = {});
  Result<Permit> acquire(const std::convertible_to<std::stop_token> auto& stop) {
    return acquire({.stop = stop});
  }
  // The same, but would_block if there is no room for this permit after those who wait. It never
  // waits for a release. Simultaneous tries are admitted one after the other, within 5 s.
  Result<Permit> try_acquire(PermitOptions options = {});
  // Like acquire() with a deadline. If the deadline has already passed, they act as try_acquire().
  Result<Permit> try_acquire_until(Instant deadline, std::stop_token stop = {});
  Result<Permit> try_acquire_for(Timeout timeout, std::stop_token stop = {});
  // acquire() with a handler (session/handler.h); on_wait is not called.
  void async_acquire(PermitOptions options, Handler<Permit> done);

  // For operators. `store` may be a Client. Each call waits 5 s at most. Errors: not_found: there
  // is no such semaphore, holder or run; those of a transaction. After an error nothing has
  // changed, except that after unknown_outcome it may have.
  //
  // The names of all semaphores. It costs one read for each.
  static Result<std::vector<std::string>> names(Store& store);
  static Result<SemaphoreState> status(Store& store, const std::string& name);
  // Makes the semaphore if there is none. Holders keep their permits.
  static Result<void> set_limit(Store& store, const std::string& name, const SemaphoreLimit& limit);
  static Result<void> set_limit(Store& store, const std::string& name, std::integral auto total) {
    return set_limit(store, name, OptionalLimit(total).value());
  }
  // Lets nobody in until unfreeze(), which also clears the failures counted so far. If failures
  // have frozen the semaphore already, `reason` is added to theirs.
  static Result<void> freeze(Store& store, const std::string& name, const std::string& reason);
  static Result<void> unfreeze(Store& store, const std::string& name);
  // Takes the permit from the holder with that id (PermitHolder::id). Unlike the other calls, it
  // blocks until the holder has stopped, for one TTL at most; see BreakOptions (session/queue.h).
  // A durable permit that no live session uses ends at once, as does one without `locks_id`. The
  // holder's run stays unfinished; while the store is full, it also counts as failed.
  static Result<void> release_holder(Store& store, const std::string& name, const std::string& id,
                                     const BreakOptions& options = {});
  // Removes an unfinished run and its checkpoint.
  static Result<void> forget(Store& store, const std::string& name, const std::string& id);
  // Removes the semaphore with its limit. Errc::refused: it has holders, waiters or unfinished
  // runs, or is frozen. The next contender that names a limit makes it anew.
  static Result<void> remove(Store& store, const std::string& name);

 private:
  Result<Permit> acquire(const PermitOptions& options, bool only_if_free);
  // These make one attempt, on the given session. The attempts of one wait share `has_matched`.
  using LimitMatch = std::shared_ptr<std::atomic<bool>>;
  Result<Permit> acquire_on(const std::shared_ptr<session::SessionCore>& core,
                            const PermitOptions& options, bool only_if_free,
                            LimitMatch has_matched) const;
  void async_acquire_on(const std::shared_ptr<session::SessionCore>& core, PermitOptions options,
                        LimitMatch has_matched, Handler<Permit> done) const;

  std::shared_ptr<session::SessionSource> session_;
  std::string name_;
  SemaphoreOptions options_;
};

}  // namespace conclave
