#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "conclave/store/types.h"
#include "conclave/tasks/entries.h"

// Counts the finished tasks of a batch. Everything here is pure.
//
// Workers count nothing. Producers count the tasks that they add, and operators those that they
// remove. Any other task that has left the queue has finished.
//
// A count needs no compare, so producers do not hold each other up: a transaction that adds 7 tasks
// puts the key `batch/added/7`, whose version says how often that has happened.
namespace conclave::tasks {

Put count_added(const Keys& keys, std::int64_t tasks);
// A negative `tasks` corrects the count for tasks whose removal has failed.
Put count_removed(const Keys& keys, std::int64_t tasks);
// For a removal from a full store, which refuses puts. The count is unknown until the next batch.
Delete forget_counts(const Keys& keys);

// How many tasks of the current batch have finished. `counts` has the keys in `batch/`, and
// `queued` counts all tasks in the queue. Returns nullopt if an add or a removal was not counted.
std::optional<std::int64_t> finished_in_batch(const Keys& keys, const GetResult& counts,
                                              const KeyValue& tail, std::int64_t queued);

// Finds out whether a producer's tasks begin a new batch, because no task waits or runs.
//
// etcd takes long to count a backlog. So the first read only looks for signs that the queue is
// busy, and a second read counts the tasks if there are no such signs.
class BatchStart {
 public:
  // The field of `state/tail` that has the NUMBER of the tasks that were added last.
  static constexpr const char* kLastNumber = "last";

  // Appends this check's reads to the producer's `reads`, unless the check is complete.
  void add_reads(const Keys& keys, std::vector<Op>& reads);
  // Takes the answer to those reads. Returns false if another read is needed.
  bool read(const Keys& keys, const TxnResult& answer, const KeyValue& tail);

  // The put of `batch/start`, if a batch begins. The producer writes it with its first tasks.
  const std::optional<Put>& mark() const { return mark_; }
  // Call this when the mark is written, or cannot be.
  void end();

 private:
  enum class Step : std::uint8_t { look_for_signs, count_tasks, answered };

  Step step_ = Step::look_for_signs;
  std::size_t first_read_ = 0;
  std::uint64_t head_ = 0;
  std::optional<Put> mark_;
};

}  // namespace conclave::tasks
