#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"
#include "conclave/rollout/stored/entries.h"

// The parts of a waiting host: its place in the queues, its watches and its alarm. They do no I/O.
namespace conclave::rollout {

// Returns the host's priority as a prefix for its queue keys; higher prefixes go first. Set
// `is_exempt` if the plan keeps a minimum of service instances up, but none of those instances is
// up on this host. Set `is_away` if a rollout has left the host drained and no canary is due, or if
// the canaries cannot start without the host.
std::string queue_rank(const Snapshot& snapshot, bool is_exempt, bool is_away);
inline constexpr const char* kLastRank = ".";  // Below queue_rank(), above lane_rank().
// Returns the key prefix for a host that keep_up has refused. The host moves to a *lane*, a
// separate queue for the hosts with the same `rank` and `cost`. So it blocks no host that could
// start, and only the first host of each lane has to watch the services.
std::string lane_rank(const std::string& rank, const std::string& cost);

// A host's place in one queue. A host waits first in its zone's queue, and then in the main queue.
struct QueueTicket {
  struct Place {
    bool taken = false;
    std::string ahead{};  // The key just ahead of ours, or ahead of where we would join.
  };

  // The queue's key prefix, or "" if this is a zone queue and the host has no zone.
  std::string queue{};
  std::string key{};  // Empty until the host joins the queue.

  Get request(const std::string& rank) const;
  Place place_in(const OpResult& response) const;
};

// A host's queue keys and their lease. Without a lease, a host is in no queue.
struct QueueLease {
  QueueTicket gate{};
  QueueTicket zone{};
  std::string rank = "0";
  LeaseId id = 0;
  LeaseId renewing = 0;  // The lease whose renewal is in flight.
  int revoking = 0;      // How many revocations are in flight.
  Instant renew_at = Instant::max();

  std::optional<machine::SendRenew> renew_if_due(Instant now);
  // Leaves the queues.
  std::optional<machine::SendRevoke> drop(Instant now);
};

// Manages a waiting host's watches, and decides which events wake the host.
class Watches {
 public:
  static constexpr std::size_t kFirstInstanceSlot = 4;
  using Update = std::variant<machine::StartWatch, machine::StopWatch>;
  struct Target {
    std::string key{};  // A key that ends with a slash is watched as a prefix; "" is not watched.
    std::int64_t revision = 0;
  };

  // Watches the plan, the host's hold and record, the key `blocker` that keeps the host waiting,
  // and `instances`. Returns the watches to start and to stop.
  std::vector<Update> set(const Keys& keys, const Snapshot& snapshot, const std::string& blocker,
                          const std::vector<Target>& instances);
  void on_ended(machine::WatchId id) { watched_.at(static_cast<std::size_t>(id)).clear(); }
  bool wakes_host(const Keys& keys, machine::WatchId id, const std::vector<Event>& events) const;

  std::string known_plan{};  // A plan that is rewritten with this value does not wake the host.
  std::vector<std::string> zone_permits{};  // Of all permits, only these wake the host.

 private:
  std::vector<std::string> watched_{};  // The key for each watch id.
};

// An alarm for a wall-clock time. It keeps working if the clock is adjusted meanwhile.
class WallClockAlarm {
 public:
  // A `time_ms` of 0 turns the alarm off.
  void set(machine::Clocks clocks, std::int64_t time_ms);
  void cancel() { check_at_ = Instant::max(); }
  // Returns true once the set time is reached; call it at timer(). It also returns true if the
  // clock was set back, because that may have moved the clock into a maintenance window.
  bool rings(machine::Clocks clocks);
  Instant timer() const { return check_at_; }

 private:
  std::int64_t time_ms_ = 0;
  machine::Clocks set_at_{};
  Instant check_at_ = Instant::max();
};

}  // namespace conclave::rollout
