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
#include "conclave/store/types.h"
#include "conclave/tasks/task_queue.h"

// The keys of a task queue, which KEYS.md describes, and the rules by which a task moves between
// them. Everything here is pure.
namespace conclave::tasks {

// Special due times for keys in `retry/`. They sort before all real times.
constexpr std::int64_t kDueAfterDeath = 0;
constexpr std::int64_t kDueAtOnce = 1;
constexpr std::chrono::milliseconds kLongestPause = std::chrono::hours(1);
// A task goes to the end of the queue when it is put back this many times in a row, each time this
// soon after its start. Otherwise it would keep all other tasks from starting.
constexpr std::int64_t kQuickPutBacksToYield = 5;
constexpr std::chrono::milliseconds kQuickPutBack = std::chrono::seconds(1);

// With an empty argument, a function returns the prefix of its keys.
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
  std::string paused() const { return state() + "paused"; }
  std::string head() const { return state() + "head"; }
  std::string tail() const { return state() + "tail"; }
  std::string generation() const { return state() + "generation"; }
  std::string timer() const { return state() + "timer"; }

 private:
  std::string root_;
};

// The value of `task/ID`, and of the key that `place` names. The two are always written together,
// so they have the same mod revision.
struct Record {
  std::string id{};
  std::string order{};  // sorts the tasks by arrival; ORDER in KEYS.md
  std::string place{};  // its key in waiting/, started/, retry/ or failed/, without the root
  std::int64_t attempts = 0;
  std::int64_t deaths = 0;
  std::vector<std::string> dead_slots{};  // slots counted as deaths; a live worker undoes that
  std::string reason{};
  // Whether `output/ID` belongs to `reason`. Release 0.9 drops this field and leaves that key.
  bool has_output = false;
  std::int64_t quick_put_backs = 0;  // in a row; see kQuickPutBack
  // The remaining fields describe the latest attempt.
  std::string slot{};
  HolderInfo worker{};
  std::int64_t retries = 0;
  std::chrono::milliseconds retry_pause{};

  void describe(session::FieldCodec& codec);
  static Record of(const KeyValue& kv);
  TaskState state() const;
  std::int64_t due_ms() const;  // of a task in retry/
  std::chrono::milliseconds pause() const;
};

// The operations that store `record` with `key` as its place, and delete its former place.
std::vector<Op> move_to(const Keys& keys, Record record, const std::string& key);
std::vector<Op> erase(const Keys& keys, const Record& record);

// The operations that end an attempt. The caller must delete the claim key.
std::vector<Op> after_failure(const Keys& keys, Record record, std::string reason,
                              std::string output, std::int64_t wall_ms);
std::vector<Op> after_death(const Keys& keys, Record record, std::int64_t wall_ms);
// Takes back the attempt in `slot`, whether it still runs or was counted as a death. Returns no
// operations if the record has no such attempt.
std::vector<Op> after_giving_back(const Keys& keys, Record record, const std::string& slot,
                                  std::int64_t wall_ms);
// Takes back the attempt that runs, and puts the task behind all waiting ones. `number` is a
// version that `state/tail` has had during the attempt.
std::vector<Op> after_yielding(const Keys& keys, Record record, std::int64_t number, Fence fence);

// Lowers `state/head` to the sequence number `number` if needed, so that workers find the task.
Txn lower_head(const Keys& keys, const std::string& number);

// An operator's changes. `kv` is `task/ID` or the task's place, and must be unchanged.
Txn retry_txn(const Keys& keys, const KeyValue& kv);
Txn remove_txn(const Keys& keys, const KeyValue& kv);

// One read for TaskQueue::status(). It fetches no task.
Txn status_txn(const Keys& keys);
TaskQueueStatus status_of(const Keys& keys, const TxnResult& answer);
TaskInfo info_of(const Record& record);

Result<void> check_name(std::string_view name);

Compare none_between(std::string key, std::string range_end);
Get read_prefix(const std::string& prefix);
Get count_prefix(const std::string& prefix);
// The answer to the Get at `index`; an empty one if there is none.
const GetResult& read_at(const TxnResult& answer, std::size_t index);
// The first key of that answer, or the one with the given name. An absent key has version 0.
const KeyValue& key_at(const TxnResult& answer, std::size_t index);
const KeyValue& key_in(const GetResult& read, const std::string& key);
// The number with which the key's value begins, or 0.
std::int64_t number_in(const KeyValue& kv);
void append(std::vector<Op>& ops, std::vector<Op> more);

}  // namespace conclave::tasks
