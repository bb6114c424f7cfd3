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

// CONCLAVE_FAILOVER marks Election's failover methods. In a core-only build, it makes the compiler
// warn that a call to such a method will not link. The pragma keeps that a warning under -Werror,
// because the program does link if the linker drops the calling code. The pragma must be in effect
// at the calls, so it stays on for the rest of the including file.
#if !__has_include("conclave/failover/candidate.h") && __has_cpp_attribute(gnu::warning)
#pragma GCC diagnostic warning "-Wattribute-warning"
#define CONCLAVE_FAILOVER \
  gnu::warning("this call needs failover; build Conclave without CONCLAVE_CORE_ONLY to link it")
#else
#define CONCLAVE_FAILOVER
#endif

namespace conclave {

// The options of Election::stand().
struct StandOptions {
  // When a term ends, the candidate with the highest priority leads. The longest wait breaks a tie.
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

// The options of Election::hand_over() and Election::step_down().
struct HandOverOptions {
  // Overrides `max_lag` and `copies` (failover/candidate.h). The successor leads even if it is out
  // of sync or behind, so the data that it lacks is lost. From then on, lag is measured from the
  // successor's position.
  bool force = false;
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Called on the waiting thread if the successor is out of sync or behind, and the leader has no
  // `max_lag` that would prevent a loss of data. May be empty.
  std::function<void(const std::string&)> on_warning{};
  // For step_down() during an upgrade: the host that `rollout run --drain-host` has drained. If
  // that host has a drained candidate and the leader is on another host, step_down() does nothing.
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
  std::optional<Leader> leader{};  // the paused leader, or the leader after resume()
};

// The options of Election::go_alone().
struct GoAloneOptions {
  // Proceeds even if a candidate does not have the leader's `copies` setting. Such a candidate
  // could be promoted without the writes that the leader acknowledges while it has no replicas.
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
  // `info` and `age` are set only if `takes_part` is true. `age` is the age of the term for a
  // leader, and of the candidacy for others. A candidate that is not campaigning has position 0 and
  // no key, and its value is cut to 200 bytes.
  Contender contender{};
  bool takes_part = false;  // the candidate supports priorities and hand-overs; etcdctl does not
  // nullopt: the candidate has no priority, its priority is unknown, or its promotion has failed.
  std::optional<std::int64_t> priority{};
  bool preempts = false;
  std::string hindrance{};  // why this candidate is not campaigning; for display

  // Whether the cluster has a stored record of this candidate. The fields below are set only if so.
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
  std::string waiting{};       // why the first in the queue is not leading yet; for display
  std::int64_t copies = 0;     // see CandidateOptions::copies (failover/candidate.h)
  bool has_lost_data = false;  // `position` went backwards; set only with `copies` or in a pause
  // `position`, `priority` and `lag` are only the last known values, because the candidate is not
  // running or cannot read its position.
  bool is_position_stale = false;
  // How much the service has received but not applied. It is 0 unless the replay is slow.
  std::int64_t replay_lag = 0;
  // For display: how this candidate's `max_lag` or failsafe-mode TTL differs from the leader's.
  std::string differences{};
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
  std::optional<std::string> successor{};  // the successor's value, during a hand-over
  std::vector<std::string> strays{};       // see QueueState

  std::vector<CandidateStatus> absent{};  // remembered candidates that have no process now
  std::vector<TermRecord> history{};      // the last 20 terms, the oldest first
  std::optional<std::int64_t> mark{};     // the position of the present or the last leader
  std::optional<std::int64_t> max_lag{};  // the smallest `max_lag` of the running candidates
  std::optional<PauseStatus> pause{};
  std::int64_t copies = 0;  // the smallest `copies` of the running candidates, ignoring 0
  // True if `copies` is in use and no candidate could take over from the leader without force.
  bool lacks_successor = false;
  std::optional<FailsafeStatus> failsafe{};  // set if a running candidate uses failsafe mode
  bool is_alone = false;  // the leader commits without replicas, because of go_alone()
  // Set if `copies` is in use, and the present or last leader may have acknowledged writes that too
  // few replicas have so far. Holds that leader's value. No replica leads without those writes.
  std::optional<std::string> unreplicated_on{};
  // How many replicas can acknowledge the leader's writes, if its hooks report that.
  std::optional<std::int64_t> acknowledgers{};
};

}  // namespace conclave
