#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/election.h"
#include "conclave/election/standing/snapshot_reader.h"
#include "conclave/machine/operation.h"

namespace conclave::election {

struct PauseConfig {
  std::string name{};
  bool resumes = false;
  bool force = false;
  Instant deadline = Instant::max();
};

// An operator's side of a pause or of its end: checks that the change is possible, stores it, and
// follows the election until the leader has done its part (candidate_pause.h). It is an operation
// (machine/operation.h).
class PauseMachine {
 public:
  using Clocks = machine::Clocks;
  using Value = PauseChange;
  using Ended = machine::Ended<PauseChange>;
  using Fact = std::variant<Ended>;
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::SendRevoke,
                              machine::StartWatch, machine::StopWatch, Ended>;

  explicit PauseMachine(PauseConfig config);

  void start(Clocks clocks);
  // Only for a stop request, since the machine keeps PauseConfig::deadline itself.
  void give_up(Clocks clocks, bool cancelled);
  void on_get(Clocks clocks, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_revoke(Clocks clocks, const Result<void>& answer);
  void on_watch(Clocks clocks, machine::WatchId watch, const WatchNotice& notice);
  void on_timer(Clocks clocks);

  std::vector<Action> take_actions();
  Instant timer() const;

 private:
  void advance(Clocks clocks);
  void pause(Clocks clocks, const Snapshot& snapshot);
  void resume(Clocks clocks, const Snapshot& snapshot);
  void write(Clocks clocks, const Snapshot& snapshot, std::optional<Pause> pause, Txn txn = {});
  void succeed(const Snapshot& snapshot);
  void end(Result<PauseChange> result);

  PauseConfig config_;
  Keys keys_;
  SnapshotReader reader_;
  std::vector<Action> actions_;
  Instant answer_by_ = Instant::max();  // of the first read
  bool sending_ = false;                // the only request is unanswered
  Instant send_at_ = Instant::max();
  bool has_begun_ = false;  // the election was not in the wanted state at first
  std::string kept_key_;    // of the leader that is to be promoted again
  LeaseId to_revoke_ = 0;
  bool ended_ = false;
};

}  // namespace conclave::election
