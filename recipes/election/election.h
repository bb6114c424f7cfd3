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

  // The next two are for a term from Election::stand().

  // Fires when an operator or a preempting candidate asks for the turn. Stop leading, and call
  // resign(), which then gives the turn to the successor. Its callbacks run as those of lost() do.
  std::stop_token asked_to_resign() const;
  // Ends the term, and gives the turn to the candidate with that value. Errors: those of
  // Election::hand_over(), after which we still lead; those of resign(); invalid_argument: the term
  // is not from stand(), or the value is our own.
  Result<void> hand_over(const std::string& successor);

 private:
  friend class Election;
  friend class election::CandidateThread;
  explicit Leadership(std::shared_ptr<session::Claim> turn) : Holding(std::move(turn)) {}

  std::shared_ptr<election::Campaign> campaign_;  // of a term from stand()
};

struct Leader {
  std::string key;
  std::string value;
  Fence fence;
  LeaseId lease = 0;
  std::int64_t mod_revision = 0;  // of its last proclamation

  friend bool operator==(const Leader&, const Leader&) = default;
};

// How a candidate stands; see Election::stand().
struct StandOptions {
  // When a term ends, the candidate with the highest priority leads; of equals the first in line.
  std::int64_t priority = 0;
  // Asks a leader of a lower priority to resign, unless an operator has chosen that leader.
  bool preempt = false;
  // As try_campaign().
  bool only_if_free = false;
  AcquireOptions wait{};
};

struct HandOver {
  Leader former{};
  Leader leader{};  // the same as `former` if the successor led already
};

// How an operator hands over; see Election::hand_over() and Election::step_down().
struct HandOverOptions {
  // Overrides `max_lag` and `copies` (candidate.h). The successor leads although it is out of sync
  // or behind, so the data that it lacks is lost. Its position becomes the new mark.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Called on the waiting thread if the successor is out of sync or behind, and no maximum lag
  // protects the hand-over. May be empty.
  std::function<void(const std::string&)> on_warning{};
  // For step_down() in the upgrade of a machine: its `rollout run --drain-host`. If a candidate of
  // that machine is drained and another machine leads, nothing is left to do.
  std::string drained_host{};
};

// How an operator pauses or resumes an election.
struct PauseOptions {
  // For resume(): go on although the paused leader has no process that could demote its service, or
  // although the next leader would lack data that another candidate has.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct PauseChange {
  bool changed = false;            // false: the election was already in that state
  std::optional<Leader> leader{};  // who was kept as leader, or has been promoted again
};

// One term, as the cluster remembers it. Times are milliseconds since 1970 on the clock of the
// candidate that noted them, so use them only for display.
struct TermRecord {
  std::string leader{};  // the first 200 bytes of its value
  std::string host{};    // empty for a client such as etcdctl
  Fence fence{};
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;  // 0: the term goes on
  // Why the term ended; empty while it goes on. One of "hand-over", "preempted", "quit",
  // "unhealthy", "promotion-failed", "cut-off", "lost", "withdrawn" (before the promotion began),
  // "re-elected" (in failsafe mode, its leader went on into the next term) and "unknown". "lost"
  // means that the key disappeared, as after a crash. "unknown" is for a leader that does not
  // record its terms.
  std::string reason{};
  bool promoted = false;                   // the promotion succeeded
  bool demoted = false;                    // the demotion is known to have finished
  std::optional<std::int64_t> position{};  // the leader's last known one
};

struct CandidateStatus {
  // `info` and `age` are set if it takes part. The age is that of its term, or else of its
  // candidacy. One that does not stand has position 0, no key, and 200 bytes of its value at most.
  Contender contender{};
  bool takes_part = false;  // in priorities and hand-overs
  // nullopt: it has none, or ranks last since its number is unknown or its promotion has failed.
  std::optional<std::int64_t> priority{};
  bool preempts = false;
  std::string hindrance{};  // why it does not stand, in words

