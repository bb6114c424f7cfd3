#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/failover/candidate/role.h"
#include "conclave/election/failover/failsafe/message.h"
#include "conclave/election/failover/stored/entries.h"
#include "conclave/election/failover/stored/snapshot_reader.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/turn_config.h"

namespace conclave::election {

// A key that a candidate has for as long as it is in some role, such as an instance of a service.
// That of the leader is the same for all candidates, so that it cannot name two.
struct Announcement {
  std::string key{};  // empty: none
  std::string value{};
};

// See failsafe/README.md.
struct FailsafeConfig {
  std::string address{};  // both as in FailsafeLink
  std::string seed{};
  Duration margin{};  // the session's
};

struct CandidateConfig {
  std::string name{};
  std::string value{};
  HolderInfo process{};
  Rank rank = 0;
  bool changing = false;  // the rank is not fixed; it campaigns only after the first set_rank()
  bool preempts = false;
  Duration patience = std::chrono::seconds(2);  // see Preemption
  bool healthy = true;
  // An earlier process has left a demotion undone; it campaigns only after Report::demoted.
  bool inherits_demotion = false;
  bool opens_sessions = true;  // otherwise it has one, and ends with it
  bool stays = false;          // it campaigns again after a term
  bool follows = false;        // it is told who leads
  bool needs_entry = false;    // otherwise it campaigns without its entry if the store refuses that
  bool outlasts_refusals = false;  // otherwise one before its first place in the queue ends it
  // The term ends this long before the session's validity does.
  Duration stop_margin{};
  // After it has lost a session, it waits this long in the next one before it campaigns. The store
  // may have been wiped, and the former leader needs time to notice that and stop.
  Duration requeue_delay{};
  // Both are about the first term.
  bool only_if_free = false;
  Instant deadline = Instant::max();
  Announcement as_leader{};
  Announcement as_follower{};

  // The cluster remembers this candidate and the terms (memory.h). The rest needs this. Together
  // with `changing` it makes the rank a position, and the service must then answer ReadPosition.
  bool remembers = false;
  bool has_follow_hook = false;  // otherwise it is always in sync
  bool cleans_up = false;        // the service takes Order::Kind::clean_up
  // Tells whether this machine has no other process of this candidate with that process id. It
  // must not block. Without it, a leftover demotion waits until the earlier process's key is gone,
  // or `is_gone` says that the process is.
  std::function<bool(std::int64_t pid)> is_absent_here{};
  // See Order::insists. A hook that was written for release 0.2.0 may fail on a demoted service.
  bool insists_on_clean_up = true;
  bool has_guardian = false;  // the service takes Order::Kind::guard
  bool may_pause = false;     // the service takes Order::Kind::pause
  bool never_leads = false;
  bool has_command = false;                  // the leader runs a program that has the term's fence
  std::optional<FailsafeConfig> failsafe{};  // CandidateCore sets it
  // With this the rank is a position that only grows.
  std::optional<std::int64_t> max_lag{};
  // The service acknowledges a write only when this many candidates have it; 0: that is not known.
  // It needs `max_lag`, which may be kAnyLag, and the service must take Order::Kind::detach.
  std::int64_t copies = 0;
  // Names this machine for later processes. `is_gone` tells whether the process of this candidate
  // with that name and process id has surely ended. It must not block. Without it, the lease of an
  // earlier process has to expire.
  std::string runs_on{};
  std::function<bool(const std::string& runs_on, std::int64_t pid)> is_gone{};
  // The session's TTL. It bounds each wait for another candidate.
  Duration ttl = std::chrono::seconds(10);
  bool has_prepare_hook = false;  // the service takes Order::Kind::prepare
  ServiceNotes notes{};           // until the first set_notes()
};

// What the machine asks of its host, each with the function that takes the result.
struct OpenSession {};  // on_opened(), and later on_session_lost()
struct CloseSession {   // on_session_lost()
  Error reason;
};
struct Enter {  // on_waiting(), on_turn(), and later on_turn_lost()
  session::TurnConfig turn;
};
struct Leave {};  // on_left(); nothing else of that turn is told any more
// The service is to read its position now. It passes the result, also a failure, to set_rank(),
// together with the serial of the latest request that had come when that reading began.
struct ReadPosition {
  std::uint64_t serial = 0;
};
// Something that an operator would like to read in the log, such as why the candidate waits.
struct Remark {
  std::string text;
};
// Promises keep this leader in office until then, so its session is to stay open. It replaces the
// last one.
struct Vouch {
  Instant until{};
};
// A fault that the candidate waits out.
struct Trouble {
  Error error;
};
// The candidate has left the queue for good.
struct Finished {
  std::optional<Error> error{};           // why it has not led, or could not leave
  std::optional<StopReason> last_term{};  // how its only term has ended, or its last
  bool demotion_due = false;
  std::string entry_key{};  // for the host to remove
};
using CandidateAction =
    std::variant<machine::SendGet, machine::SendTxn, machine::StartWatch, machine::StopWatch,
                 machine::SendGrant, machine::SendRevoke, OpenSession, CloseSession, Enter, Leave,
                 Order, ReadPosition, Remark, Trouble, Finished, Datagram, Vouch>;

// The pauses between two attempts at a session or a place in the queue.
inline constexpr Duration kPauseAfterLoss = std::chrono::milliseconds(100);
inline constexpr Duration kPauseAfterRefusal = std::chrono::seconds(1);

// What the parts of a CandidateMachine share: its settings, what it has read, and its output.
struct CandidateContext {
  explicit CandidateContext(CandidateConfig settings)
      : config(std::move(settings)),
        keys(config.name),
        candidate(candidate_id(config.value, config.process.host)),
        reader(config.name) {}

