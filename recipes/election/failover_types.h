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
  // Hands over even if the successor's data is out of sync or behind. This overrides the options
  // `max_lag` and `copies` (failover/candidate.h). Any data that the successor lacks is lost.
  // Afterwards, replication lag is measured from the successor's position.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Optional. Called on the waiting thread with a warning about the successor, for example that it
  // is out of sync or behind and may lack data. If the leader sets `max_lag`, there is no warning:
  // the hand-over to an unfit successor fails instead, unless `force` is set.
  std::function<void(const std::string&)> on_warning{};
  // For upgrades: the host that `rollout run --drain-host` is taking out of service. If the rollout
  // has marked this host as drained and another host already leads, step_down() does nothing.
  std::string drained_host{};
};

struct PauseOptions {
  // Makes resume() proceed in two unsafe cases: the paused leader's process is down and cannot
  // demote its service, or the next leader would lack data that another candidate has.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct PauseChange {
  bool changed = false;            // false if the election was already paused, or already resumed
  std::optional<Leader> leader{};  // the paused leader, or the leader after resume()
};

struct GoAloneOptions {
  // Lets the leader commit without replicas even if another candidate lacks the leader's `copies`
  // setting. That candidate could later be promoted, and the unreplicated writes would be lost.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
};

struct GoneAlone {
  Leader leader{};
  bool is_alone = false;  // false if replicas have caught up, so the leader no longer runs alone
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
  // - "withdrawn": the term ended before the leader began to promote its service.
  // - "re-elected": the same leader continued in a new term after an outage, in failsafe mode.
  // - "unknown": the leader does not record its terms.
  std::string reason{};
  bool promoted = false;                   // true if the leader's service was promoted
  bool demoted = false;                    // true if the service is known to have been demoted
  std::optional<std::int64_t> position{};  // the leader's last known replication position
};

// One candidate of an election. `max_lag` and `copies` are options that keep a replica with
// outdated data from becoming the leader; see CandidateOptions in failover/candidate.h.
struct CandidateStatus {
  // The candidate's entry in the queue. Its `age` is how long the leader has led, or how long any
  // other candidate has campaigned. `info` and `age` are set only if `takes_part` is true. A
  // candidate that is not campaigning has queue position 0, no key, and a value cut to 200 bytes.
  Contender contender{};
  bool takes_part = false;  // true if the client supports priorities and hand-overs, unlike etcdctl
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
  bool follow_runs = false;   // the hook that starts replication is running or being retried
  bool follow_fails = false;  // the hook that starts replication failed on its last run
  bool never_leads = false;
  bool is_last_leader = false;  // this is the candidate that was promoted most recently
  // True if this candidate could lead, but defers to a better candidate, which `hindrance` names.
  bool waits_for_better = false;
  // The candidate is healthy, but may not lead because its data may lag by more than `max_lag`.
  bool held_by_max_lag = false;
  // Why the candidate is not campaigning, as one word for programs, such as "unhealthy". The words
  // are listed in recipes/failover/KEYS.md. This field is set even if `remembered` is false.
  std::string reason{};

  // What the candidate's hooks report (hooks/README.md). Set only while the candidate is running.
  std::vector<std::string> warnings{};
  std::string check_error{};  // why the health check fails
  std::string hook_error{};   // the error of the last hook that tried to change the service's role
  bool cannot_reach_leader = false;
  std::string waiting{};    // for display: why the first candidate is not leading yet
  std::int64_t copies = 0;  // see CandidateOptions::copies (failover/candidate.h)
  // True if `position` has decreased. Reported only if the election is paused or `copies` is set.
  bool has_lost_data = false;
  // True if the candidate is not running or cannot read its replication position. `position`,
  // `priority` and `lag` then hold the last known values.
  bool is_position_stale = false;
  // How much replicated data the service has received but not yet applied. It is reported as 0
  // unless the service is slow to apply the data.
  std::int64_t replay_lag = 0;
  // For display: which settings (`max_lag`, or the TTL in failsafe mode) differ from the leader's.
  std::string differences{};
  bool must_follow = false;  // the candidate has a hook that starts replication
  // For display: what the hooks report about the service, such as "timeline 3" and "bytes".
  std::vector<std::string> facts{};
  std::string position_unit{};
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
  // True if `copies` is set and no other candidate could safely take over if the leader failed.
  bool lacks_successor = false;
  std::optional<FailsafeStatus> failsafe{};  // set if a running candidate uses failsafe mode
  bool is_alone = false;  // true while go_alone() lets the leader commit without replicas
  // Set if `copies` is used and the current or last leader may have acknowledged writes that too
  // few replicas have. Holds that leader's value. A replica without those writes is not promoted.
  std::optional<std::string> unreplicated_on{};
  // How many replicas can acknowledge the leader's writes, if its hooks report that.
  std::optional<std::int64_t> acknowledgers{};
};

}  // namespace conclave
