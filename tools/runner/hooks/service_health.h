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

// Decides which role a candidate's check may expect of the service, and what the check's results
// mean. Pure: time is an argument.
//
// A service that recovers may have forgotten whom it follows, so the follow hook runs again. But a
// hook may itself restart the service, and so make the check fail. Such a failure is *excused*: it
// makes the candidate unhealthy like any other, but the recovery does not repeat the hook.
class ServiceHealth {
 public:
  // What a run of the check is told.
  struct Expectation {
    const char* role = "none";  // CONCLAVE_ROLE
    std::string leader{};       // CONCLAVE_LEADER
    std::uint64_t serial = 0;   // changes whenever a hook is ordered or has succeeded
  };

  // What decides whether a crash has to wait for `fall` failures.
  struct CrashRule {
    bool is_fall_given = false;        // by the user
    std::int64_t wanted_copies = 0;    // --copies
    std::int64_t reported_copies = 0;  // by the latest check that could ask; 0: not reported
  };

  ServiceHealth(int rise, int fall) : count_(rise, fall), fall_(fall) {}

  // Returns false for an order that the hooks are not to get: the candidate repeats its order to
  // follow after each recovery, also after an excused failure, and while the hook still runs.
  bool on_order(const election::Order& order);
  void on_report(election::Report report);

  Expectation expectation() const;
  bool is_healthy() const { return count_.state() == HealthCount::State::healthy; }
  // A leader that is restarted within `fall` checks keeps the writes that only it has. So that wait
  // is skipped only if no write is at stake, and never if the user has chosen its length.
  bool counts_crash_at_once(const CrashRule& rule) const;
  // `serial`: that of the expectation with which the run began. Returns whether the service is
  // healthy, if that has changed. A failure with `has_crashed` counts as `fall` failures.
  std::optional<bool> on_check(Instant now, std::uint64_t serial, bool has_passed,
                               bool has_crashed = false);

 private:
  // In `promoting` and `following` the hook is due or running.
  enum class Phase : std::uint8_t { idle, promoting, leader, following, follower };

  void enter(Phase phase);
  void on_failure(Instant now);
  bool is_caused_by_hook(Instant now);

  HealthCount count_;
  int fall_;
  Phase phase_ = Phase::idle;
  election::Order order_;  // the latest one
  std::uint64_t serial_ = 0;
  bool is_failing_ = false;  // since the first failure, and until the service is healthy again

  std::optional<Instant> followed_at_;   // as the first check after the hook saw it
  bool has_passed_as_follower_ = false;  // since `followed_at_`
  int repeats_ = 0;                      // of the follow hook, each soon after the one before
  bool is_excused_ = false;
  // An excuse ends, so that a service in the wrong role is corrected in the end. Each excuse lasts
  // longer than the one before, so that even the slowest restart comes to fit into one.
  std::optional<Instant> excused_until_;
  Backoff excuses_{std::chrono::seconds(30), std::chrono::hours(24)};
};

}  // namespace conclave::runner
