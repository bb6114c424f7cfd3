#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/election/election.h"
#include "conclave/failover/commands/operator_machine.h"

namespace conclave::election {

struct HandOverConfig {
  std::string name{};
  std::string successor{};  // the value with which the successor campaigns
  bool steps_down = false;  // if true, the best other candidate is chosen as the successor
  bool force = false;
  Instant deadline = Instant::max();
  // The leader's queue key, if the leader itself asks for the hand-over. The operation then ends as
  // soon as the request is stored, without waiting for the successor's promotion.
  std::string own_key{};
  std::string drained_host{};   // the host that a rollout wants the leadership to leave
  std::string key_namespace{};  // for messages, because permissions name keys in full
};

struct HandOverWarning {
  std::string text;
};

// The operator's side of a hand-over. It checks that the hand-over is possible, stores the request,
// and watches the election until the successor has been promoted or the hand-over has failed.
class HandOverMachine final : public OperatorMachine<HandOver, HandOverWarning> {
 public:
  explicit HandOverMachine(HandOverConfig config);

 private:
  void step(Clocks clocks, const Snapshot& snapshot) override;
  void ask(Instant now, const Snapshot& snapshot);
  const Place* choose(const Snapshot& snapshot);
  std::int64_t overrule_drain(const Snapshot& snapshot, const Entry& successor);
  void invite(Instant now, const Snapshot& snapshot);
  bool check_lag(const Snapshot& snapshot, const std::optional<Entry>& successor);
  void send_request(Instant now, const Snapshot& snapshot, Txn txn);
  void check_outcome(Instant now, const Snapshot& snapshot);
  std::string why_cancelled(const Snapshot& snapshot, bool has_request) const;

  HandOverConfig config_;
  std::int64_t earlier_request_ = 0;  // the request key's mod revision before our write
  std::optional<Leader> former_;
  History history_;
  std::string successor_key_;
  std::string invited_;  // the status key of a successor that we asked to join the queue
  bool has_warned_ = false;
  bool has_warned_of_drain_ = false;
  bool successor_had_turn_ = false;
};

}  // namespace conclave::election
