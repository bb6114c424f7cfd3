#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/election/failover_types.h"
#include "conclave/election/leader.h"
#include "conclave/session/fence.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave {

namespace election {
class Campaign;
class CandidateThread;
class ObserverCore;
}  // namespace election
namespace session {
struct TurnConfig;
class WriteOrder;
}  // namespace session

// One term as leader. session/holding.h documents fence(), valid(), lost(), guard() and txn(), and
// their limit: a paused leader may not know that it was replaced. To keep it from writing, use
// txn(), or send fence() to a resource that refuses lower fences.
class [[nodiscard]] Leadership : public Holding {
 public:
  // Replaces the value that others see, if we still lead. Errors: not_held: we no longer lead, and
  // nothing was written. unavailable, unknown_outcome and the like: the leadership itself is
  // untouched. After unknown_outcome the value may still be stored, but never in place of one that
  // you have proclaimed since. On a handle that was moved from it ends the process.
  Result<void> proclaim(std::string value);

  // Publishes a state beside the leader's value, such as "ready" or the work's progress, for
  // LeaderCache (leader_cache.h). It replaces the previous state, and ends with the term. It may be
  // any bytes, but keep it to a few kB, because every candidate reads it along with the election.
  //
  // It waits 5 s at most. Errors: not_held: the term has ended or is paused, and nothing was
  // written. permission_denied: the user may not read and write "+elect/<name>/". unavailable,
  // unknown_outcome: call it again. A write that arrives late never replaces a later call's state,
  // and has no effect after the term. On a handle that was moved from it ends the process.
  Result<void> publish(std::string state) const;
  // The same with a handler, like GuardedTxn::async_commit(). Of several pending calls, the last
  // one's state stays.
  void async_publish(std::string state, AsyncOptions options, Handler<void> done) const;

  // Ends the term. Whatever it returns, this handle no longer leads. Errors: those of
  // Lock::release().
  Result<void> resign(Timeout timeout = std::chrono::seconds(5));

  // The next two methods work only for a term from Election::stand().

  // Fires when an operator or a preempting candidate asks this leader to hand over. Stop leading
  // and call resign(), so that the successor leads. Stop callbacks run as those of lost() do.
  std::stop_token asked_to_resign() const;
  // Ends the term, and makes the candidate with the value `successor` the leader. Errors: those of
  // Election::hand_over(), after which we still lead; those of resign(); invalid_argument: the term
  // is not from stand(), or `successor` is our own value.
  Result<void> hand_over(const std::string& successor);

 private:
  friend class Election;
  friend class election::CandidateThread;
  explicit Leadership(std::shared_ptr<session::Claim> turn);

  std::shared_ptr<election::Campaign> campaign_;  // set only for a term from stand()
  std::shared_ptr<session::WriteOrder> proclamations_;
  std::weak_ptr<session::Claim> turn_;  // for publish(); Holding owns the claim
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
// and each once. To ask who leads now, or to read a leader's state, use leader_cache.h.
//
// Lifetime: the Client should outlive it. Threads: one at a time; do not destroy it while another
// thread uses it.
class [[nodiscard]] Observer {
 public:
  Observer(Observer&&) noexcept;
  Observer& operator=(Observer&&) noexcept;
  ~Observer();

  // Blocks until there is a change that it has not returned yet. The first call returns at once who
  // leads, or that nobody does. It waits for a store that is away. Errors: cancelled: `stop` was
  // requested; timed_out: `deadline` has passed; after both, call again, and no change is lost.
  // permission_denied and other refusals end the observer: each further call returns the same.
  Result<LeaderChange> next(std::stop_token stop = {}, std::optional<Instant> deadline = {});
  // The same with a handler (session/handler.h). The oldest pending call gets the next change.
  void async_next(AsyncOptions options, Handler<LeaderChange> done);

 private:
  friend class Election;
  explicit Observer(std::shared_ptr<election::ObserverCore> core) : core_(std::move(core)) {}

