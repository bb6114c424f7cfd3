#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "conclave/runner/hooks/hook_machine.h"

#include "tests/sim/election/election_checker.h"

namespace conclave::sim {

// The hook guardian of `conclave elect`: its real rules, with hooks and a command that take time,
// fail, hang and are slow to heed SIGTERM. It goes on while the candidate is paused or killed.
class ModelGuardian {
 public:
  // `clock`: that of the machine it runs on.
  ModelGuardian(World& world, const Executor& clock, ElectionChecker& checker, ServiceState& state,
                const ServiceFaults& faults, Duration ttl,
                std::function<void(election::Report)> report);

  void order(const election::Order& order);
  void extend(Instant valid_until);
  void abandon();
  // With the whole machine.
  void crash();

 private:
  struct Job {
    std::uint64_t run = 0;  // 0: none is running
    runner::HookJob kind = runner::HookJob::promote;
    std::string key{};
  };

  void act();
  void start(runner::HookJob kind);
  void end_within(Job& job, Duration from, Duration to, bool succeeds);
  void on_end(Job& job, bool succeeded);
  void note_acting();

  World& world_;
  const Executor& clock_;
  ElectionChecker& checker_;
  ServiceState& state_;
  const ServiceFaults& faults_;
  std::function<void(election::Report)> report_;
  Duration kill_margin_;
  runner::HookMachine machine_;
  Instant valid_until_{};
  bool has_deadline_ = false;  // the demotion of a turn that is lost has only its time-out
  Instant armed_for_ = Instant::max();
  std::string own_key_;
  std::string leader_key_;
  Job hook_;
  Job command_;
  std::uint64_t runs_ = 0;
  bool awaits_demotion_ = false;  // a promotion has begun, and no demotion since
  bool crashed_ = false;
};

}  // namespace conclave::sim
