#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/session/handler.h"
#include "conclave/store/types.h"

namespace conclave {

namespace tasks {
class Attempt;
}

// One attempt at a task, which TaskWorker (task_worker.h) has taken. End it with finish(), fail()
// or put_back(). Move-only.
//
// If you destroy the handle without ending it, the task is treated as if this process had died: the
// attempt is used, and the next worker takes the task over. The destructor waits up to a second.
//
// If the handle is lost with its session, as in an outage, the attempt is not used. The library
// tells the queue so in the background, as soon as the cluster is reachable again.
//
// Caveat: a task runs at least once, so its work should be idempotent. A process that is paused for
// longer than its session's TTL works on beside the worker that has taken its task over. The store
// refuses its finish(), its checkpoints and its txn(). Other resources need fence() for that.
//
// Threads: any thread may call any method, but do not move or destroy the handle while another
// thread uses it. A moved-from handle may only be destroyed, assigned to, or asked valid().
class [[nodiscard]] Task {
 public:
  static constexpr std::size_t kLargestPayload = std::size_t{64} * 1024;
  static constexpr std::size_t kLargestCheckpoint = std::size_t{1024} * 1024;
  // How long a call that writes tries again by default while the cluster is unreachable.
  static constexpr std::chrono::seconds kTimeout{30};
  static constexpr std::size_t kLargestOutput = 2048;

  Task(Task&&) noexcept = default;
  Task& operator=(Task&& other) noexcept;
  ~Task();

  const std::string& id() const CONCLAVE_LIFETIME_BOUND;
  const std::string& payload() const CONCLAVE_LIFETIME_BOUND;
  // 1 for the first attempt. An attempt that was not used leaves its number to the next one.
  std::int64_t attempt() const;
  // Whether a failure of this attempt sets the task aside.
  bool is_last_attempt() const;
  // Why the task has last failed, also if an operator has retried it since. Empty if it never has.
  const std::string& last_failure() const CONCLAVE_LIFETIME_BOUND;
  // What earlier attempts had saved when this one began; nullopt: nothing.
  const std::optional<std::string>& checkpoint() const CONCLAVE_LIFETIME_BOUND;

  // These methods work like a lock's; see session/holding.h. The fence is higher than that of every
  // earlier attempt. Different tasks share a fence only with TaskWorkerOptions::group_starts. The
  // handle is also lost if an operator removes the task, or the store is restored. An overdue
  // heartbeat counts as the worker's death, and so uses the attempt.
  Fence fence() const;
  bool valid() const;
  Instant valid_until() const;
  std::stop_token lost() const;
  std::optional<Error> why_lost() const;
  void async_lost(AsyncOptions options, Handler<void> done) const;
  void heartbeat(Timeout within) const;
  Guard guard() const;
  // For guarded writes during the task. Its commit_and_release() is refused; use finish().
  GuardedTxn txn() const;

  // Saves the task's progress for later attempts, in a format of your choice. Errors: not_held: the
  // handle is lost or has ended. invalid_argument: more than kLargestCheckpoint. unavailable:
  // nothing was written in time. unknown_outcome: the checkpoint may still be stored, but never in
  // place of one that you have saved since. resource_exhausted: the store is full. Of two calls
  // that overlap in time, either may win.
  Result<void> save_checkpoint(std::string bytes, Timeout timeout = kTimeout) const;

  // Lets another process, such as a child, read and save the checkpoint for as long as this attempt
  // lasts. The token is one line of text. Errors: as above; invalid_argument: that is no token.
  std::string token() const;
  static Result<std::optional<std::string>> read_checkpoint(Store& store, std::string_view token,
                                                            Timeout timeout = kTimeout);
  static Result<void> save_checkpoint(Store& store, std::string_view token, std::string bytes,
                                      Timeout timeout = kTimeout);

  // The three ways to end the attempt. Each blocks until the store has answered, and repeats its
  // request safely if an answer is lost. valid() turns false before anything is sent, and lost()
  // does not fire unless the handle is lost first. Errors:
  //
  //   not_held             the handle was lost or had ended; this call has written nothing
  //   unknown_outcome      no answer in time; call again to learn the outcome, or drop the handle.
  //                        Once the handle is lost, the queue may forget it, so limit your tries.
  //                        If a condition of finish() fails meanwhile, the lost request could still
  //                        succeed later. Only fail() or put_back() then settles the attempt.
  //   any other            nothing was written, and the handle is valid again unless it is lost

  // Removes the task and its checkpoint from the queue. The same transaction carries out
  // `writes.success`, which may have 120 operations, so those are committed at most once for a
  // task. The result has their results, unless the first answer was lost. If one of
  // `writes.compares` fails, the error is mismatch. `writes.failure` must be empty.
  //
  // While the store is full, finish() succeeds unless `writes` has a put. The queue then does not
  // remember the id for AddOptions::skip_done.
  Result<TxnResult> finish(Txn writes = {}, Timeout timeout = kTimeout);
  // Uses the attempt. The task keeps its checkpoint, and is tried again after a pause. After the
  // last attempt it is set aside with `reason`, of which the first 1,000 bytes are kept.
  Result<void> fail(std::string reason, Timeout timeout = kTimeout);
  // The same, and the last kLargestOutput bytes of `output` are kept as UTF-8 text, such as the end
  // of a log. TaskQueue::details() has them until the task fails again or leaves the queue.
  Result<void> fail_with_output(std::string reason, std::string output, Timeout timeout = kTimeout);
  // For an orderly stop: the task keeps its checkpoint and its attempt, and starts next. A task
  // that is put back five times in a row, each within a second of its start, goes behind the
  // waiting tasks instead.
  Result<void> put_back(Timeout timeout = kTimeout);

  // The same with a handler; see session/handler.h. Without a deadline they try for kTimeout. The
  // handle may be destroyed meanwhile.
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