  // The machine's advance() runs again at that time, at the latest.
  void wake_at(Instant when) { timer = std::min(timer, when); }
  // Returns whether `when` has come. If it has not, the machine wakes then.
  bool is_due_else_wake(Instant now, Instant when) {
    if (now < when) wake_at(when);
    return now >= when;
  }
  // Whether the session is lost, or so close to its end that a term has to stop.
  bool is_out_of_time(session::Moment moment) {
    return !moment.session_valid() ||
           is_due_else_wake(moment.now, moment.valid_until - config.stop_margin);
  }
  // Returns the request's id, which is never 0.
  std::uint64_t send(Instant now, Txn txn) {
    actions.emplace_back(
        machine::SendTxn{++last_request, std::move(txn), now + machine::kRequestTimeout});
    return last_request;
  }
  // Nobody repeats a revocation that fails.
  void revoke(Instant now, LeaseId lease) {
    actions.emplace_back(machine::SendRevoke{lease, now + machine::kRequestTimeout});
  }
  void warn(const Error& trouble) {
    if (std::exchange(last_warning, trouble.message) == trouble.message) return;
    actions.emplace_back(Trouble{trouble});
  }
  // A candidate that is at work waits for whatever the store refuses; a new one ends.
  void on_refused(const Error& refusal) {
    const bool waits = was_queued || config.outlasts_refusals ||
                       (machine::is_store_full(refusal) && config.opens_sessions);
    waits ? warn(refusal) : end(refusal);
  }
  // The candidate is to demote its service, leave the queue and finish. The first reason counts.
  void end(std::optional<Error> reason) {
    if (!std::exchange(ending, true)) error = std::move(reason);
  }

  const CandidateConfig config;
  const Keys keys;
  const std::string candidate;
  SnapshotReader reader;
  std::vector<CandidateAction> actions;
  Instant timer = Instant::max();  // the earliest wake_at() of the last advance()
  std::uint64_t last_request = 0;  // of all transactions, so no two have the same id
  std::string last_warning;        // empty again once the candidate is in the queue
  bool was_queued = false;         // never reset
  bool ending = false;             // never reset
  std::optional<Error> error;      // set only while `ending`
};

}  // namespace conclave::election
