#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

#include "conclave/runner/hooks/service_health.h"
#include "conclave/runner/policies/election_setup.h"

namespace conclave::runner {

// Repeats a candidate's check and its --priority-from, each on a thread of its own, until this
// object is destroyed. The callbacks run on those threads.
class ElectionChecks {
 public:
  // `serial`: that of the expectation with which the run began.
  using OnCheck = std::function<void(std::uint64_t serial, const Result<void>& passed)>;
  // `serial`: that of the latest read_rank_now() before the run began.
  using OnRank = std::function<void(std::uint64_t serial, const Result<std::int64_t>& number)>;

  ElectionChecks(const ElectionRequest& request, CandidateProcesses& processes, OnCheck on_check,
                 OnRank on_rank);

  // Sets the role and the leader for the runs that begin from now on.
  void expect(ServiceHealth::Expectation expectation);
  // Terminates a run of --priority-from that is under way, and begins the next one at once.
  void read_rank_now(std::uint64_t serial);

 private:
  void repeat_check(const CheckRun& check, const OnCheck& on_check, const std::stop_token& stop);
  void repeat_ranking(ShellLine& line, const OnRank& on_rank, const std::stop_token& stop);
  Variables variables() const;  // needs the mutex

  const ElectionRequest& request_;
  std::mutex mutex_;  // for the next three
  ServiceHealth::Expectation expectation_;
  std::uint64_t rank_serial_ = 0;
  std::stop_source rank_round_;  // ends one run of --priority-from, and the pause after it
  std::jthread checks_;
  std::jthread ranks_;
};

}  // namespace conclave::runner
