#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/session/turn/turn_machine.h"
#include "conclave/tasks/entries.h"
#include "conclave/tasks/exchange.h"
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

// What the answer to step 3 says about one task.
struct StartOutcome {
  TxnResult reads{};  // the answer, with only the reads of this task
  bool is_in_doubt = false;
  Fence lock_fence{};
};

struct Terms;

// A further task that step 3 starts, for another take of the worker. The host passes it on.
struct GroupMember {
  std::uint64_t nonce = 0;  // of its slot
  std::shared_ptr<Terms> terms{};
};

// What the machines of one attempt share with each other and with their host.
struct Terms {
  explicit Terms(Keys queue) : keys(std::move(queue)) {}

  const Keys keys;
  // These do not change once the task is granted.
  std::string slot{};  // names the attempt's keys in started/ and claim/
  std::string lock_key{};
  Record record{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::int64_t added_revision = 0;  // tells the task from an earlier or later one with its id
  std::int64_t record_revision = 0;
  Fence fence{};
  Instant granted_at{};

  std::vector<GroupMember> group{};
  // Set for a member of a group, whose TaskMachine then begins at the end of step 3.
  std::optional<StartOutcome> start{};

  std::atomic<bool> is_ending = false;  // step 4 may have been carried out
  std::atomic<bool> has_ended = false;  // it has
  // What the host has to do when the TaskMachine has ended.
  bool owes_give_back = false;  // the store may count an attempt that was not used
  bool takes_again = false;     // the wait has failed for a cause that passes
  bool has_lost_lease = false;  // that of the lock
  bool has_seen_restore = false;
};

// Steps 1 to 3 of a worker, and the hold of its task. task_machine.cc explains the steps.
class TaskMachine final : public session::ClaimMachine {
 public:
  // `lease` is that of the task, and `lock_lease` that of the queue's lock.
  TaskMachine(WorkerConfig worker, TakeConfig take, std::shared_ptr<Terms> terms,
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

  void on_answer(Moment moment, const Result<TxnResult>& answer) override;
  void follow_lock(Moment moment);
  void search(Moment moment);
  void on_searched(Moment moment, const TxnResult& answer);
  void wait_for_change(Moment moment, std::int64_t revision, const Finding& finding);
  void start_task(Moment moment, Finding finding);
  void add_to_start(Moment moment, Terms& terms, Record task);
  void on_start_answered(Moment moment, const TxnResult& answer);
  void on_started(Moment moment, const TxnResult& answer);

  bool leaves_without_task(const Finding& finding);
  Instant next_look(Instant now) const;
  void on_request_failed(Instant now, const Error& error);
  void on_lock_lost(Error error);
  void watch_claim(std::int64_t revision);
  void on_claim_gone(Moment moment);
  void on_restore();
  void take_again(Error error);
  void stop_lock();
  void stop_watches();
  void lose(Error reason);
  void leave(Error error) override;
  void settle_abandoned(const Result<TxnResult>& answer) override;

  const WorkerConfig worker_;
  TakeConfig take_;
  std::shared_ptr<Terms> terms_;
  std::shared_ptr<Hints> hints_;
  const Keys& keys_;
  LeaseId lease_;
  std::string claim_key_;
  Step step_ = Step::lock;

  session::TurnMachine lock_;
  std::uint64_t lock_request_ = 0;  // the lock's id for the latest request; 0: it is our own
  Fence lock_fence_;
  std::optional<session::RemoveKey> lock_removal_;  // set while we hold the lock

  Search search_;
  std::int64_t seen_revision_ = 0;  // the store had it before the latest request was sent
  Instant look_at_ = Instant::max();
  bool is_watching_ = false;
  std::int64_t changed_revision_ = 0;  // of the latest event of the watches

  Txn start_txn_;
  bool is_start_in_doubt_ = false;
  bool has_watched_claim_ = false;
};

// How an attempt ends.
struct End {
  enum class Kind : std::uint8_t { finish, fail, put_back };
  Kind kind = Kind::finish;
  Txn writes{};           // of a finish
  std::string reason{};   // of a failure
  std::string output{};   // likewise
  bool is_quick = false;  // of a put-back; see kQuickPutBack
};

// Step 4 of a worker. Its result is that of the user's writes.
class EndMachine final : public Exchange<TxnResult> {
 public:
  // `is_in_doubt`: an earlier EndMachine of this attempt has ended so.
  EndMachine(std::shared_ptr<Terms> terms, End end, Instant deadline, bool is_in_doubt);

  // Whether it has failed because the claim is gone.
  bool has_lost_claim() const { return has_lost_claim_; }

 private:
  Txn next(Clocks clocks) override;
  void on_answer(Clocks clocks, const TxnResult& answer) override;
  bool goes_on_when_full(const Error& refusal) override;
  bool yields() const;
  std::vector<Op> put_back(std::int64_t wall_ms) const;
  void settle(const TxnResult& answer);

  std::shared_ptr<Terms> terms_;
  const Keys& keys_;
  End end_;
  Record record_;
  std::int64_t record_revision_;
  std::optional<std::int64_t> tail_version_;  // read only if the task yields
  bool is_reading_ = false;                   // the latest transaction has no writes
  bool is_store_full_ = false;
  std::optional<Error> refusal_;  // of the latest write; a read finds out what has become of it
  bool has_lost_claim_ = false;
};

}  // namespace conclave::tasks
