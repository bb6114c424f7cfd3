#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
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
  explicit Leadership(std::shared_ptr<session::Claim> turn) : Holding(std::move(turn)) {}

  std::shared_ptr<election::Campaign> campaign_;  // set only for a term from stand()
};

struct Leader {
  std::string key;
  std::string value;
  Fence fence;
  LeaseId lease = 0;
  std::int64_t mod_revision = 0;  // of its last proclamation

  friend bool operator==(const Leader&, const Leader&) = default;
};

// The options of Election::stand().
struct StandOptions {
  // When a term ends, the candidate with the highest priority leads. The longest wait breaks a tie.
  std::int64_t priority = 0;
  // Asks a leader of a lower priority to resign, unless an operator has chosen that leader.
  bool preempt = false;
  // Fails at once if another candidate leads or waits, as try_campaign() does.
  bool only_if_free = false;
  AcquireOptions wait{};
};

struct HandOver {
  Leader former{};
  Leader leader{};  // equal to `former` if the successor was already the leader
};

// The options of Election::hand_over() and Election::step_down().
struct HandOverOptions {
  // Overrides `max_lag` and `copies` (failover/candidate.h). The successor leads even if it is out
  // of sync or behind, so the data that it lacks is lost. From then on, lag is measured from its
  // position.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Called on the waiting thread if the successor is out of sync or behind, and the leader has no
  // `max_lag` that would prevent a loss of data. May be empty.
  std::function<void(const std::string&)> on_warning{};
  // For step_down() during an upgrade: the machine that `rollout run --drain-host` has drained. If
  // that machine has a drained candidate and another machine leads, step_down() changes nothing.
  std::string drained_host{};
};

// The options of Election::pause() and Election::resume().
struct PauseOptions {
  // Makes resume() proceed even if the paused leader has no process that could demote its service,
  // or if the next leader would lack data that another candidate has.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct PauseChange {
  bool changed = false;            // false: the election was already in that state
  std::optional<Leader> leader{};  // the leader that the pause keeps, or the leader after resume()
};

// The options of Election::go_alone().
struct GoAloneOptions {
  // Proceeds even if a candidate lacks the leader's `copies`, and so could be promoted without the
  // writes that the leader acknowledges alone.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct GoneAlone {
  Leader leader{};
  bool is_alone =
      false;  // false: enough replicas have caught up meanwhile, so it has ended already
};

// One term in an election's history. Times are milliseconds since 1970 on the clock of the
// candidate that recorded them, so use them only for display.
struct TermRecord {
  std::string leader{};  // the first 200 bytes of the leader's value
  std::string host{};    // empty for a client such as etcdctl
  Fence fence{};
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;  // 0 while the term is running
  // Why the term ended; empty while it is running. One of "hand-over", "preempted", "quit",
  // "unhealthy", "promotion-failed", "cut-off", "lost", "withdrawn" (before the promotion began),
  // "re-elected" (a leader in failsafe mode also won the next term) and "unknown". "lost" means
  // that the leader's key disappeared, as after a crash. "unknown" is for a leader that does not
  // record its terms.
  std::string reason{};
  bool promoted = false;                   // the promotion succeeded
  bool demoted = false;                    // the demotion is known to have finished
  std::optional<std::int64_t> position{};  // the leader's last known position
};

struct CandidateStatus {
  // `info` and `age` are set only if `takes_part` is. `age` counts from the start of the term for a
  // leader, and of the candidacy for others. A candidate that is not campaigning has position 0, no
  // key, and at most the first 200 bytes of its value.
  Contender contender{};
  bool takes_part = false;  // the candidate supports priorities and hand-overs; etcdctl does not
  // nullopt: the candidate has no priority, its priority is unknown, or its promotion has failed.
  std::optional<std::int64_t> priority{};
  bool preempts = false;
  std::string hindrance{};  // why this candidate is not campaigning; for display

  // Whether the cluster remembers this candidate. The fields below are set only if it does.
  bool remembered = false;
  std::optional<std::int64_t> position{};  // the last position that the candidate has reported
  // How far `position` is below ElectionStatus::mark; never negative.
  std::optional<std::int64_t> lag{};
  std::optional<std::int64_t> max_lag{};
  bool in_sync = true;
  bool follow_runs = false;   // the candidate was told to follow, and has not succeeded yet
  bool follow_fails = false;  // the candidate's last attempt to follow has failed
  bool never_leads = false;
  bool is_last_leader = false;  // this is the candidate that was promoted most recently
  // The candidate is ready to lead, but waits for a better candidate, which `hindrance` names.
  bool waits_for_better = false;
  // The candidate is healthy, but may not lead because its data may be too old.
  bool held_by_max_lag = false;
  // `hindrance` as one word for programs, such as "unhealthy"; recipes/failover/KEYS.md lists the
  // words. This field is set even if the cluster does not remember the candidate.
  std::string reason{};

