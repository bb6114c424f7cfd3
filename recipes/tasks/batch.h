#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/store/types.h"
#include "conclave/tasks/entries.h"

// Counts how many tasks have finished since tasks were last added to an idle queue (a "batch").
//
// Producers count the tasks that they add, and operators count the tasks that they remove. So
// workers need no counter: finished = added - removed - still queued.
//
// The counters are key versions, so concurrent producers never conflict. For example, adding 7
// tasks puts the key `batch/added/7`, and its version says how often 7 tasks were added.
namespace conclave::tasks {

// The key that is written when a batch begins, except for a queue's first batch.
std::string mark_key(const Keys& keys);
Put count_added(const Keys& keys, std::int64_t tasks);
// A negative `tasks` corrects the count for tasks whose removal has failed.
Put count_removed(const Keys& keys, std::int64_t tasks);
// Use this instead of count_removed() if the store is full. This batch's count is then unknown.
Delete forget_counts(const Keys& keys);

// How many tasks of the current batch have finished. `counts` has the keys in `batch/`, and
// `queued` counts all tasks in the queue. Returns nullopt if an add or a removal was not counted.
std::optional<std::int64_t> finished_in_batch(const Keys& keys, const GetResult& counts,
                                              const KeyValue& tail, std::int64_t queued);

// Finds out whether a producer begins a new batch, which it does if no task is waiting or running.
//
// Counting a long queue is slow on etcd. So the first read makes cheap checks for a running or
// waiting task, and only if those find none does a second read count the tasks.
class BatchStart {
 public:
  // The field of `state/tail` that stores the sequence number of the newest tasks.
  static constexpr const char* kLastNumber = "last";

  // Appends this check's reads to the producer's `reads`, unless the check is complete.
  void add_reads(const Keys& keys, std::vector<Op>& reads);
  // Interprets the response to add_reads(). Returns false if another read is needed.
  bool read(const Keys& keys, const TxnResult& response, const KeyValue& tail);

  // Returns the put of `batch/start` if a new batch begins. Commit it with the first added tasks.
  const std::optional<Put>& mark() const { return mark_; }
  // Call this once mark() has been committed, or if the transaction has no room for it.
  void end();

 private:
  enum class Step : std::uint8_t { look_for_signs, count_tasks, answered };

  Step step_ = Step::look_for_signs;
  std::size_t first_read_ = 0;
  std::uint64_t head_ = 0;
  std::optional<Put> mark_;
};

}  // namespace conclave::tasks