  // Whether the cluster remembers this candidate. The fields below are set only if it does.
  bool remembered = false;
  std::optional<std::int64_t> position{};  // the last one that it has reported
  // How far `position` is below ElectionStatus::mark; never negative.
  std::optional<std::int64_t> lag{};
  std::optional<std::int64_t> max_lag{};
  bool in_sync = true;
  bool follow_runs = false;   // it has been told to follow, and has not succeeded yet
  bool follow_fails = false;  // its last attempt to follow has failed
  bool never_leads = false;
  bool is_last_leader = false;  // it leads, or was the last one to be promoted
  // It is ready to lead, but waits for a better candidate. `hindrance` says for which.
  bool waits_for_better = false;
  // It is healthy, but its maximum lag keeps it from leading.
  bool held_by_max_lag = false;
  // `hindrance` as a word for programs, such as "unhealthy"; docs/keys.md lists the words. It is
  // also set for a candidate that the cluster does not remember.
  std::string reason{};

  // What its hooks report (docs/hooks.md). These are set only while it is running.
  std::vector<std::string> warnings{};
  std::string check_error{};  // why it is unhealthy
  std::string hook_error{};   // why its last change of role has failed
  bool cannot_reach_leader = false;
  std::string waiting{};       // why it has the turn and does not lead yet, in words
  std::int64_t copies = 0;     // see CandidateOptions::copies (candidate.h)
  bool has_lost_data = false;  // its position has fallen, under `copies` or in a pause
};

struct PauseStatus {
  std::int64_t since_ms = 0;
  std::optional<std::string> leader{};  // the value of the leader that the pause keeps
  bool leader_runs = false;             // that leader has a process, so resume() needs no force
  bool resuming = false;                // resume() was called, and the leader has yet to act
};

// Whether the leader would outlast an outage of the store; see CandidateOptions::failsafe_address.
struct FailsafeStatus {
  bool is_on = false;
  // What an operator would have to mend, in words. It is empty if the mode is on, and while there
  // is no leader or the leader has yet to record whom it would ask.
  std::string obstacle{};
};

// An election at one revision.
struct ElectionStatus {
  std::string name{};
  std::int64_t revision = 0;
  std::vector<CandidateStatus> candidates{};  // in line, the leader first
  std::vector<CandidateStatus> aside{};       // those that do not stand now
  bool leader_acts = false;                   // its promotion has succeeded, or it takes no part
  std::optional<std::string> successor{};     // the value of the one that a hand-over is to
  std::vector<std::string> strays{};          // see QueueState

  std::vector<CandidateStatus> absent{};  // remembered candidates that have no process now
  std::vector<TermRecord> history{};      // the last 20 terms, the oldest first
  std::optional<std::int64_t> mark{};     // the position of the present or the last leader
  std::optional<std::int64_t> max_lag{};  // the smallest one among the running candidates
  std::optional<PauseStatus> pause{};
  std::int64_t copies = 0;  // the smallest one among the running candidates that have one
  // Under `copies`, nobody could lead without force if the leader failed now.
  bool lacks_successor = false;
  std::optional<FailsafeStatus> failsafe{};  // set if a running candidate has that mode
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

  // As campaign(), but takes part in priorities and hand-overs: it passes the turn to a waiting
  // candidate of a higher priority, queues again when the turn goes to one behind it, and may be
  // asked to resign. Candidates from campaign(), etcdctl and Go take no part: they keep their
  // places, and nobody gets past them. It needs the rights to "+elect/<name>/"; without them it
  // takes no part either, or returns permission_denied if `priority` or `preempt` is set.
  // To stand again after each term, use Candidate (candidate.h).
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

  // As list(), with hosts, priorities and those that do not stand. For a user without the right to
  // read "+elect/<name>/", no candidate seems to take part.
  static Result<ElectionStatus> status(Store& store, const std::string& name);

