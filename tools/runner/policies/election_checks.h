#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <vector>

#include "conclave/runner/hooks/note_keeper.h"
#include "conclave/runner/hooks/service_health.h"
#include "conclave/runner/policies/election_setup.h"

namespace conclave::runner {

// Looks whether the hooks of that request could start. It reads their files.
HookFlaws flaws_of(const ElectionRequest& request);

// Watches a candidate's service until this object is destroyed. The checks, the readings of the
// position and each monitor have a thread of their own, so that none waits for another that hangs.
// Where there is a monitor, its answers set the pace, and the files check and priority-from run
// only in the rounds that it leaves to them.
class ElectionChecks {
 public:
  // The callbacks run on those threads.
  struct Listener {
    // `serial`: that of the expectation with which the round began. The report has an error exactly
    // if the round has failed.
    std::function<void(std::uint64_t serial, const HookReport& report)> on_check;
    // `serial`: that of the latest read_rank_now() before the reading began.
    std::function<void(std::uint64_t serial, const Result<std::int64_t>& number,
                       const HookReport& report)>
        on_rank;
    // Comes every few seconds, so that a hook can be mended without a restart.
    std::function<void(const HookFlaws& flaws)> on_flaws;
  };

  ElectionChecks(const ElectionRequest& request, CandidateProcesses& processes, Listener listener);

  // Sets the role and the leader for the rounds that begin from now on.
  void expect(ServiceHealth::Expectation expectation);
  // Abandons a reading of the position that is under way, and begins the next one at once.
  void read_rank_now(std::uint64_t serial);
  // Begins an extra round of checks at once. Such a round must not make --rise or --fall count
  // faster, so the listener hears of it only if it reports a crash, or passes under --rise 1.
  void check_now();

 private:
  // A monitor's answer, and what was so when it was asked.
  struct Round {
    MonitorAnswer answer{};
    std::uint64_t expectation_serial = 0;
    std::uint64_t rank_serial = 0;
    Instant asked_at{};
  };
  struct Watch {
    ServiceWatch& processes;
    std::optional<Round> unjudged{};  // the latest round; needs the mutex
    std::stop_source pause{};         // ends the wait for the next question; needs the mutex
  };

  void repeat_question(Watch& watch, const std::stop_token& stop);
  void repeat_check(const std::stop_token& stop);
  // Adds the outcome to `report`, and lowers `serial` to that of the expectation that was checked.
  void check(Watch& watch, HookReport& report, std::uint64_t& serial, const std::stop_token& stop);
  void repeat_ranking(ShellLine& line, bool has_monitor, const std::stop_token& stop);
  // The monitor's answer to a question that was asked since `since`, and since the latest
  // read_rank_now(). nullopt: a stop was requested, or an urgent answer has not come in time.
  std::optional<MonitorAnswer> await_answer(std::unique_lock<std::mutex>& lock, Instant since,
                                            bool is_urgent, const std::stop_token& stop);
  Variables variables() const;  // needs the mutex

  const ElectionRequest& request_;
  Listener listener_;
  std::list<Watch> watches_;
  std::mutex mutex_;  // for the next six
  ServiceHealth::Expectation expectation_;
  std::uint64_t rank_serial_ = 0;
  std::stop_source rank_round_;  // ends one reading of the position, and the pause after it
  std::optional<Round> unranked_;
  std::uint64_t check_serial_ = 0;  // counts the calls of check_now()
  std::stop_source check_pause_;    // ends the pause after a round that no monitor paces
  std::condition_variable_any monitor_has_answered_;
  std::vector<std::jthread> threads_;
};

}  // namespace conclave::runner
