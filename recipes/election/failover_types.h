#pragma once

// The options and results of Election's failover methods. Include election.h instead of this file.

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/election/leader.h"
#include "conclave/session/fence.h"
#include "conclave/session/queue.h"

// CONCLAVE_FAILOVER marks Election's failover methods. If Conclave was built without failover, the
// compiler warns at each call that it will not link. The pragma stops -Werror from making this an
// error, because a call in unused code may still link. The pragma is never popped, because it has
// to apply to the calls in the file that includes this header.
#if !__has_include("conclave/failover/candidate.h") && __has_cpp_attribute(gnu::warning)
#pragma GCC diagnostic warning "-Wattribute-warning"
#define CONCLAVE_FAILOVER \
  gnu::warning("this call needs failover; build Conclave without CONCLAVE_CORE_ONLY to link it")
#else
#define CONCLAVE_FAILOVER
#endif

namespace conclave {

struct StandOptions {
  // When a term ends, the candidate with the highest priority leads. Ties go by order of arrival.
  std::int64_t priority = 0;
  // Asks a lower-priority leader to resign, unless an operator has chosen that leader.
  bool preempt = false;
  // Fails at once if another candidate leads or waits, as try_campaign() does.
  bool only_if_free = false;
  AcquireOptions wait{};
};

struct HandOver {
  Leader former{};
  Leader leader{};  // equal to `former` if the successor was already the leader
};

struct HandOverOptions {
  // Hands over even if the successor's data is out of sync or behind, which `max_lag` or `copies`
  // (failover/candidate.h) would forbid. The data that the successor lacks is lost. Afterwards, lag
  // is measured from the successor's replication position.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Optional. Called on the waiting thread to warn that data may be lost: the successor is out of
  // sync or behind, and the leader has set no `max_lag` to prevent the hand-over.
  std::function<void(const std::string&)> on_warning{};
  // The host that `rollout run --drain-host` has drained for an upgrade. step_down() does nothing
  // if that host's candidate is marked as drained and the leader is already on another host.
  std::string drained_host{};
};

struct PauseOptions {
  // Makes resume() proceed even if the paused leader's process is down and cannot demote its
  // service, or if the next leader would lack data that another candidate has.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct PauseChange {
  bool changed = false;            // false if the election was already paused, or already resumed
  std::optional<Leader> leader{};  // the paused leader, or the leader after resume()
};

struct GoAloneOptions {
  // Proceeds even if another candidate runs without the leader's `copies` setting. The risk is that
  // this candidate is later promoted without the writes that only the leader has.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct GoneAlone {
  Leader leader{};
  bool is_alone = false;  // false if enough replicas have already caught up again
};

// One term in an election's history. Times are milliseconds since 1970 on the clock of the
// candidate that recorded them, so use them only for display.
struct TermRecord {
  std::string leader{};  // the first 200 bytes of the leader's value
  std::string host{};    // empty for a client such as etcdctl
  Fence fence{};
  std::int64_t began_ms = 0;
  std::int64_t ended_ms = 0;  // 0 while the term is running
  // Why the term ended; empty while it is running. It is "hand-over", "preempted", "quit",
  // "unhealthy", "promotion-failed", "cut-off", or one of these:
  // - "lost": the leader's key disappeared, for example after a crash.
  // - "withdrawn": the term ended before the promotion began.
  // - "re-elected": a leader in failsafe mode also won the next term.
  // - "unknown": the leader does not record its terms.
  std::string reason{};
  bool promoted = false;                   // the promotion succeeded
  bool demoted = false;                    // the demotion is known to have finished
  std::optional<std::int64_t> position{};  // the leader's last known replication position
};

// One candidate of an election. `max_lag` and `copies` are options that keep a replica with
// outdated data from becoming the leader; see CandidateOptions in failover/candidate.h.
struct CandidateStatus {
  // `info` and `age` are set only if `takes_part` is true. `age` is how long the leader has led, or
  // how long any other candidate has campaigned. If the candidate is not campaigning, its queue
  // position is 0, its key is empty, and its value is cut to 200 bytes.
  Contender contender{};
  bool takes_part = false;  // the candidate supports priorities and hand-overs; etcdctl does not
  // nullopt if the candidate has no priority, its priority is unknown, or its promotion has failed.
  std::optional<std::int64_t> priority{};
  bool preempts = false;
  std::string hindrance{};  // why this candidate is not campaigning; for display

