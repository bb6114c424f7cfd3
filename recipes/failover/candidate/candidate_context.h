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
#include "conclave/failover/candidate/role.h"
#include "conclave/failover/failsafe/message.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/failover/stored/snapshot_reader.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/turn_config.h"

namespace conclave::election {

// A key that exists while the candidate has a certain role, such as an instance in the registry.
// All candidates use the same key for the leader, so the registry can never list two leaders.
struct Announcement {
  std::string key{};  // if empty, no key is written
  std::string value{};
};

struct FailsafeConfig {
  std::string address{};  // `address` and `seed` come from FailsafeLink
  std::string seed{};
  Duration margin{};  // the session's allowance for clock drift
};

enum class Lifetime : std::uint8_t {
  given_session,  // the candidate uses the caller's session, and ends with it or after one term
  one_term,       // the candidate opens sessions as needed, and ends after one term
  many_terms,     // the candidate also campaigns again after each term
};

// What a candidate does if the store refuses a request before it has ever joined the queue. A
// candidate that opens its own sessions always retries if the store is only full.
enum class OnRefusal : std::uint8_t {
  // If we lack permission to write our status key, campaign without it. Exit on any other error.
  omit_entry,
  end,
  retry,
};

enum class FollowMode : std::uint8_t {
  none,
  informed,  // the service is told who leads, and always counts as in sync
  hook,      // the service is in sync only once its --on-follower hook has succeeded
};

// What the service can do. Only FollowMode::informed and `has_command` work without a stored
// history of the election. Everything else needs CandidateConfig::is_remembered.
struct ServiceConfig {
  FollowMode follow_mode = FollowMode::none;
  bool cleans_up = false;  // a service that was left promoted can be demoted
  // If false, the demotion is left to another process of this candidate that is still running.
  bool insists_on_clean_up = true;
  bool has_guardian = false;      // a watchdog demotes the service if this process dies
  bool may_pause = false;         // the service can stay promoted while failover is paused
  bool has_prepare_hook = false;  // the service prepares each hand-over, and may refuse it
  bool has_command = false;       // the leader runs a child process with the fencing token
};

struct InitialState {
  bool healthy = true;
  bool inherits_demotion = false;  // an earlier process began a demotion, which must finish first
  ServiceNotes notes{};
};

// Limits on the wait for the candidate's first term.
struct FirstCampaign {
  bool only_if_free = false;
  Instant deadline = Instant::max();
  // End the wait after a restore instead of rejoining the queue, so that the caller can pause.
  bool ends_after_restore = false;
};

struct CandidateConfig {
  bool stays() const { return lifetime == Lifetime::many_terms; }
  bool opens_sessions() const { return lifetime != Lifetime::given_session; }
  bool follows() const { return service.follow_mode != FollowMode::none; }
  bool has_follow_hook() const { return service.follow_mode == FollowMode::hook; }

  std::string name{};
  std::string value{};
  HolderInfo process{};
  Rank rank = 0;
  bool rank_changes = false;  // if set, the candidate campaigns only after the first set_rank()
  bool preempts = false;
  // If ranks can change, how long ours must exceed the leader's before we ask to take over.
  Duration patience = std::chrono::seconds(2);
  Lifetime lifetime = Lifetime::one_term;
  OnRefusal on_refusal = OnRefusal::omit_entry;
  InitialState initial{};
  FirstCampaign first_campaign{};
  ServiceConfig service{};
  Duration stop_margin{};  // the leader is demoted this long before its session's validity ends
  // After losing a session, the candidate waits this long before it campaigns again. The store may
  // have been wiped, and the former leader needs time to notice the wipe and stop.
  Duration requeue_delay{};
  Announcement as_leader{};
  Announcement as_follower{};