  std::shared_ptr<election::ObserverCore> core_;
};

// One leader at a time among those who campaign under a name; the others wait in line.
//
// There are two ways to lead. campaign() waits for one term, as below. A service that should lead
// whenever it can uses a Candidate (failover/candidate.h), which campaigns again after each term.
//
// Promises: those of Mutex (lock/mutex.h), since the queue is the same. A candidate's key holds its
// value and nothing else, so `etcdctl elect --listen`, Go's concurrency.Election and v3election see
// our leaders and we theirs. Use a name for a lock or for an election, not for both, and keep no
// data below it, as lock/mutex.h says.
//
// Linking: Conclave::plain_election has the campaigns, run(), leader(), list(), observe() and
// break_leader(). The other methods belong to failover, and need Conclave::election, which links
// both. A build of the core alone (CONCLAVE_CORE_ONLY) lacks them.
//
// Threads: every method from any thread. Lifetime: the Session's Client should outlive it.
//
//   Election election(session, "master");
//   Result<Leadership> term = election.campaign("10.0.0.7:8080", stop);
//   if (!term) return term.error();
//   while (term->valid() && !stop.stop_requested()) serve_for_a_moment(term->fence());
//   return term->resign();
class Election {
 public:
  // If the name is empty or begins with "+", every campaign fails with invalid_argument.
  Election(Session& session, std::string name);

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Blocks until we lead. Errors: those of Mutex::acquire(); no key is left after any of them.
  Result<Leadership> campaign(std::string value, const AcquireOptions& options = {});
  Result<Leadership> campaign(std::string value,
                              const std::convertible_to<std::stop_token> auto& stop) {
    return campaign(std::move(value), {.stop = stop});
  }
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

  // For an operator: ends the term with that fence. It blocks until the leader has stopped, for one
  // TTL at most. Errors: those of Mutex::break_holder(); refused: the election is paused.
  static Result<void> break_leader(Store& store, const std::string& name, Fence leader,
                                   const BreakOptions& options = {});

  // To resume, pass the revision of the last LeaderChange that you saw as `after`; 0 starts with
  // the current leader. The observer's next() reports any error.
  static Observer observe(Store& store, const std::string& name, std::int64_t after = 0);

  // Failover: priorities, hand-overs, pauses and history. All further methods belong to it, and
  // failover_types.h has their options and results. A build with CONCLAVE_CORE_ONLY lacks them.

  // As campaign(), but with priorities and hand-overs. This candidate gives way to a waiting
  // candidate of a higher priority, rejoins the queue if a candidate behind it is chosen, and may
  // be asked to resign. Candidates from campaign(), etcdctl and Go keep their places, and are never
  // overtaken. The user needs the rights to "+elect/<name>/". Without them stand() acts like
  // campaign(), or returns permission_denied if `priority` or `preempt` is set. To campaign again
  // after each term, use Candidate (failover/candidate.h).
  Result<Leadership> stand(std::string value, const StandOptions& options = {});
  Result<Leadership> stand(std::string value,
                           const std::convertible_to<std::stop_token> auto& stop) {
    return stand(std::move(value), {.wait = {.stop = stop}});
  }

  // As list(), with hosts, priorities and the candidates that are not campaigning. If the user may
  // not read "+elect/<name>/", `takes_part` is false for every candidate.
  static Result<ElectionStatus> status(Store& store, const std::string& name);

  // All elections that are paused or have a running candidate of this library, sorted by name. Each
  // is read at its own revision. This scans the names of all keys, or only those below "+elect/" if
  // the user may not read all keys.
  static Result<std::vector<ElectionStatus>> list_all(Store& store);
  // The elections that list_all() leaves out, but whose candidates the cluster remembers until
  // forget(). Elections without positions, follow callbacks or an unfinished demotion are not
  // listed, because their keys expire an hour after the last candidate has closed.
  static Result<std::vector<ElectionStatus>> list_finished(Store& store);