  // All elections in which a candidate of this library stands or waits, by name, each at a revision
  // of its own, and all that are paused. It walks the names of all keys; for a user who may not,
  // those below "+elect/".
  static Result<std::vector<ElectionStatus>> list_all(Store& store);
  // The elections that list_all() leaves out, but whose candidates the cluster remembers until
  // forget(). An election without positions, follow callbacks or an owed demotion is not among
  // them: its keys expire an hour after its last candidate has closed.
  static Result<std::vector<ElectionStatus>> list_finished(Store& store);

  // Asks the leader to stop and to give the turn to the candidate whose value is `successor`.
  // To name one of several candidates with the same value, write "VALUE@HOST", or only the host.
  // Blocks until that one acts as leader. Errors after which nothing has changed: not_found: it is
  // not standing; mismatch: the leader or a candidate ahead takes no part; would_block: another
  // hand-over is under way; unavailable; the store's refusals. refused: it has failed, and the
  // message says who has the turn. timed_out, cancelled, unknown_outcome: it may still come about.
  static Result<HandOver> hand_over(Store& store, const std::string& name,
                                    const std::string& successor, const std::stop_token& stop = {},
                                    std::optional<Instant> deadline = {});
  // The same with options, which come first so that a `{}` in the call above stays unambiguous.
  //
  // Under a maximum lag, a successor that could not lead is refused with not_found. After its
  // demotion the leader waits for one TTL until the successor has reached its final position. If
  // the successor does not, the leader is promoted again, and the error is `refused`. While the
  // election is paused, the error is would_block.
  static Result<HandOver> hand_over(const HandOverOptions& options, Store& store,
                                    const std::string& name, const std::string& successor);
  // Hands over to the best other candidate whose machine no rollout has drained. Errors: those of
  // hand_over(); not_found: nobody leads, or no other candidate could.
  static Result<HandOver> step_down(Store& store, const std::string& name,
                                    const HandOverOptions& options = {});

  // Pauses the election for maintenance. Nobody is promoted or demoted until resume(), and the
  // leader keeps its key although its process or the store is restarted. Blocks until the leader
  // has confirmed. Errors after which nothing has changed: not_found: there is no such election;
  // mismatch: the leader or a candidate cannot be paused, and the message says why; would_block: a
  // hand-over is under way; unavailable; the store's refusals. After timed_out, cancelled and
  // unknown_outcome the pause may stand.
  static Result<PauseChange> pause(Store& store, const std::string& name,
                                   const PauseOptions& options = {});
  // Ends the pause, and blocks until the leader has been promoted again or has lost its term.
  // Errors: refused: the pause stands, because the leader has no process or data would be lost, and
  // `force` is not set; the others as for pause().
  static Result<PauseChange> resume(Store& store, const std::string& name,
                                    const PauseOptions& options = {});

  // The last 20 terms, the oldest first. Only candidates with hooks, callbacks or a position record
  // terms. Errors: those of a read.
  static Result<std::vector<TermRecord>> history(Store& store, const std::string& name);

  // Makes the cluster forget the absent candidates with this value, so that nobody waits for them.
  // The value may name a host, as in hand_over().
  // Returns their number. The history and the mark stay, unless no other candidate is running or
  // remembered and the election is not paused. Errors: not_found: none is remembered; would_block:
  // the candidate is running; refused: under CandidateOptions::copies, it may have acknowledged
  // writes that too few others have; those of a transaction.
  static Result<int> forget(Store& store, const std::string& name, const std::string& value);
  // The same, but it accepts the loss of those writes.
  static Result<int> force_forget(Store& store, const std::string& name, const std::string& value);

  // To resume, pass the revision of the last LeaderChange that you saw as `after`; 0 starts with
  // the current leader. The observer's next() reports any error.
  static Observer observe(Store& store, const std::string& name, std::int64_t after = 0);

 private:
  session::TurnConfig turn_config(std::string value) const;

  std::shared_ptr<session::SessionCore> session_;
  std::string name_;
};

}  // namespace conclave
