#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/session/turn/turn_machine.h"
#include "conclave/tasks/attempt_state.h"
#include "conclave/tasks/search.h"
#include "conclave/tasks/task_worker.h"

namespace conclave::tasks {

using session::Moment;

struct WorkerConfig {
  std::string name{};
  TaskWorkerOptions options{};
  HolderInfo owner{};
  Duration lock_ttl = std::chrono::seconds(5);
  DoneBounds done_bounds{};
};

struct TakeConfig {
  Instant deadline = Instant::max();
  bool only_if_free = false;  // fail with would_block instead of waiting for a task
  bool until_empty = false;
};

// Takes a task (steps 1 to 3 in task_machine.cc), and then watches the task's claim key.
//
// Invariants, which timer() checks:
// - While the machine holds a task, it does not hold the queue's lock.
// - Until it tries to start a task, `is_start_in_doubt_` is false and `state_->group` is empty.
class TaskMachine final : public session::ClaimMachine {
 public:
  // The task's claim key is attached to `lease`, and the key in the queue's lock to `lock_lease`.
  TaskMachine(WorkerConfig worker, TakeConfig take, std::shared_ptr<AttemptState> state,
              std::shared_ptr<Hints> hints, LeaseId lease, LeaseId lock_lease, std::uint64_t nonce);

  void start(Moment moment) override;
  void on_watch(Moment moment, session::WatchId watch, const WatchNotice& notice) override;
  void on_timer(Moment moment) override;
  void on_session_lost(const Error& reason) override;
  void release() override;

  Instant timer() const override;
  const std::string& key() const override { return claim_key_; }
  void list_keys(session::KeySet& keys) const override;
  bool ended_cleanly() const override;

 private:
  enum class Step : std::uint8_t { lock, search, tidy, start, hold };

  void on_answer(Moment moment, const Result<TxnResult>& response) override;
  void follow_lock(Moment moment);
  void search(Moment moment);
  void on_searched(Moment moment, const TxnResult& response);
  void wait_for_change(Moment moment, std::int64_t revision, const SearchResult& found);
  void start_task(Moment moment, SearchResult found);
  void add_to_start(Moment moment, AttemptState& state, Record task);
  void reserve_claims(Instant now);
  void on_start_answered(Moment moment, const TxnResult& response);
  void on_started(Moment moment, const TxnResult& response);

  bool leaves_without_task(const SearchResult& found);
  Instant next_look(Instant now) const;
  void on_request_failed(Instant now, const Error& error);
  void on_lock_lost(Error error);
  void watch_claim(std::int64_t revision);
  void on_claim_gone(Moment moment);
  void on_restore();
  void take_again(Error error, Recovery recovery = Recovery::take_again);
  void stop_lock();
  void stop_watches();
  void lose(Error reason);
  void leave(Error error) override;
  void settle_abandoned(const Result<TxnResult>& response) override;

  const WorkerConfig worker_;
  TakeConfig take_;
  std::shared_ptr<AttemptState> state_;
  std::shared_ptr<Hints> hints_;
  const Keys& keys_;
  LeaseId lease_;
  LeaseId lock_lease_;
  std::string claim_key_;
  Step step_ = Step::lock;

  session::TurnMachine lock_;
  std::uint64_t lock_request_ = 0;  // id of the pending request if lock_ sent it, otherwise 0
  Fence lock_fence_;
  std::optional<session::RemoveKey> lock_removal_;  // set while we hold the lock

  Search search_;
  std::int64_t seen_revision_ = 0;  // a lower revision in a response means the store was restored
  Instant look_at_ = Instant::max();
  bool is_watching_ = false;
  std::int64_t changed_revision_ = 0;  // revision of the latest watch event

  Txn start_txn_;
  std::size_t open_reservations_ = 0;  // requests in flight; `start_txn_` is sent after the last
  bool is_start_in_doubt_ = false;
  bool has_watched_claim_ = false;
};

}  // namespace conclave::tasks