  // Asks the leader to hand over to the candidate whose value is `successor`, and blocks until that
  // candidate leads. If several candidates have the value, write "VALUE@HOST", or only the host.
  // Errors after which nothing has changed: not_found: the successor is not campaigning; mismatch:
  // the leader or a candidate ahead of the successor does not support hand-overs; would_block:
  // another hand-over is under way; unavailable; the store's refusals. refused: the hand-over has
  // failed, and the message says who leads. timed_out, cancelled, unknown_outcome: the hand-over
  // may still happen.
  static Result<HandOver> hand_over(Store& store, const std::string& name,
                                    const std::string& successor, const std::stop_token& stop = {},
                                    std::optional<Instant> deadline = {});
  // The same with options, which come first so that a `{}` in the call above stays unambiguous.
  //
  // With `max_lag`, a successor that may not lead is refused with not_found. After its demotion,
  // the leader waits up to one TTL for the successor to reach the leader's final position. If that
  // fails, the leader is promoted again, and the error is `refused`. While the election is paused,
  // the error is would_block.
  static Result<HandOver> hand_over(const HandOverOptions& options, Store& store,
                                    const std::string& name, const std::string& successor);
  // Hands over to the best other candidate whose machine no rollout has drained. Errors: those of
  // hand_over(); not_found: nobody leads, or no other candidate could.
  static Result<HandOver> step_down(Store& store, const std::string& name,
                                    const HandOverOptions& options = {});

  // Pauses the election for maintenance. Nobody is promoted or demoted until resume(), and the
  // leader keeps its key even if its process or the store is restarted. Blocks until the leader has
  // confirmed. Errors after which nothing has changed: not_found: there is no such election;
  // mismatch: the leader or a candidate cannot be paused, and the message says why; would_block: a
  // hand-over is under way; unavailable; the store's refusals. After timed_out, cancelled and
  // unknown_outcome, the election may be paused.
  static Result<PauseChange> pause(Store& store, const std::string& name,
                                   const PauseOptions& options = {});
  // Ends the pause, and blocks until the leader has been promoted again or has lost its term.
  // Errors: refused: the election stays paused, because the leader has no process or data would be
  // lost, and `force` is not set; the others as for pause().
  static Result<PauseChange> resume(Store& store, const std::string& name,
                                    const PauseOptions& options = {});

  // Lets a leader with `copies` and a set-copies hook (hooks/README.md) acknowledge writes without
  // replicas, and blocks until it does. From then on, no replica is promoted without those writes.
  // This ends by itself when enough replicas have caught up. If they are running now, it lasts
  // until they have gone down and come back, or for 15 minutes if they stay.
  //
  // Errors after which nothing has changed: not_found: nobody leads; mismatch: the leader cannot go
  // on alone; would_block: the election is paused, or a hand-over is under way; unavailable; the
  // store's refusals. The error is `refused` in the case that GoAloneOptions::force describes, if
  // the hook fails, and if the term ends meanwhile. After timed_out, cancelled and unknown_outcome,
  // the request may be in effect.
  static Result<GoneAlone> go_alone(Store& store, const std::string& name,
                                    const GoAloneOptions& options = {});

  // The last 20 terms, the oldest first. Only candidates with hooks, callbacks or a position record
  // terms. Errors: those of a read.
  static Result<std::vector<TermRecord>> history(Store& store, const std::string& name);

  // Makes the cluster forget the absent candidates with this value, so that nobody waits for them,
  // and returns their number. The value may name a host, as in hand_over(). The history and the
  // last leader's position are deleted only if no other candidate is running or remembered and the
  // election is not paused. Errors: not_found: no such candidate is remembered; would_block: the
  // candidate is running; refused: with CandidateOptions::copies, the candidate may have
  // acknowledged writes that too few others have; those of a transaction.
  static Result<int> forget(Store& store, const std::string& name, const std::string& value);
  // As forget(), but accepts that acknowledged writes may be lost.
  static Result<int> force_forget(Store& store, const std::string& name, const std::string& value);

 private:
  session::TurnConfig turn_config(std::string value) const;

  std::shared_ptr<session::SessionSource> session_;
  std::string name_;
};

}  // namespace conclave