  // Whether the cluster has stored a record of this candidate. The fields below need that record.
  bool remembered = false;
  std::optional<std::int64_t> position{};  // the candidate's last reported replication position
  // How far `position` is behind the leader's position (ElectionStatus::mark); never negative.
  std::optional<std::int64_t> lag{};
  std::optional<std::int64_t> max_lag{};
  bool in_sync = true;
  bool follow_runs = false;   // the candidate's follow hook has started, and not yet succeeded
  bool follow_fails = false;  // the last run of the candidate's follow hook has failed
  bool never_leads = false;
  bool is_last_leader = false;  // this is the candidate that was promoted most recently
  // The candidate is ready to lead, but waits for a better candidate, which `hindrance` names.
  bool waits_for_better = false;
  // The candidate is healthy, but may not lead because its data may lag by more than `max_lag`.
  bool held_by_max_lag = false;
  // The cause in `hindrance` as one machine-readable word, such as "unhealthy". The words are
  // listed in recipes/failover/KEYS.md. This field is set even if `remembered` is false.
  std::string reason{};

  // What the candidate's hooks report (hooks/README.md). Set only while the candidate is running.
  std::vector<std::string> warnings{};
  std::string check_error{};  // why the health check fails
  std::string hook_error{};   // the error of the last hook that tried to change the service's role
  bool cannot_reach_leader = false;
  std::string waiting{};       // for display: why the first candidate is not leading yet
  std::int64_t copies = 0;     // see CandidateOptions::copies (failover/candidate.h)
  bool has_lost_data = false;  // `position` has decreased; set only if paused or with `copies`
  // True if the candidate is not running or cannot read its replication position. `position`,
  // `priority` and `lag` then hold the last known values.
  bool is_position_stale = false;
  // How much replicated data the service has received but not yet applied. It is reported as 0
  // unless the service is slow to apply the data.
  std::int64_t replay_lag = 0;
  // Text for display that says how `max_lag` or the failsafe TTL differs from the leader's setting.
  std::string differences{};
};

struct PauseStatus {
  std::int64_t since_ms = 0;
  std::optional<std::string> leader{};  // the value of the candidate that leads during the pause
  bool leader_runs = false;  // the leader's process is running, so resume() works without `force`
  bool resuming = false;     // resume() was called, but the leader has not reacted yet
};

// Whether the leader can keep leading in a cluster outage; see CandidateOptions::failsafe_address.
struct FailsafeStatus {
  bool is_on = false;
  // Why failsafe mode is off, for display. Empty if the mode is on, if there is no leader, or if
  // the leader has not yet stored the list of its peers.
  std::string obstacle{};
};

struct ElectionStatus {
  std::string name{};
  std::int64_t revision = 0;
  std::vector<CandidateStatus> candidates{};  // in the order of the queue, the leader first
  std::vector<CandidateStatus> aside{};       // running candidates that are not campaigning
  // True if the first candidate in the queue acts as the leader: either it has been promoted, or it
  // is a client such as etcdctl, which needs no promotion.
  bool leader_acts = false;
  std::optional<std::string> successor{};  // the successor's value, during a hand-over
  std::vector<std::string> strays{};       // keys in the queue without a lease; see QueueState

  std::vector<CandidateStatus> absent{};  // candidates that have a record but are not running
  std::vector<TermRecord> history{};      // the last 20 terms, the oldest first
  std::optional<std::int64_t> mark{};     // the current or last leader's replication position
  std::optional<std::int64_t> max_lag{};  // the smallest `max_lag` of the running candidates
  std::optional<PauseStatus> pause{};
  std::int64_t copies = 0;  // the smallest `copies` of the running candidates, ignoring 0
  // True if the `copies` option is set, and promoting any other candidate would need `force`.
  bool lacks_successor = false;
  std::optional<FailsafeStatus> failsafe{};  // set if a running candidate uses failsafe mode
  bool is_alone = false;  // the leader commits without replicas, because of go_alone()
  // The value of the current or last leader, if it may have acknowledged writes that are not on
  // enough replicas yet. Set only with `copies`. No replica is promoted without those writes.
  std::optional<std::string> unreplicated_on{};
  // How many replicas can acknowledge the leader's writes, if its hooks report that.
  std::optional<std::int64_t> acknowledgers{};
};

}  // namespace conclave
