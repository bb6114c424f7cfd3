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
  // As in StandOptions (election.h).
  std::int64_t priority = 0;
  bool preempt = false;
  // Only a healthy candidate campaigns; see Candidate::set_healthy().
  bool healthy = true;

  // Each callback may be empty. None may throw.

  // Makes this process the leader, and returns when it is; then the followers are told. `over`
  // fires when the term is to end. `term` may be used until on_demote has returned. After an error
  // on_demote is called and the turn passes on.
  std::function<Result<void>(const Leadership& term, std::stop_token over)> on_leader{};
  // Makes it stop leading; it follows each call of on_leader. After an error it is called again,
  // this process does not campaign meanwhile, and a hand-over is cancelled.
  std::function<Result<void>()> on_demote{};
  // Another leads, or has proclaimed a new value. Of several changes only the newest is told.
  std::function<void(const Leader&)> on_follower{};
  // What the candidate waits out: a store that is unreachable or full, a right that is missing.
  std::function<void(const Error&)> on_trouble{};

  // The options below are for a service that has data; docs/election.md has the rules.

  // Use this instead of on_follower if following can fail or take long. Return when the service is
  // in sync with the leader. After an error it is called again, and the candidate ranks behind
  // those that are in sync. `over` fires when that leader's term has ended.
  std::function<Result<void>(const Leader&, std::stop_token over)> follow{};
  // Returns the service's position, such as a replication offset, which takes the place of
  // `priority`. It is called once a second, when a term ends, and after each on_leader, on_demote
  // and follow. It also runs beside these, but such a result decides nothing.
  std::function<Result<std::int64_t>()> read_position{};
  // The candidate does not lead while it is out of sync, or more than this below the position of
  // the last leader. It needs read_position, and a position that only grows. While the cluster
  // remembers no leader, the candidate first waits for one TTL, in case the store was wiped.
  std::optional<std::int64_t> max_lag{};
  // The candidate only follows.
  bool never_lead = false;
  // Set this if the service stays promoted when this process dies, as a database server does. Then
  // on_demote is also called without on_leader, to finish the demotion of a process that died. If
  // that process ran on this machine, nobody waits for its lease after that. And the election can
  // be paused: see Election::pause(). During a pause, leads() and term.valid() are false, but
  // `over` does not fire and close() does not demote. After it, on_leader is called again, without
  // on_demote in between.
  bool service_outlives_process = false;
  // Set this to N if the service acknowledges a write only when N candidates have it, the leader
  // included. Nobody then leads until a candidate is known to have every acknowledged write. It is
  // 0 or from 2 to 50, and the same for all candidates. It needs a read_position that only grows,
  // and has the effects of max_lag without its limit.
  std::int64_t copies = 0;
  // Under `copies`, this is called when a term has ended. Return when the service receives and
  // acknowledges nothing more from the former leader, and keep it so until `follow` or on_leader is
  // called. After an error it is called again. Without it, a leader that is frozen or was not
  // demoted can still get writes acknowledged, which the next leader then lacks.
  std::function<Result<void>(std::stop_token over)> detach{};
  // "HOST:PORT", where this candidate listens for UDP from the others; empty: no failsafe mode. If
  // all candidates set it, the leader stays in office while none of them reaches the store. Until
  // the store is back, term.valid() then rests on the others' promises not to lead. If the lease
  // has expired by then, term.lost() fires but `over` does not, and on_leader is called again with
  // a new term, without on_demote in between. docs/failsafe.md has the rules and the limits.
  std::string failsafe_address{};
};

// Keeps this process campaigning in an election, over lost sessions, outages and hand-overs, and
// calls it when it leads and when another does.
//
// Caveats. When the store stops answering, `over` fires and on_demote is due a fifth of the TTL
// before the session's validity ends; the library cannot make a callback return, nor run one in a
// process that is paused. After an operator's break on_demote runs late. Only the fence excludes a
// former leader for sure (session/holding.h). A candidate that has lost its session waits half
// the TTL, 5 s at most, before it campaigns again, so that the leader of a wiped store stops first.
//
// A candidate with callbacks stores its terms and its position without a lease, for
// Election::history() and for the choice of the next leader.
//
// Rights: to read and write "<name>/" and "+elect/<name>/".
//
// Threads: the callbacks run one at a time on a thread of the Candidate, and may block and call the
// library. Only read_position has a thread of its own. Its methods: any thread. These threads
// block all signals, except that a callback runs with the mask of the thread that called start().
//
// Lifetime: the Client should outlive it. If the Client is destroyed first, a term ends with
// on_demote, and the candidate does not campaign again.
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
  // Returns at once, also while the store is unreachable. Errors: invalid_argument. io: it cannot
  // listen on `failsafe_address`; looking that host up may block.
  static Result<Candidate> start(Store& store, std::string name, std::string value,
                                 CandidateOptions options);

  Candidate(Candidate&& other) noexcept;
  Candidate& operator=(Candidate&& other) noexcept;
  // Calls close() and ignores its result.
  ~Candidate();

  // A leader that is not healthy steps down, and a waiter leaves the queue until it is. A
  // follower that becomes healthy again is told once more whom to follow.
  void set_healthy(bool healthy);
  // For a number that changes, such as a replication offset. With `preempt`, it must have been
  // above the leader's for 2 s, and two leaders in a row at most are displaced by such numbers.
  void set_priority(std::int64_t priority);

  // True from the success of on_leader until the term is to end.
  bool leads() const;

  // Ends a term in good order, leaves the queue and closes the session. Blocks until the callbacks
  // have returned and, for a few seconds at most, for the store. Errors: refused: on_demote has
  // failed, and is not called again. unknown_outcome: it was called from a callback or a handler,
  // where it cannot wait. The candidate then closes in the background, and on_demote may run after
  // it has been destroyed. It is also returned after 3 s if the client's loop thread is blocked;
  // the service has been demoted then.
  Result<void> close();

 private:
  explicit Candidate(std::shared_ptr<election::CandidateThread> thread);

  std::shared_ptr<election::CandidateThread> thread_;
};

}  // namespace conclave
