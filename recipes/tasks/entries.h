#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/fields.h"
#include "conclave/store/reads.h"
#include "conclave/tasks/task_queue.h"

// Builds a task queue's keys (see KEYS.md) and the operations that move a task. No I/O is done.
namespace conclave::tasks {

// Special due times for keys in `retry/`. They sort before all real times.
constexpr std::int64_t kDueAfterDeath = 0;
constexpr std::int64_t kDueAtOnce = 1;
constexpr std::chrono::milliseconds kLongestPause = std::chrono::hours(1);
// If a task is requeued this many times in a row, each time within kQuickRequeue of its start, it
// goes to the end of the queue. Otherwise it would keep all other tasks from starting.
constexpr std::int64_t kQuickRequeuesToYield = 5;
constexpr std::chrono::milliseconds kQuickRequeue = std::chrono::seconds(1);

// Builds the keys of one queue. Omit an optional argument to get the prefix of that kind of key.
class Keys {
 public:
  explicit Keys(std::string_view name);

  const std::string& root() const { return root_; }
  std::string name() const;
  std::string task(std::string_view id = {}) const;
  std::string payload(std::string_view id) const;
  std::string checkpoint(std::string_view id) const;
  std::string output(std::string_view id = {}) const;
  std::string done(int generation, std::string_view id = {}) const;

  std::string waiting(const std::string& order = {}) const { return root_ + "waiting/" + order; }
  std::string started(const std::string& slot = {}) const { return root_ + "started/" + slot; }
  std::string retry() const { return root_ + "retry/"; }
  std::string retry(std::int64_t due_ms, const std::string& order = {}) const;
  std::string failed(std::string_view id = {}) const;
  std::string prefix_of(TaskState state) const;

  std::string claim(const std::string& slot = {}) const { return root_ + "claim/" + slot; }
  std::string worker(const std::string& lease = {}) const { return root_ + "worker/" + lease; }
  std::string lock_name() const { return root_ + "lock"; }
  std::string receipt(std::uint8_t stripe) const;
  std::string batch() const { return root_ + "batch/"; }

  std::string state() const { return root_ + "state/"; }
  std::string limit() const { return state() + "limit"; }
  std::string worker_limit() const { return state() + "worker_limit"; }
  std::string paused() const { return state() + "paused"; }
  std::string head() const { return state() + "head"; }
  std::string tail() const { return state() + "tail"; }
  std::string generation() const { return state() + "generation"; }
  std::string timer() const { return state() + "timer"; }

 private:
  std::string root_;
};

// A task's metadata. It is stored twice: in `task/ID`, and in the key that `place` names. One
// transaction always writes both keys, so they have the same mod revision.
struct Record {
  std::string id{};
  std::string order{};  // sorts the tasks by arrival; KEYS.md describes the format
  std::string place{};  // the task's key in waiting/, started/, retry/ or failed/, without the root
  std::int64_t attempts = 0;
  std::int64_t deaths = 0;
  std::vector<std::string> dead_slots{};  // the ids of attempts whose worker seems to have died
  std::vector<std::string> failed_by{};   // the workers that have failed it; see name_of_worker()
  std::string reason{};
  // Whether `output/ID` has the latest failure's output. If false, that key may exist but is stale.
  bool has_output = false;
  std::int64_t quick_requeues = 0;  // how many times in a row the task was requeued quickly
  // The remaining fields describe the latest attempt.
  std::string slot{};
  HolderInfo worker{};
  std::int64_t retries = 0;
  std::chrono::milliseconds retry_pause{};

  void describe(session::FieldCodec& codec);
  static Record of(const KeyValue& kv);
  TaskState state() const;
  std::int64_t due_ms() const;  // returns 0 unless the task is in retry/
  std::chrono::milliseconds pause() const;
};

std::string name_of_worker(const HolderInfo& worker);  // "HOST:PID"
std::vector<Op> move_to(const Keys& keys, Record record, const std::string& key);
std::vector<Op> erase(const Keys& keys, const Record& record);

// Each after_*() returns the operations that end an attempt. The caller must delete the claim key.
std::vector<Op> after_failure(const Keys& keys, Record record, std::string reason,
                              std::string output, std::int64_t wall_ms);
std::vector<Op> after_death(const Keys& keys, Record record, std::int64_t wall_ms);
// Stops counting the attempt whose id is `slot` against the task's retries. Returns no operations
// unless that attempt is still running or is listed in `dead_slots`.
std::vector<Op> after_giving_back(const Keys& keys, Record record, const std::string& slot,
                                  std::int64_t wall_ms);
// Moves a running task to the end of the queue, without counting the attempt. `number` is its new
// sequence number. It must be the version of the key `state/tail`, read during the attempt.
std::vector<Op> after_yielding(const Keys& keys, Record record, std::int64_t number, Fence fence);

// Workers skip waiting tasks whose sequence number is below the value of the key `state/head`. The
// returned transaction lowers that value to `number` if it is higher.
Txn lower_head(const Keys& keys, const std::string& number);

// These Txns retry or remove the task whose record is in `kv`. They fail if that key has changed.
Txn retry_txn(const Keys& keys, const KeyValue& kv);
Txn remove_txn(const Keys& keys, const KeyValue& kv);

Txn status_txn(const Keys& keys);
TaskQueueStatus status_of(const Keys& keys, const TxnResult& response);
// `state` has the keys below Keys::state().
bool is_limit_from_worker(const Keys& keys, const GetResult& state);
TaskInfo info_of(const Record& record);

Result<void> check_name(std::string_view name);

Compare none_between(std::string key, std::string range_end);
std::int64_t number_in(const KeyValue& kv);
void append(std::vector<Op>& ops, std::vector<Op> more);

}  // namespace conclave::tasks
