#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/session/fence.h"

namespace conclave::election {

// The messages between a candidate and its service. The service is whatever is promoted and
// demoted: the hooks of `conclave elect`, or the callbacks of a Candidate. The guardian is a
// watchdog process that demotes the service if the candidate dies or misses its deadline.

// From the least to the most urgent. Tables of texts are indexed by these values.
enum class StopReason : std::uint8_t {
  hand_over,
  quit,
  unhealthy,
  promotion_failed,
  out_of_time,  // the lease is about to expire
  lost,         // the key or the session is gone, so another candidate may already lead
};

struct Order {
  enum class Kind : std::uint8_t {
    // Promote the service. Unless `continues` is set, a second `lead` comes only after a demotion
    // or a `pause`.
    lead,
    stop,    // demote; sent again if the reason becomes more urgent
    follow,  // replicate the leader in `key` and `value`, instead of any earlier leader
    // Nobody leads, or an operator has paused failover. The service stops trying to follow a
    // leader, and confirms that with Report::waiting.
    wait,
    // Demote a service that an earlier process or --pause has left promoted. `fence` belongs to the
    // old term, and `key` is empty. The service reports the outcome as it does after `stop`.
    clean_up,
    // An operator has paused failover. The service stays promoted, and its watchdog (the guardian)
    // drops its deadline. The next order is `guard`, `lead` or `clean_up`.
    pause,
    // Failover is about to resume. From now on, the watchdog demotes the service if this process
    // dies or `valid_until` comes near. No report is sent about such a demotion. This order is
    // repeated with later deadlines, until `lead`, `clean_up` or `pause` is sent.
    guard,
    // Stop any attempt to follow, and then stop replicating the former leader. The service does not
    // answer if a later `follow`, `lead`, `clean_up` or `guard` cancels this order.
    detach,
    // Prepare for a hand-over to the candidate named in `value`. The service keeps leading, and
    // answers with Report::prepared or `preparation_failed`, unless its term ends first.
    prepare,
    // From now on, acknowledge a write once `copies` servers have it. The service keeps leading,
    // and answers with Report::copies_set or `setting_copies_failed`, unless its term ends first.
    set_copies,
  };
  Kind kind = Kind::wait;
  StopReason reason = StopReason::quit;
  // The fields from `key` to `mod_revision` describe the leader's key in the queue. For `lead`, the
  // leader is this candidate.
  std::string key{};
  std::string value{};
  Fence fence{};
  std::int64_t lease = 0;
  std::int64_t mod_revision = 0;
  Instant valid_until{};  // for `guard` and `lead`: the deadline of the service's watchdog
  // For `lead`: if true, the service is already promoted, and gets a new term without a demotion. A
  // service that has begun to demote itself ignores the order. One demotion ends the old and the
  // new term.
  bool continues = false;
  std::int64_t copies = 0;  // for `set_copies`: the number of servers, including the leader's
};

enum class Report : std::uint8_t {
  promoted,
  // After either of the next two reports, the service demotes itself without an order.
  promotion_failed,
  out_of_time,
  work_ended,       // the leader's command has exited, which also ends the candidacy
  demotion_failed,  // the service retries the demotion
  // The demotion has succeeded. This is sent once after each `clean_up`, and once after each `lead`
  // unless `pause` has left the service promoted.
  demoted,
  followed,
  following_failed,  // the service tries again to follow
  // Answers Order::Kind::pause. A service that was already demoting itself sends `demoted` instead.
  paused,
  guarded,  // the watchdog has accepted its deadline
  waiting,  // answers each Order::Kind::wait, once the --on-follower hook has stopped
  detached,
  detach_failed,  // the service tries again to detach
  prepared,
  preparation_failed,  // the service refuses the hand-over
  copies_set,
  setting_copies_failed,  // the service does not try again without a new order
  resigned,               // the leader's function has returned, which ends only the term
};

// What a service reports in addition to its health and its position. Each text is one short line.
struct ServiceNotes {
  std::vector<std::string> warnings{};
  std::string check_error{};
  std::string hook_error{};  // why the last hook that changes the service's role has failed
  std::string refusal{};     // why the service has refused the latest hand-over
  bool cannot_reach_leader = false;
  bool cannot_demote = false;  // the demotion hook cannot start, so the service must not lead
  bool is_loading = false;     // the service is unhealthy only because it is still loading its data
  // The service should lead only if no other candidate has as much data.
  bool is_last_resort = false;
  // The number of replicas that can acknowledge this leader's writes, or 0 if not reported.
  std::int64_t acknowledgers = 0;
  // The number of servers, including this leader's, that have each write before it is acknowledged.
  // It is 0 if the service does not report it.
  std::int64_t copies = 0;
  bool can_set_copies = false;        // the service understands Order::Kind::set_copies
  bool counts_acknowledgers = false;  // the service has reported `acknowledgers`, even if as 0
  // True just after a `last-resort` promotion, while the check may yet report `copies`. Not stored.
  bool awaits_copies = false;
  std::vector<std::string> facts{};  // for display; each is "NAME VALUE"
  std::string position_unit{};       // for display, such as "bytes"

  friend bool operator==(const ServiceNotes&, const ServiceNotes&) = default;
};

// What clients may use a candidate's service for at one moment.
struct Serving {
  bool is_healthy = false;
  bool leads = false;                 // the promotion has succeeded, and no demotion can have begun
  bool follows = false;               // the service is a healthy follower
  std::optional<std::int64_t> lag{};  // how much of the leader's data it has not applied, if known
};

using TellServing = std::function<void(const Serving&)>;
// Asks a running candidate. It does not block, and the response comes on another thread.
using AskServing = std::function<void(const TellServing&)>;

// Where a service's data comes from. The service may report this together with its position.
struct Provenance {
  // An id for the replication history that the position belongs to. Positions from different
  // histories cannot be compared. Empty if the service does not report one.
  std::string history{};
  // True if the service's data was written on it as a primary, not copied from another server, and
  // survives a restart. A drop in its position then suggests a restored backup.
  bool is_own = false;
  // Earlier ids of the same history, which the service has renamed without changing its data.
  std::vector<std::string> former_histories{};
  // How much of the data up to the position the service must still apply before it can lead. It has
  // the unit of the position.
  std::int64_t replay_lag = 0;
};

}  // namespace conclave::election
