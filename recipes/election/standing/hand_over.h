#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/election.h"
#include "conclave/election/standing/snapshot_reader.h"
#include "conclave/machine/driver.h"

namespace conclave::election {

struct HandOverConfig {
  std::string name{};
  std::string successor{};  // its value
  Instant deadline = Instant::max();
  // For a leader that asks itself: its key. The machine then ends once the request is stored.
  std::string own_key{};
};

struct HandOverEnded {
  Result<HandOver> result;
};

// An operator's side of a hand-over: checks that it is possible, stores the request, and follows
// the election until the successor's promotion has succeeded or cannot any more.
class HandOverMachine {
 public:
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::StartWatch,
                              machine::StopWatch, HandOverEnded>;

  explicit HandOverMachine(HandOverConfig config);

  void start(Instant now);
  void cancel();
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(Instant now, machine::WatchId watch, const WatchNotice& notice);
  void on_timer(Instant now);

  std::vector<Action> take_actions();
  Instant timer() const;

 private:
  void advance(Instant now);
  void ask(Instant now, const Snapshot& snapshot);
  void judge(Instant now, const Snapshot& snapshot);
  void fail(Errc code, const std::string& why);
  void end(Result<HandOver> result);

  HandOverConfig config_;
  Keys keys_;
  SnapshotReader reader_;
  std::vector<Action> actions_;
  Instant answer_by_ = Instant::max();  // of the first read
  std::uint64_t request_ = 0;
  bool sending_ = false;
  Instant send_at_ = Instant::max();
  bool may_be_stored_ = false;
  bool is_stored_ = false;
  std::int64_t earlier_request_ = 0;  // the revision of the request's key before ours
  std::optional<Leader> former_;
  std::string successor_key_;
  bool successor_had_turn_ = false;
  bool ended_ = false;
};

// Runs it. Threads: the executor's tasks. Lifetime: the caller keeps it until `done` is called.
class HandOverCore final : public machine::Driver<HandOverCore> {
 public:
  using Done = std::function<void(Result<HandOver>)>;
  HandOverCore(Store& store, HandOverConfig config) : Driver(store), machine_(std::move(config)) {}

  void start(Done done);
  void cancel();

 private:
  friend Driver;
  HandOverMachine& machine() { return machine_; }
  void report(HandOverEnded ended);

  HandOverMachine machine_;
  Done done_;
};

}  // namespace conclave::election
