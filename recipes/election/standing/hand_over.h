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

struct HandOverConfig {
  std::string name{};
  std::string successor{};  // its value
  bool steps_down = false;  // the best other candidate is the successor
  bool force = false;
  Instant deadline = Instant::max();
  // For a leader that asks itself: its key. The machine then ends once the request is stored.
  std::string own_key{};
};

// An operator's side of a hand-over: checks that it is possible, stores the request, and follows
// the election until the successor's promotion has succeeded or cannot any more. It is an
// operation (machine/operation.h).
class HandOverMachine {
 public:
  using Clocks = machine::Clocks;
  using Value = HandOver;
  using Ended = machine::Ended<HandOver>;
  struct Warning {
    std::string text;
  };
  using Fact = std::variant<Warning, Ended>;
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::StartWatch,
                              machine::StopWatch, Warning, Ended>;

  explicit HandOverMachine(HandOverConfig config);

  void start(Clocks clocks);
  // Only for a stop request, since the machine keeps HandOverConfig::deadline itself.
  void give_up(Clocks clocks, bool cancelled);
  void on_get(Clocks clocks, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(Clocks clocks, machine::WatchId watch, const WatchNotice& notice);
  void on_timer(Clocks clocks);

  std::vector<Action> take_actions();
  Instant timer() const;

 private:
  void advance(Clocks clocks);
  void ask(Instant now, const Snapshot& snapshot);
  const Place* choose(const Snapshot& snapshot);
  void invite(Instant now, const Snapshot& snapshot);
  bool check_lag(const Snapshot& snapshot, const std::optional<Entry>& successor);
  void send(Instant now, const Snapshot& snapshot, Txn txn);
  void judge(Instant now, const Snapshot& snapshot);
  void fail(Errc code, const std::string& why);
  void end(Result<HandOver> result);

  HandOverConfig config_;
  Keys keys_;
  SnapshotReader reader_;
  std::vector<Action> actions_;
  Instant answer_by_ = Instant::max();    // of the first read
  Instant readings_by_ = Instant::max();  // until then it waits for positions; max(): no longer
  bool sending_ = false;                  // the only transaction is unanswered
  Instant send_at_ = Instant::max();
  bool may_be_stored_ = false;
  bool is_stored_ = false;
  std::int64_t earlier_request_ = 0;  // the revision of the request's key before ours
  std::optional<Leader> former_;
  Memory memory_;  // of the latest snapshot
  std::string successor_key_;
  std::string invited_;  // the entry of a successor that was not in the queue
  bool has_warned_ = false;
  bool successor_had_turn_ = false;
  bool ended_ = false;
};

}  // namespace conclave::election
