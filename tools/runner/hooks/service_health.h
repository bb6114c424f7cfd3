#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/failover/candidate/role.h"
#include "conclave/registry/health_count.h"

namespace conclave::runner {

// Decides which role the health check should expect of a candidate's service, and interprets the
// check's results. It does no I/O, and gets the time as an argument.
//
// A service that recovers may have forgotten whom it follows, so the follow hook runs again. But a
// hook may itself restart the service, and so make the check fail. Such a failure is *excused*: it
// makes the candidate unhealthy like any other, but the recovery does not repeat the hook.
class ServiceHealth {
 public:
  // The values that are passed to a run of the check.
  struct Expectation {
    const char* role = "none";  // the role to expect, passed as CONCLAVE_ROLE
    std::string leader{};       // the leader to follow, passed as CONCLAVE_LEADER
    std::uint64_t serial = 0;   // a counter that grows whenever a hook is ordered or succeeds
  };

  struct CrashRule {
    bool is_fall_given = false;        // true if the user gave --fall
    std::int64_t wanted_copies = 0;    // the number of copies that --copies asks for
    std::int64_t reported_copies = 0;  // the number of copies that a check last reported, or 0
  };

  ServiceHealth(int rise, int fall) : count_(rise, fall), fall_(fall) {}

  // Returns false if the order must not reach the hooks. The candidate repeats its follow order
  // after every recovery. That repeat is dropped if the follow hook is still running, or if the
  // hook itself may have caused the failure.
  bool on_order(const election::Order& order);
  void on_report(election::Report report);

  Expectation expectation() const;
  bool is_healthy() const { return count_.state() == HealthCount::State::healthy; }
  // Returns whether a crash makes the service unhealthy without waiting for `fall` failed checks.
  // It does for a follower, and for a leader whose writes are replicated. Any other leader gets
  // time to restart, as a failover would lose writes. The result is false if --fall was given.
  bool counts_crash_at_once(const CrashRule& rule) const;
  // Records a check's result, and returns the new health if it has changed. `serial` is the
  // Expectation::serial at the check's start. A failure with `has_crashed` counts `fall` times.
  std::optional<bool> on_check(Instant now, std::uint64_t serial, bool has_passed,
                               bool has_crashed = false);

 private:
  // `promoting` and `following` mean that the promote or follow hook is about to run or is running.
  enum class Phase : std::uint8_t { idle, promoting, leader, following, follower };

  void enter(Phase phase);
  void on_failure(Instant now);
  bool is_caused_by_hook(Instant now);

  HealthCount count_;
  int fall_;
  Phase phase_ = Phase::idle;
  election::Order order_;  // the latest order from the candidate's state machine
  std::uint64_t serial_ = 0;
  bool is_failing_ = false;  // true from the first failure until the service is healthy again

  std::optional<Instant> followed_at_;   // the time of the first check after the follow hook
  bool has_passed_as_follower_ = false;  // true if a check has passed since followed_at_
  int repeats_ = 0;                      // how often the follow hook has rerun in quick succession
  bool is_excused_ = false;
  // Until this time, failed checks are blamed on the follow hook, which is therefore not rerun. The
  // period is limited so that a wrong role gets corrected, and grows to allow for slow restarts.
  std::optional<Instant> excused_until_;
  Backoff excuses_{std::chrono::seconds(30), std::chrono::hours(24)};
};

}  // namespace conclave::runner
