#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/rollout_keeper.h"
#include "conclave/runner/permit/host.h"
#include "conclave/runner/permit/rollout_run.h"

namespace conclave::runner {

struct RolloutHostOptions {
  std::string rollout{};
  RolloutRequest request{};
  bool reboots = false;      // --reboot
  bool resume_only = false;  // --resume
  int timeout_status = static_cast<int>(ExitStatus::timed_out);
};

// Decides what one process of `rollout run` does, from its start to its exit status. Pure. Each
// input returns the next step, and the caller reports the end of that step by the input beside it.
// A `signal` is the one that has interrupted the step, or 0.
//
//   no saved run ──► acquire ───┬─► run_command ──► settle ──► record ──► exit
//   unfinished run ► confirm ───┘        └─► exit, if the host reboots or is interrupted
//   finished run ──► record ──► acquire
class RolloutHostMachine {
 public:
  enum class Step : std::uint8_t {
    acquire,      // on_admission(): ask for a permit
    confirm,      // on_confirmed(): run a keeper with that goal
    read_plan,    // on_plan()
    run_command,  // on_command_end(), while a keeper keeps the permit
    settle,       // on_settled(): --until or --settle, while a keeper keeps the permit
    record,       // on_recorded(): run a keeper with that goal
    exit,         // outcome() says how
  };

  // The run that this host has saved; nullopt also if it came with a copy of another host's disk.
  // Errors: io, corrupt.
  static Result<std::optional<RolloutRun>> load(Disk& disk, const RolloutHostOptions& options);

  RolloutHostMachine(Host host, RolloutHostOptions options, std::string boot_id);

  Step start(const std::optional<RolloutRun>& saved);
  Step on_admission(const Result<RolloutAdmission>& answer, int signal);
  Step on_confirmed(const Result<void>& held, int signal);
  Step on_plan(const Result<RolloutTerms>& terms);
  // `outcome` is what the command's end alone would make of this process. `lost`: the keeper has
  // found the permit revoked.
  Step on_command_end(const CommandEnd& end, const Outcome& outcome, bool lost);
  Step on_settled(Settled settled, int signal, bool lost);
  Step on_recorded(const Result<void>& recorded, int signal);

  std::shared_ptr<rollout::RolloutKeeper> keeper(rollout::RolloutKeeper::Goal goal) const;
  // Whether --timeout ends the step. It does not end the wait to record the work of this process.
  bool is_timed() const { return !has_worked_; }
  const RolloutRun& run() const { return run_; }
  const PermitFiles& files() const { return files_; }
  const std::string& what() const { return what_; }
  const Result<Outcome>& outcome() const { return outcome_.value(); }

 private:
  Boot boot() const;
  RolloutPermit permit() const { return RolloutPermit::restore(run_.permit).value(); }
  Result<bool> has_checkpoint() const;
  void save_or_warn();

  Step begin(const RolloutPermit& given, int signal);
  Step work(bool is_resumed);
  Step start_in_window(bool is_open);
  Step end_work(bool lost);
  Step postpone(std::string why);
  Step record();
  void note_recorded(bool is_held);
  Step acquire();
  Step exit(Result<Outcome> outcome);

  Host host_;
  RolloutHostOptions options_;
  std::string boot_id_;
  std::string what_;
  PermitFiles files_;
  RolloutRun run_{};
  bool has_worked_ = false;
  bool was_lost_ = false;  // during the work
  // Once it is set, the process exits after it has recorded the result.
  std::optional<Result<Outcome>> outcome_{};
};

}  // namespace conclave::runner
