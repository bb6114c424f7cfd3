#pragma once

#include <optional>
#include <string>

#include "conclave/election/election.h"
#include "conclave/failover/commands/operator_machine.h"

namespace conclave::election {

struct PauseConfig {
  std::string name{};
  bool resumes = false;
  bool force = false;
  Instant deadline = Instant::max();
};

// Runs an operator's command to pause or resume automatic failover. It checks that the change is
// possible, stores it, and watches the election until the leader has acted on it.
class PauseMachine final : public OperatorMachine<PauseChange> {
 public:
  explicit PauseMachine(PauseConfig config);

 private:
  void step(Clocks clocks, const Snapshot& snapshot) override;
  void on_written(const Result<TxnResult>& response) override;
  void time_out() override;
  void pause(Clocks clocks, const Snapshot& snapshot);
  void resume(Clocks clocks, const Snapshot& snapshot);
  void write(Clocks clocks, const Snapshot& snapshot, std::optional<Pause> pause, Txn txn = {});
  void succeed(Instant now, const Snapshot& snapshot);
  void refuse(Instant now, const Snapshot& snapshot, Error why);

  PauseConfig config_;
  bool has_begun_ = false;      // this command had to change something, or to wait for a change
  bool is_write_open_ = false;  // the store has not confirmed this command's latest write
  std::string kept_key_;        // the key of the leader that is to be promoted again
  LeaseId to_revoke_ = 0;
};

}  // namespace conclave::election
