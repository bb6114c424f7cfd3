#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/machine/driver.h"
#include "conclave/session/session_core.h"
#include "conclave/shards/shards_machine.h"

namespace conclave::shards {

// Runs a ShardsMachine on a session, and lets any thread read the member's shards.
//
// Threads: the first group of methods from the executor's tasks only, the second from any thread
// (next() and wait_out() from any but the executor's).
class ShardsCore final : public machine::Driver<ShardsCore>, public session::SessionMember {
 public:
  // The lease of `config` is the session's.
  ShardsCore(std::shared_ptr<session::SessionCore> session, ShardsConfig config);

  void start();
  void give_back(const OwnedShard& shard);
  void leave();
  void on_session_lost(const Error& reason) override;
  void list_keys(session::KeySet& keys) const override { keys.insert(machine_.member_key()); }

  // The user's threads do not see the shard any more, although give_back() has yet to run.
  void hide(const OwnedShard& shard);
  std::vector<OwnedShard> shards() const;
  bool owns(const OwnedShard& shard) const;
  Result<std::vector<OwnedShard>> next(const std::vector<OwnedShard>& seen,
                                       const std::stop_token& stop,
                                       std::optional<Instant> deadline) const;
  // Blocks until the member has left the group.
  Result<void> wait_out(Instant deadline) const;
  Guard guard(const OwnedShard& shard) const;

 private:
  friend Driver;
  ShardsMachine& machine() { return machine_; }
  void before_answer() { session_->check_cluster(); }
  void report(Owned owned);
  void report(const OutOfGroup& out);
  void end(Error reason);

  const std::shared_ptr<session::SessionCore> session_;
  ShardsMachine machine_;

  mutable std::mutex mutex_;
  mutable StoppableConditionVariable changed_;
  // Under mutex_.
  std::vector<OwnedShard> shards_;
  std::vector<OwnedShard> hidden_;  // sorted by number and fence
  std::optional<Error> ended_;
};

}  // namespace conclave::shards
