#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/election/election.h"
#include "conclave/session/session.h"

namespace conclave {

struct CandidateOptions {
  SessionOptions session{};
  // The candidate with the highest priority leads next. With `preempt`, this candidate also asks a
  // leader with a lower priority to resign, unless an operator has chosen that leader.
  std::int64_t priority = 0;
  bool preempt = false;
  // Only a healthy candidate campaigns; see Candidate::set_healthy().
  bool healthy = true;

  // Each callback may be empty. None may throw.

  // Promotes the service. The followers are told about the new leader only after this has returned.
  // `over` fires when the term must end. `term` may be used until on_demote has returned. After an
  // error, on_demote is called and the next candidate becomes leader. If term.heartbeat() is
  // overdue, the next leader does not wait for on_demote, as if an operator had deleted the key.
  //
  // A candidate's value never changes, because hooks and hand-overs identify the candidate by it.
  // To share changing state, call term.publish() in this callback, and Candidate::publish() later.
  std::function<Result<void>(const Leadership& term, std::stop_token over)> on_leader{};
  // Demotes the service after on_leader. A failed call is retried. Until a call succeeds, this
  // process does not campaign. A failure also cancels a pending hand-over.
  std::function<Result<void>()> on_demote{};
  // Called when another candidate leads or proclaims a new value. If several changes happen in
  // quick succession, all but the latest can be skipped.
  std::function<void(const Leader&)> on_follower{};
  // Reports errors that the candidate retries: an unreachable or full store, or denied permission.
  std::function<void(const Error&)> on_trouble{};

  // The options below are for a service that has data; see docs/failover-rules.md.

  // Use this instead of on_follower if following can fail or take long. Return when the service is
  // in sync with the leader. After an error the callback is retried, and this candidate ranks
  // behind those that are in sync. `over` fires when the leader's term has ended.
  std::function<Result<void>(const Leader&, std::stop_token over)> follow{};
  // Returns the service's position, such as a replication offset, which replaces `priority`. It is
  // called once a second, when a term ends, and after each on_leader, on_demote and follow. A call
  // can overlap one of those callbacks, but its result is then not used to choose a leader.
  std::function<Result<std::int64_t>()> read_position{};
  // The candidate does not lead while it is out of sync, or lags more than this behind the last
  // leader's position. This needs a read_position that only grows. If the cluster remembers no
  // leader, the candidate first waits for one TTL, in case the store was wiped.
  std::optional<std::int64_t> max_lag{};
  // The candidate follows the leader, and never becomes leader itself.
  bool never_lead = false;
  // Set this if the service stays promoted when this process dies, as a database server does.
  // on_demote is then also called without on_leader, to finish the demotion of a process that died.
  // If the dead process ran on this host, its lease is revoked after that demotion.
  //
  // This option also allows Election::pause(). While failover is paused, leads() and term.valid()
  // are false, but `over` does not fire and close() does not demote. On Election::resume(),
  // on_leader is called again, without on_demote in between.
  bool service_outlives_process = false;
  // Set this to N if the service acknowledges a write only when N candidates have it, the leader
  // included. A candidate then leads only if it is known to have every acknowledged write. N is 0
  // or from 2 to 50, and the same for all candidates. read_position must never decrease. Setting
  // `copies` also has the effects of an unlimited max_lag.
  std::int64_t copies = 0;
  // With `copies`, this is called when a term has ended. It must stop the service from receiving
  // and acknowledging the former leader's writes, until `follow` or on_leader is called. A failed
  // call is retried. Without this callback, a leader that is frozen or was not demoted can still
  // get writes acknowledged, which the next leader then lacks.
  std::function<Result<void>(std::stop_token over)> detach{};
  // To turn on failsafe mode, set the "HOST:PORT" on which this candidate listens for UDP from the
  // other candidates. If all candidates set it, the leader keeps leading while no candidate can
  // reach the cluster. term.valid() then relies on the other candidates' promises not to lead. If
  // the lease has expired when the cluster is back, term.lost() fires but `over` does not, and
  // on_leader is called with a new term, without on_demote in between. See docs/failsafe.md.
  std::string failsafe_address{};
};

// Keeps this process campaigning in an election, through lost sessions, outages and hand-overs.
// Callbacks tell the process when it becomes leader and when another candidate does.
//
// Caveats:
// - If the cluster is unreachable, `over` fires and on_demote is called before the session's
//   validity ends. The margin is a fifth of the TTL.
// - The library cannot interrupt a callback, or run one in a frozen process. If an operator deletes
//   the leader's key, on_demote runs late. So only the fence reliably excludes a former leader
//   (session/holding.h).
// - After losing its session, a candidate waits half the TTL (at most 5 s), so that the leader of a
//   wiped store can stop first.
//
// A candidate with callbacks stores its terms and its position without a lease, for
// Election::history() and for the choice of the next leader.
//
// Permissions: read and write on "<name>/" and "+elect/<name>/".
//
// Threads: the callbacks run one at a time on a thread of the Candidate, and may block and call the
// library. Only read_position has a thread of its own. These threads block all signals, except that
// a callback runs with the mask of the thread that called start(). Any thread may call the methods.
//
// Lifetime: the Client should outlive the Candidate. If the Client is destroyed first, a current
// term ends with on_demote, and the candidate does not campaign again.
//
//   CandidateOptions options{.priority = 10};
//   options.on_leader = [&](const Leadership& term, std::stop_token) {
//     return database.promote(term.fence());
//   };
//   options.on_demote = [&] { return database.refuse_writes(); };
//   options.on_follower = [&](const Leader& leader) { database.replicate_from(leader.value); };
//   Result<Candidate> candidate = Candidate::start(client, "db", "10.0.0.7:5432", options);
class Candidate {
 public:
  // Returns at once, even while the cluster is unreachable, but resolving `failsafe_address` may
  // block. Fails with invalid_argument, or with Errc::io if it cannot listen on `failsafe_address`.
  static Result<Candidate> start(Store& store, std::string name, std::string value,
                                 CandidateOptions options);

