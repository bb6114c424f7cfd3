#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/election/election.h"
#include "conclave/failover/commands/operator_machine.h"

namespace conclave::election {

struct GoAloneConfig {
  std::string name{};
  bool force = false;
  Instant deadline = Instant::max();
};

// The operator's side of --go-alone. It checks that the step is safe, stores the request, and
// watches the election until the leader's service commits without replicas. The leader's side is in
// candidate/candidate_copies.h.
class GoAloneMachine final : public OperatorMachine<GoneAlone> {
 public:
  explicit GoAloneMachine(GoAloneConfig config);

 private:
  void step(Clocks clocks, const Snapshot& snapshot) override;
  void ask(Clocks clocks, const Snapshot& snapshot);
  void check_outcome(Instant now, const Snapshot& snapshot);

  GoAloneConfig config_;
  std::string leader_key_;              // the queue key of the leader that we have asked
  std::int64_t earlier_request_ = 0;    // the request key's mod revision before our write
  std::optional<std::string> failure_;  // why the leader's hook has failed
};

}  // namespace conclave::election
