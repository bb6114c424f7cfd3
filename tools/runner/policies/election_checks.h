#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/runner/hooks/note_keeper.h"
#include "conclave/runner/hooks/service_health.h"
#include "conclave/runner/policies/election_setup.h"

namespace conclave::runner {

// Reads the files of the request's hooks, and reports the hooks that could not start.
HookFlaws flaws_of(const ElectionRequest& request);

// Monitors a candidate's service until this object is destroyed. The health checks, the readings of
// the replication position and each monitor run on separate threads, so that a hang in one does not
// delay the others. If there is a monitor, its responses set the pace, and the hooks `check` and
// `priority-from` run only when the monitor asks for them.
class ElectionChecks {
 public:
  // The callbacks run on the background threads of ElectionChecks.
  struct Listener {
    // Reports a round of checks. `serial` is the Expectation::serial with which the round began.
    // `report` has an error if and only if the round failed.
    std::function<void(std::uint64_t serial, const HookReport& report)> on_check;
    // Reports the replication position. `serial` identifies the read_rank_now() that preceded it.
    std::function<void(std::uint64_t serial, const Result<std::int64_t>& number,
                       const HookReport& report)>
        on_rank;
    // Reports the hooks that cannot start. It is called every few seconds, so repairs are noticed.
    std::function<void(const HookFlaws& flaws)> on_flaws;
  };

  ElectionChecks(const ElectionRequest& request, CandidateProcesses& processes, Listener listener);

  // Sets the role and the leader that later rounds of checks expect the service to have.
  void expect(ServiceHealth::Expectation expectation);
  // Cancels any running query of the replication position, and starts a new query at once.
  void read_rank_now(std::uint64_t serial);
  // Begins an extra round of checks at once. Extra rounds must not speed up --rise or --fall, so
  // the listener hears only of a crash, or of a passed check with --rise 1.
  void check_now();

 private:
  // A monitor's response, with the serial numbers and the time of the query.
  struct Round {
    MonitorResponse answer{};
    std::uint64_t expectation_serial = 0;
    std::uint64_t rank_serial = 0;
    Instant asked_at{};
  };
  struct Watch {
    ServiceWatch& processes;
    std::optional<Round> unjudged{};  // the latest unevaluated response; guarded by mutex_
    std::stop_source pause{};         // ends the wait for the next question; guarded by mutex_
  };

  void repeat_question(Watch& watch, const std::stop_token& stop);
  void repeat_check(const std::stop_token& stop);
  // Runs one check, and adds its result to `report`. If the check used an Expectation that is older
  // than `serial`, it lowers `serial` to that Expectation's serial.
  void check(Watch& watch, HookReport& report, std::uint64_t& serial, const std::stop_token& stop);
  void repeat_ranking(ShellLine& line, bool has_monitor, const std::stop_token& stop);
  // Waits for the monitor's response to a query that was sent after `since` and after the latest
  // read_rank_now(). Returns nullopt at a stop request. With `is_urgent`, it also times out.
  std::optional<MonitorResponse> await_response(std::unique_lock<std::mutex>& lock, Instant since,
                                                bool is_urgent, const std::stop_token& stop);
  Variables variables() const;  // the caller must hold mutex_

  const ElectionRequest& request_;
  Listener listener_;
  std::list<Watch> watches_;
  std::mutex mutex_;  // guards the next six fields
  ServiceHealth::Expectation expectation_;
  std::uint64_t rank_serial_ = 0;
  std::stop_source rank_round_;  // cancels the current position query and the pause after it
  std::optional<Round> unranked_;
  std::uint64_t check_serial_ = 0;  // counts the calls of check_now()
  std::stop_source check_pause_;    // ends the pause between rounds if there is no monitor
  StoppableConditionVariable monitor_has_answered_;
  std::vector<std::jthread> threads_;
};

}  // namespace conclave::runner
