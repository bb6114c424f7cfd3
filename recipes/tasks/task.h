#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/holding.h"
#include "conclave/store/types.h"

namespace conclave {

namespace tasks {
class Attempt;
}

// One attempt at a task, which TaskWorker (task_worker.h) has taken. End it with finish(), fail()
// or put_back(). Move-only.
//
// If you destroy the handle without ending it, the queue acts as if this process had died: the
// attempt counts, and another worker takes the task over. The destructor blocks for up to a second.
//
// If the session is lost, for example in an outage, the attempt does not count against the task's
// retries. The library corrects the count in the background once the cluster is reachable again.
//
// Caveat: a task runs at least once, so make its work idempotent. If a process is paused beyond its
// session's TTL, it may resume while another worker runs its task. The store then rejects the old
// handle's finish(), checkpoints and txn(). Protect other resources with fence().
//
// Threads: any thread may call any method, but do not move or destroy the handle while another
// thread uses it. After a move, you may only destroy the handle, assign to it, or call valid().
class [[nodiscard]] Task : private Holding {
 public:
  static constexpr std::size_t kPayloadMax = std::size_t{64} * 1024;
  static constexpr std::size_t kLargestCheckpoint = std::size_t{1024} * 1024;
  // By default, a write is retried for this long while the cluster is unreachable.
  static constexpr std::chrono::seconds kTimeout{30};
  static constexpr std::size_t kOutputMax = 2048;

  Task(Task&&) noexcept = default;
  Task& operator=(Task&& other) noexcept;
  ~Task();

  const std::string& id() const CONCLAVE_LIFETIME_BOUND;
  const std::string& payload() const CONCLAVE_LIFETIME_BOUND;
  // The attempt's number, from 1. Attempts that were put back or lost in an outage do not count.
  std::int64_t attempt() const;
  // Returns true if the task has no retries left, so fail() would mark it as failed.
  bool is_last_attempt() const;
  // The reason for the task's latest failure, or empty. An operator's retry does not clear it.
  const std::string& last_failure() const CONCLAVE_LIFETIME_BOUND;
  // The task's checkpoint at the start of this attempt, or nullopt if none was saved.
  const std::optional<std::string>& checkpoint() const CONCLAVE_LIFETIME_BOUND;

  // These methods work like a lock's; see session/holding.h. The fence is higher than that of every
  // earlier attempt. Two tasks share a fence only with TaskWorkerOptions::group_starts. The handle
  // is also lost if an operator removes the task, or the store is restored. If you miss the time
  // limit set by heartbeat(), the queue treats the worker as dead, and the attempt counts.
  using Holding::async_lost;
  using Holding::guard;
  using Holding::heartbeat;
  using Holding::lost;
  using Holding::txn;  // refuses commit_and_release(); use finish() instead
  using Holding::why_lost;
  Fence fence() const;
  bool valid() const;
  Instant valid_until() const;

  // Saves the task's progress for later attempts, in any format. If two calls overlap, either may
  // win. Errors: not_held: the handle is lost or has ended. invalid_argument: `bytes` exceeds
  // kLargestCheckpoint. unavailable: nothing was written in time. resource_exhausted: the store is
  // full. unknown_outcome: the write may still be applied, but never over a newer checkpoint.
  Result<void> save_checkpoint(std::string bytes, Timeout timeout = kTimeout) const;

  // The token is a line of text that lets another process read and save the checkpoint during this
  // attempt. Errors: those of save_checkpoint(); invalid_argument: the token is malformed.
  std::string token() const;
  static Result<std::optional<std::string>> read_checkpoint(Store& store, std::string_view token,
                                                            Timeout timeout = kTimeout);
  static Result<void> save_checkpoint(Store& store, std::string_view token, std::string bytes,
                                      Timeout timeout = kTimeout);

  // finish(), fail() and put_back() end the attempt. They block until the store responds, and retry
  // safely if a response is lost. valid() turns false before anything is sent. Ending the attempt
  // does not trigger lost(). Errors:
  //
  //   not_held             the handle was lost or had ended; this call has written nothing
  //   unknown_outcome      no response in time. Call again for the outcome, or drop the handle.
  //                        Limit your tries: once the handle is lost, you may never find out.
  //                        If a repeated finish() fails a compare, the first request may still
  //                        succeed later. Call fail() or put_back() to get a definite outcome.
  //   any other            nothing was written, and the handle is valid again unless it is lost

  // Removes the task and its checkpoint from the queue. The same transaction runs `writes.success`
  // (up to 120 operations), so your writes are committed at most once per task. Returns their
  // results, or no results if the first response was lost. If one of `writes.compares` fails, the
  // error is mismatch. `writes.failure` must be empty.
  //
  // While the store is full, finish() succeeds unless `writes` has a put. The queue then does not
  // remember the id for AddOptions::skip_done.
  Result<TxnResult> finish(Txn writes = {}, Timeout timeout = kTimeout);
  // Counts the attempt as failed. The task keeps its checkpoint, and is retried after a delay. With
  // no retries left, it is marked as failed. The queue stores the first 1,000 bytes of `reason`.
  Result<void> fail(std::string reason, Timeout timeout = kTimeout);
  // Like fail(), but also stores the last kOutputMax bytes of `output`, such as a log, as
  // UTF-8. TaskQueue::details() returns that text until the task fails again or leaves the queue.
  Result<void> fail_with_output(std::string reason, std::string output, Timeout timeout = kTimeout);
  // Returns the task to the front of the queue, for a graceful shutdown. The checkpoint is kept,
  // and the attempt does not count. If a task is put back five times in a row, each time within a
  // second of its start, it goes to the end of the queue instead.
  Result<void> put_back(Timeout timeout = kTimeout);

  // Asynchronous versions of the calls above; see session/handler.h. The default timeout is
  // kTimeout. You may destroy the handle while a call is in progress.
  void async_save_checkpoint(std::string bytes, AsyncOptions options, Handler<void> done) const;
  void async_finish(Txn writes, AsyncOptions options, Handler<TxnResult> done);
  void async_fail(std::string reason, AsyncOptions options, Handler<void> done);
  void async_put_back(AsyncOptions options, Handler<void> done);

 private:
  friend class TaskWorker;
  explicit Task(std::shared_ptr<tasks::Attempt> attempt);

  std::shared_ptr<tasks::Attempt> attempt_;
};

}  // namespace conclave