  Candidate(Candidate&& other) noexcept;
  Candidate& operator=(Candidate&& other) noexcept;
  // Calls close() and ignores its result.
  ~Candidate();

  // An unhealthy leader steps down, and an unhealthy follower leaves the queue until it recovers. A
  // follower that has recovered is told again which leader to follow.
  void set_healthy(bool healthy);
  // Changes the priority. With `preempt`, this candidate takes over once its new priority has been
  // above the leader's for 2 s. To stop flapping, this can happen at most twice in a row.
  void set_priority(std::int64_t priority);

  // Returns true from the time that on_leader succeeds until the term must end.
  bool leads() const;

  // Calls Leadership::publish() for the current term, or fails with not_held if there is none. Any
  // thread or callback may call this. A term begins without a state, so publish one in on_leader.
  Result<void> publish(std::string state) const;
  // Asynchronous form of publish(), like Leadership::async_publish(). Do not call it after a move.
  void async_publish(std::string state, AsyncOptions options, Handler<void> done) const;

  // Demotes the service if it leads, leaves the queue and closes the session. Blocks until the
  // callbacks have returned, and waits a few seconds at most for the cluster. Errors:
  //   refused: on_demote has failed, and is not called again.
  //   unknown_outcome: close() was called from a callback or a handler, where it cannot wait. The
  //     candidate closes in the background, and on_demote may run after the Candidate is destroyed.
  //   unknown_outcome, after 3 s: the Client's event loop is blocked. The service has been demoted.
  Result<void> close();

 private:
  explicit Candidate(std::shared_ptr<election::CandidateThread> thread);

  std::shared_ptr<election::CandidateThread> thread_;
};

}  // namespace conclave