  // If true, the candidate's status and its terms as leader are also stored without a lease, to
  // survive a restart. The fields below, except `ttl`, require this. If `rank_changes` is set too,
  // the rank is a replication position, which the service must report on request.
  bool is_remembered = false;
  // Returns true if `pid` is not a running process of this candidate on this host. The call must
  // not block. After a crash, the new process can then demote the service at once. Without this
  // function, it waits until the old process's key is gone, or `is_gone` confirms the exit.
  std::function<bool(std::int64_t pid)> is_absent_here{};
  bool never_leads = false;
  std::optional<FailsafeConfig> failsafe{};
  // A candidate is not elected if its replication position is more than this far behind the last
  // leader's. If this is set, `rank` must hold that position, and must only grow.
  std::optional<std::int64_t> max_lag{};
  // How many candidates must have a write before the service acknowledges it, or 0 if unknown. This
  // needs `max_lag`, which may be unlimited, and a service that can be told to stop replicating.
  std::int64_t copies = 0;
  bool is_asynchronous = false;  // the user has chosen to go without `copies`
  // If set, the three fields above are inherited from the leader. `on_copies` reports changes.
  std::optional<Heir> heir{};
  std::function<void(std::int64_t)> on_copies{};
  std::string runs_on{};  // identifies this host
  // Returns true if an earlier process of this candidate has certainly exited. It must not block.
  // If this function is unset, we wait for the earlier process's lease to expire.
  std::function<bool(const std::string& runs_on, std::int64_t pid)> is_gone{};
  // The session's TTL. It also limits how long this candidate waits for other candidates.
  Duration ttl = std::chrono::seconds(10);
  // True for a `conclave elect` without hooks, a position, a priority or a command. Such a
  // candidate stays out of elections that compare replication positions; see rules/eligibility.h.
  bool has_no_service = false;
  std::string fingerprint{};  // see own_fingerprint()
};

// The actions that CandidateMachine asks its driver to carry out.
struct OpenSession {};  // answered by on_opened(), and later by on_session_lost()
struct CloseSession {   // answered by on_session_lost()
  Error reason;
};
struct Enter {  // joins the queue; answered by on_waiting(), on_turn() and on_turn_lost()
  session::TurnConfig turn;
};
struct Leave {};  // leaves the queue; answered only by on_left()
// Asks the service for its replication position. The service passes the result, even a failure, to
// set_rank(), together with the latest `serial` that it had received before it began the query.
struct ReadPosition {
  std::uint64_t serial = 0;
};
struct Remark {
  std::string text;
};
// In failsafe mode, keeps the leader's session open until `until`, replacing any earlier deadline.
struct ExtendDeadline {
  Instant until{};
};
// An error that the candidate reports and then retries.
struct Trouble {
  Error error;
};
// The candidate has left the queue for good.
struct Finished {
  std::optional<Error> error{};  // why the candidate never led, or failed to leave the queue
  std::optional<StopReason> last_term{};
  bool demotion_due = false;
  std::string entry_key{};  // the driver must delete this key
  bool lacks_flag = false;  // `error` is a refusal of source_of_limits()
};
using CandidateAction =
    std::variant<machine::SendGet, machine::SendTxn, machine::StartWatch, machine::StopWatch,
                 machine::SendGrant, machine::SendRevoke, OpenSession, CloseSession, Enter, Leave,
                 Order, ReadPosition, Remark, Trouble, Finished, Datagram, ExtendDeadline>;

// The delay before opening a session or joining the queue again, after an outage or a lost key.
inline constexpr Duration kPauseAfterLoss = std::chrono::milliseconds(100);
// The delay before repeating a request that the store has rejected.
inline constexpr Duration kPauseAfterRefusal = std::chrono::seconds(1);

// The state that all parts of a CandidateMachine share.
struct CandidateContext {
  explicit CandidateContext(CandidateConfig settings)
      : config(std::move(settings)),
        keys(config.name),
        candidate(candidate_id(config.value, config.process.host)),
        reader(config.name) {}

  void wake_at(Instant when) { timer = std::min(timer, when); }
  // Returns true if `when` has come. Otherwise sets the timer for `when`, and returns false.
  bool is_due_else_wake(Instant now, Instant when) {
    if (now < when) wake_at(when);
    return now >= when;
  }
  // Whether the session is lost, or so close to expiring that a leader must be demoted.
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
  // A failed revocation is not retried, because the lease expires anyway.
  void revoke(Instant now, LeaseId lease) {
    actions.emplace_back(machine::SendRevoke{lease, now + machine::kRequestTimeout});
  }
  void warn(const Error& trouble) {
    if (std::exchange(last_warning, trouble.message) == trouble.message) return;
    actions.emplace_back(Trouble{trouble});
  }
  // Handles a request that the store has rejected. The candidate exits with that error, or only
  // warns if it is going to retry. A candidate that has ever been in the queue always retries.
  void on_refused(const Error& refusal) {
    const bool waits = was_queued || config.on_refusal == OnRefusal::retry ||
                       (machine::is_store_full(refusal) && config.opens_sessions());
    waits ? warn(refusal) : end(refusal);
  }
  // Makes the candidate demote its service, leave the queue and finish. Only the first call's
  // `reason` is kept.
  void end(std::optional<Error> reason) {
    if (!std::exchange(ending, true)) error = std::move(reason);
  }
  // Like end(), but only during a first campaign that has `ends_after_restore`.
  void end_after_restore(Error reason) {
    if (config.first_campaign.ends_after_restore && !has_led) end(std::move(reason));
  }

  CandidateConfig config;  // constant, except for limits inherited from the leader
  const Keys keys;
  const std::string candidate;
  SnapshotReader reader;
  std::vector<CandidateAction> actions;
  Instant timer = Instant::max();
  std::uint64_t last_request = 0;
  std::string last_warning;  // suppresses repeated warnings until the candidate joins the queue
  bool was_queued = false;
  bool has_led = false;
  bool ending = false;
  std::optional<Error> error;  // set only while `ending`
};

}  // namespace conclave::election
