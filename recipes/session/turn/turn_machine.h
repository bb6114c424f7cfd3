#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/contender_keys.h"
#include "conclave/session/turn/fast_path.h"
#include "conclave/session/turn/turn_config.h"

namespace conclave::session {

// The state machine of one contender in a lock or an election. turn_machine.cc explains its steps.
class TurnMachine final : public ClaimMachine {
 public:
  static constexpr WatchId kOwnKey{0};
  static constexpr WatchId kPredecessor{1};

  explicit TurnMachine(TurnConfig config)
      : ClaimMachine(config.name, config.deadline), config_(std::move(config)) {}
  TurnMachine(const TurnMachine&) = delete;

  void start(Moment moment) override;
  void on_watch(Moment moment, WatchId watch, const WatchNotice& notice) override;
  void on_timer(Moment moment) override;
  void on_session_lost(const Error& reason) override;
  void release() override;

  Instant timer() const override;
  const std::string& key() const override { return keys_.front().key; }
  void list_keys(KeySet& keys) const override { keys_.list(keys); }
  bool ended_cleanly() const override { return phase_ == Phase::ended && keys_.are_reusable(); }

 private:
  void create_key(Instant now) {
    send(now, keys_.create_txn(needs_empty_queue_), keys_.queue_to_merge(needs_empty_queue_));
  }
  void on_answer(Moment moment, const Result<TxnResult>& response) override;
  void on_key_created(Moment moment, const TxnResult& response);
  void watch_own_key(std::int64_t revision);
  void find_predecessor(Moment moment, Reads queues);
  void wait_behind(Instant now, const Predecessor& predecessor);
  void watch_predecessor();
  void reread_queue(Instant now);
  void on_queue_read(Moment moment, const TxnResult& response);
  void hold(Instant now);

  bool check_for_election(Instant now, Reads queues);
  void on_election_read(Instant now, const Result<TxnResult>& response);

  void on_request_failed(Instant now, const Error& error);
  void on_key_not_created(Instant now, const TxnResult& response);
  void on_watch_ended(Instant now, WatchId watch, const WatchNotice& notice);
  void check_own_keys(Moment moment, Reads own_keys, std::int64_t revision);
  void check_for_break(const OwnKey& own, const KeyValue& kv);
  void on_key_lost(Moment moment, OwnKey& own, KeyLoss loss);
  void leave(Error error) override;
  void settle_abandoned(const Result<TxnResult>& response) override;
  void end(Error error);

  void on_fast_path_notice(Moment moment, const WatchNotice& notice);
  void leave_fast_path(Instant now);

  TurnConfig config_;
  ContenderKeys keys_{config_, actions_};
  FastPath fast_path_{config_, keys_, actions_};
  bool needs_empty_queue_ = config_.only_if_free;
  std::string predecessor_;
  std::string attached_key_note_;
  std::size_t checked_names_ = 0;   // how many lock names check_for_election() has checked
  bool checks_election_ = false;    // true if check_for_election() sent the latest request
  std::int64_t read_revision_ = 0;  // the revision of the last response that showed our keys
};

}  // namespace conclave::session
