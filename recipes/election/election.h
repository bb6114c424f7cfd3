#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/fence.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave {

namespace election {
class ObserverCore;
}
namespace session {
struct TurnConfig;
}

// One term as leader. session/holding.h documents fence(), valid(), lost(), guard() and txn(), and
// their limit: a paused leader may not know that it was replaced. To keep it from writing, use
// txn(), or send fence() to a resource that refuses lower fences.
class [[nodiscard]] Leadership : public Holding {
 public:
  // Replaces the value that others see, if we still lead. Errors: not_held: we no longer lead, and
  // nothing was written. unavailable, unknown_outcome and the like: the leadership itself is
  // untouched. On a handle that was moved from it ends the process.
  Result<void> proclaim(std::string value);

  // Ends the term. Whatever it returns, this handle no longer leads. Errors: those of
  // Lock::release().
  Result<void> resign(std::chrono::milliseconds timeout = std::chrono::seconds(5)) {
    return give_back(timeout);
  }

 private:
  friend class Election;
  explicit Leadership(std::shared_ptr<session::Claim> turn) : Holding(std::move(turn)) {}
};

struct Leader {
  std::string key;
  std::string value;
  Fence fence;
  LeaseId lease = 0;
  std::int64_t mod_revision = 0;  // of its last proclamation

  friend bool operator==(const Leader&, const Leader&) = default;
};

// The leader, if any, from `revision` on.
struct LeaderChange {
  std::optional<Leader> leader;  // nullopt: nobody
  std::int64_t revision = 0;
  // Changes between the previous one and this may be missing: the store had compacted revisions
  // that this observer had not seen, or another store has taken its place, from a backup perhaps.
  bool gap = false;
};

// Follows an election: every leader, every proclamation, and every time without a leader, in order
// and each once.
//
// Lifetime: the Client must outlive it. Threads: one at a time; do not destroy it while another
// thread uses it.
class Observer {
 public:
  Observer(Observer&&) noexcept;
  Observer& operator=(Observer&&) noexcept;
  ~Observer();

  // Blocks until there is a change that it has not returned yet. The first call returns at once who
  // leads, or that nobody does. It waits for a store that is away. Errors: cancelled: `stop` was
  // requested; timed_out: `deadline` has passed; after both, call again, and no change is lost.
  // permission_denied and other refusals end the observer: each further call returns the same.
  Result<LeaderChange> next(std::stop_token stop = {}, std::optional<Instant> deadline = {});
  // The same with a handler (session/handler.h). Of several waits, the oldest gets the next change.
  void async_next(AsyncOptions options, Handler<LeaderChange> done);

 private:
  friend class Election;
  explicit Observer(std::shared_ptr<election::ObserverCore> core) : core_(std::move(core)) {}

  std::shared_ptr<election::ObserverCore> core_;
};

// One leader at a time among those who campaign under a name; the others wait in line.
//
// Promises: those of Mutex (lock/mutex.h), since the queue is the same. A candidate's key holds its
// value and nothing else, so `etcdctl elect --listen`, Go's concurrency.Election and v3election see
// our leaders and we theirs. Use a name for a lock or for an election, not for both, and keep no
// data below it, as lock/mutex.h says.
//
// Threads: every method from any thread. Lifetime: the Session's Client must outlive it.
//
//   Election election(session, "master");
//   Result<Leadership> term = election.campaign("10.0.0.7:8080", stop);
//   if (!term) return term.error();
//   while (term->valid() && !stop.stop_requested()) serve_for_a_moment(term->fence());
//   return term->resign();
class Election {
 public:
  Election(Session& session, std::string name);

  const std::string& name() const { return name_; }

  // Blocks until we lead. Errors: those of Mutex::acquire(); no key is left after any of them.
  Result<Leadership> campaign(std::string value, std::stop_token stop = {});
  Result<Leadership> campaign(std::string value, const AcquireOptions& options);
  // The same with a handler instead of a waiting thread; see session/handler.h.
  void async_campaign(std::string value, AsyncOptions options, Handler<Leadership> done);

  // As campaign(), but would_block at once if somebody leads or waits. Costs one round trip, and no
  // key is ever made if there is a leader. Waits 5 s for an answer.
  Result<Leadership> try_campaign(std::string value);

  // Campaigns, calls `while_leading` on this thread with the leadership and a token that fires when
  // the leadership is lost or `stop` is requested, and resigns when it returns; one term. Errors:
  // those of campaign(); not_held or session_lost if the term ended before `while_leading`
  // returned; those of resign(). An exception of `while_leading` passes through after resigning.
  Result<void> run(std::string value,
                   const std::function<void(Leadership&, std::stop_token)>& while_leading,
                   std::stop_token stop = {});

  // In the functions below, `store` may be a Client.

  // The present leader, from one linearizable read; nullopt: nobody. Errors: those of a read.
  static Result<std::optional<Leader>> leader(Store& store, const std::string& name);

  // Leader and candidates in line, from one read at one revision.
  static Result<QueueState> list(Store& store, const std::string& name);

  // To resume, pass the revision of the last LeaderChange that you saw as `after`; 0 starts with
  // the current leader. The observer's next() reports any error.
  static Observer observe(Store& store, const std::string& name, std::int64_t after = 0);

 private:
  session::TurnConfig turn_config(std::string value) const;

  std::shared_ptr<session::SessionCore> session_;
  std::string name_;
};

}  // namespace conclave