  // What the candidate's hooks report (hooks/README.md). Set only while the candidate is running.
  std::vector<std::string> warnings{};
  std::string check_error{};  // why the health check fails
  std::string hook_error{};   // why the last hook that changes the service's role has failed
  bool cannot_reach_leader = false;
  std::string waiting{};    // why the first candidate in the queue does not lead yet; for display
  std::int64_t copies = 0;  // see CandidateOptions::copies (failover/candidate.h)
  bool has_lost_data = false;  // the position has fallen; reported only with `copies` or in a pause
  // `position`, `priority` and `lag` are only the last known values, because the candidate is not
  // running or cannot read its position.
  bool is_position_stale = false;
  // How much the service has received but not applied. It is 0 unless the replay is slow.
  std::int64_t replay_lag = 0;
};

struct PauseStatus {
  std::int64_t since_ms = 0;
  std::optional<std::string> leader{};  // the value of the leader that the pause keeps
  bool leader_runs = false;  // the leader's process is running, so resume() needs no force
  bool resuming = false;     // resume() was called, and the leader has yet to act
};

// Whether the leader would survive a cluster outage; see CandidateOptions::failsafe_address.
struct FailsafeStatus {
  bool is_on = false;
  // Why failsafe mode is off, for display. Empty if the mode is on, if there is no leader, or if
  // the leader has not yet stored the list of its peers.
  std::string obstacle{};
};

// An election at one revision.
struct ElectionStatus {
  std::string name{};
  std::int64_t revision = 0;
  std::vector<CandidateStatus> candidates{};  // in the order of the queue, the leader first
  std::vector<CandidateStatus> aside{};       // running candidates that are not campaigning
  bool leader_acts = false;  // the first candidate was promoted, or is a client such as etcdctl
  std::optional<std::string> successor{};  // the value of a pending hand-over's successor
  std::vector<std::string> strays{};       // see QueueState

  std::vector<CandidateStatus> absent{};  // remembered candidates that have no process now
  std::vector<TermRecord> history{};      // the last 20 terms, the oldest first
  std::optional<std::int64_t> mark{};     // the position of the present or the last leader
  std::optional<std::int64_t> max_lag{};  // the smallest `max_lag` of the running candidates
  std::optional<PauseStatus> pause{};
  std::int64_t copies = 0;  // the smallest `copies` of the running candidates, ignoring 0
  // With `copies`: if the leader failed now, no candidate could take over without force.
  bool lacks_successor = false;
  std::optional<FailsafeStatus> failsafe{};  // set if a running candidate uses failsafe mode
  bool is_alone = false;  // the leader commits without replicas, because of go_alone()
  // With `copies`: the value of the present or last leader, if it may have acknowledged writes with
  // fewer copies and the replicas have not caught up since. No replica leads without those writes.
  std::optional<std::string> unreplicated_on{};
  // How many replicas can acknowledge the leader's writes, if its hooks report that.
  std::optional<std::int64_t> acknowledgers{};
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
// Lifetime: the Client should outlive it. Threads: one at a time; do not destroy it while another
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
  // The same with a handler (session/handler.h). The oldest pending call gets the next change.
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
// Linking: Conclave::plain_election has the campaigns, run(), leader(), list() and observe(). The
// other methods belong to failover, and need Conclave::election, which links both.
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

  // As campaign(), but with priorities and hand-overs. This candidate gives way to a waiting
  // candidate of a higher priority, rejoins the queue if a candidate behind it is chosen, and may
  // be asked to resign. Candidates from campaign(), etcdctl and Go keep their places, and are never
  // overtaken. The user needs the rights to "+elect/<name>/". Without them stand() acts like
  // campaign(), or returns permission_denied if `priority` or `preempt` is set. To campaign again
  // after each term, use Candidate (failover/candidate.h).
  Result<Leadership> stand(std::string value, const StandOptions& options = {});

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

  // To resume, pass the revision of the last LeaderChange that you saw as `after`; 0 starts with
  // the current leader. The observer's next() reports any error.
  static Observer observe(Store& store, const std::string& name, std::int64_t after = 0);

 private:
  session::TurnConfig turn_config(std::string value) const;

  std::shared_ptr<session::SessionSource> session_;
  std::string name_;
};

}  // namespace conclave
