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
  // The candidate with the highest priority becomes the next leader. If `preempt` is true, this
  // candidate asks a lower-priority leader to resign, unless an operator has chosen that leader.
  std::int64_t priority = 0;
  bool preempt = false;
  // Only a healthy candidate campaigns; see Candidate::set_healthy().
  bool healthy = true;

  // All callbacks are optional. Only while_leading may throw.

  // The leader's work. It runs once in each term, on a thread of its own, after on_leader and
  // before on_demote. Return soon after `over` fires: at close(), at a hand-over, or when the term
  // is lost or about to be. Until you return, the next leader waits, unless the lease or a
  // heartbeat runs out or an operator deletes the key. You may use `term` until you return.
  //
  // If the function returns earlier, the term ends, and the candidate campaigns again after a
  // second. A returned error other than `cancelled` goes to on_trouble, and so does a thrown
  // std::exception. Any exception that on_trouble does not receive terminates the process.
  std::function<Result<void>(const Leadership& term, std::stop_token over)> while_leading{};
  // Called when this candidate wins, to promote your service. The followers learn of the new leader
  // only after the callback has returned. If it returns an error, on_demote is called and the next
  // candidate becomes leader. The token `over` fires when this candidate must stop leading.
  //
  // You may use `term` until on_demote has returned. If you call term.heartbeat() and then miss the
  // heartbeat's deadline, the next leader starts without waiting for your on_demote.
  std::function<Result<void>(const Leadership& term, std::stop_token over)> on_leader{};
  // Called when this candidate's term ends, to demote your service. A failed call is retried, and
  // the candidate does not campaign until a call succeeds. A failure cancels a pending hand-over.
  std::function<Result<void>()> on_demote{};
  // Called when another candidate becomes leader, or when that leader changes its value. After
  // several changes in quick succession, the callback may run only for the latest change.
  std::function<void(const Leader&)> on_follower{};
  // Reports an outage, a full store or a missing permission. The candidate keeps retrying.
  std::function<void(const Error&)> on_trouble{};

  // The options below are for replicated services, such as databases; see docs/failover-rules.md.

  // Makes your service replicate from the leader. Use it instead of on_follower if that can fail or
  // take long, and return once the service is in sync. A failed call is retried. Meanwhile,
  // elections prefer candidates that are in sync. `over` fires when the leader's term has ended.
  std::function<Result<void>(const Leader&, std::stop_token over)> follow{};
  // Returns your service's *position*: how much data it has, such as a replication offset. The
  // position replaces `priority`. It is read once a second, when a term ends, and after each call
  // of on_leader, on_demote or `follow`. A read can also overlap one of those callbacks, but its
  // result is then not used to choose a leader.
  std::function<Result<std::int64_t>()> read_position{};
  // If set, this candidate leads only if it is in sync, and at most this far behind the last
  // leader's position. This needs a read_position that never decreases. If the store knows of no
  // earlier leader, the candidate first waits one TTL, in case the store was wiped.
  std::optional<std::int64_t> max_lag{};
  bool never_lead = false;  // If true, this candidate follows the leader, but never leads.
  // Set this if your service stays promoted when this process dies, as a database server does.
  // on_demote can then be called without an earlier on_leader, to demote a service that a dead
  // process left promoted. If that process ran on this host, the candidate then revokes the dead
  // process's lease, so that the next election need not wait for the lease to expire.
  //
  // This option also enables Election::pause(). During a pause the service stays promoted: `over`
  // does not fire, and close() does not demote. But leads() and term.valid() return false. After
  // Election::resume(), on_leader is called again, without on_demote in between. Only
  // while_leading is told to return at a pause, and runs again afterwards.
  bool service_outlives_process = false;
  // Set this to N if your service acknowledges a write only when N candidates have it, the leader
  // included. A candidate then leads only if it is known to have every acknowledged write. N must
  // be 0 (off) or from 2 to 50, and the same for all candidates. The rules of `max_lag` apply too,
  // so read_position must never decrease. If `max_lag` is unset, the lag has no limit.
  std::int64_t copies = 0;
  // Called when the leader's term has ended, if `copies` is set. Disconnect your service from the
  // former leader. Only `follow` or on_leader may connect it again. A failed call is retried.
  // `copies` needs this callback, or a former leader could get more writes acknowledged.
  std::function<Result<void>(std::stop_token over)> detach{};
  // The "HOST:PORT" on which this candidate receives UDP messages from the other candidates. If all
  // candidates set it, the leader keeps leading while no candidate can reach the cluster. During
  // the outage, term.valid() is true as long as all other candidates promise not to lead.
  //
  // If the lease expires meanwhile, term.lost() fires once the cluster is back, and on_leader gets
  // a new term. `over` does not fire, and on_demote is not called. See docs/failover-rules.md.
  std::string failsafe_address{};
};

// Campaigns in an election, and campaigns again after each lost session, outage or hand-over.
// It runs your function while this process leads, or promotes and demotes a service by callbacks.
// To lead for a single term, use Election::campaign() instead.
//
// Caveats:
// - If the leader cannot reach the cluster, `over` fires and on_demote is called. This happens a
//   fifth of the TTL before the session could expire.
// - The demotion can come too late: a callback may hang, the process may freeze, or an operator may
//   delete the leader's key. Only the fence (session/holding.h) reliably stops a former leader.
// - After losing its session, a candidate waits half the TTL (at most 5 s) before it campaigns. If
//   the store was wiped, this gives the former leader time to stop.
//
// A candidate with callbacks records its terms and its position in keys that outlive its session.
// Election::history() reads those keys, and so do the candidates when they choose the next leader.
//
// Permissions: read and write on "<name>/" and "+elect/<name>/".
//
// Threads: any thread may call the methods. The callbacks may block and call the library. They run
// one at a time on a background thread; only while_leading and read_position have their own. A
// callback runs with the signal mask of the thread that called start(). Between callbacks, the
// background threads block all signals.
//
// Lifetime: the Client should outlive the Candidate. If the Client is destroyed first, a leading
// candidate ends its term, and the candidate does not campaign again.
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
  // Starts campaigning in the background, also during an outage. `value` identifies the candidate
  // and never changes, so use publish() to share other data. The call blocks only to resolve
  // `failsafe_address`. It fails with invalid_argument, or with Errc::io if it cannot listen there
  // or cannot start a thread.
  static Result<Candidate> start(Store& store, std::string name, std::string value,
                                 CandidateOptions options);

  Candidate(Candidate&& other) noexcept;
  Candidate& operator=(Candidate&& other) noexcept;
  // Calls close() and ignores its result.
  ~Candidate();

  // Reports your service's health. An unhealthy candidate stops leading and campaigning. When it is
  // healthy again, it campaigns, and on_follower or `follow` is called for the current leader.
  void set_healthy(bool healthy);
  // Changes the priority. With `preempt`, this candidate takes over once its priority has been
  // above the leader's for 2 s. To prevent flapping, priority changes can cause only two takeovers
  // in a row. That count restarts once a leader has been the better candidate for ten minutes.
  void set_priority(std::int64_t priority);

  // Returns true if on_leader has succeeded, and this candidate may still act as the leader.
  bool leads() const;

  // Calls Leadership::publish() from any thread or callback. Fails with not_held if this candidate
  // is not the leader. Each term starts without a state, so publish the first state in on_leader.
  Result<void> publish(std::string state) const;
  // Asynchronous form of publish(). Do not call it on a moved-from Candidate.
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
