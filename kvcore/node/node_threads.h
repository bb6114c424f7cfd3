#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/metrics.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/work_thread.h"
#include "conclave/lmdb/store.h"
#include "conclave/replica/storage/disk_order.h"
#include "conclave/wal/log.h"

namespace conclave::server {

// The threads that wait for the disk, so that the core thread never does. Each carries out its jobs
// in order, and reports through callbacks. After a failed job it stops for good.

// Writes and syncs the log. Writes that arrive during one sync go into the next one together.
class LogThread {
 public:
  struct Callbacks {
    std::function<void(std::uint64_t ready_number)> persisted;
    std::function<void(const Error&)> failed;
  };

  LogThread(std::unique_ptr<wal::Log> log, Callbacks callbacks);
  ~LogThread();  // finishes its jobs, then closes the log

  void write(std::vector<replica::Output::LogWrite> writes);
  void release(raft::Index index);

  const DurationHistogram& sync_times() const { return sync_times_; }

  // Lets the caller write the log on its own thread instead of waiting for this one. Returns true
  // if the log is idle and recent syncs were fast. The caller must then call write_here() once,
  // which blocks for the sync. It returns the last ready number instead of calling `persisted`, or
  // nothing on failure.
  bool try_begin_here();
  std::optional<std::uint64_t> write_here(const std::vector<replica::Output::LogWrite>& writes);

 private:
  void run();
  Result<void> write_and_sync(const std::vector<replica::Output::LogWrite>& writes);
  Result<void> recycle_segments(std::optional<raft::Index> release);
  void finish_use(const Result<void>& outcome);

  // Only the thread that has set in_use_ uses the log.
  std::unique_ptr<wal::Log> log_;
  const Callbacks callbacks_;
  DurationHistogram sync_times_;

  // Protected by mutex_.
  std::mutex mutex_;
  ConditionVariable changed_;
  std::vector<replica::Output::LogWrite> waiting_;
  std::optional<raft::Index> release_;
  bool in_use_ = false;
  std::chrono::steady_clock::duration sync_time_{};  // moving average
  bool recycling_due_ = false;
  bool failed_ = false;
  bool stopping_ = false;

  std::thread thread_;
};

// Commits batches to the store, and defragments it.
class StoreThread {
 public:
  struct Callbacks {
    std::function<void(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes)> committed;
    std::function<void(bool done, std::uint64_t size_bytes, std::uint64_t size_in_use_bytes)>
        defragmented;
    std::function<void(const Error&)> failed;
  };

  StoreThread(std::shared_ptr<lmdb::Store> store, Callbacks callbacks)
      : store_(std::move(store)), callbacks_(std::move(callbacks)) {}
  ~StoreThread();  // finishes its jobs, then syncs

  void commit(std::shared_ptr<const mvcc::Batch> batch);
  void defragment();
  // After all earlier jobs, calls `exchange`, which replaces the store's files by those of `store`,
  // then `done`. Later jobs use `store`.
  void replace(std::shared_ptr<lmdb::Store> store, std::function<Result<void>()> exchange,
               std::function<void()> done);
  // Runs `work` after all earlier jobs. If it fails, the thread stops, as after any failed job.
  void run_soon(std::function<Result<void>()> work);

  const DurationHistogram& commit_times() const { return commit_times_; }

 private:
  std::shared_ptr<lmdb::Store> store_;  // used only by the thread
  const Callbacks callbacks_;
  DurationHistogram commit_times_;
  bool has_failed_ = false;  // used only by the thread
  WorkThread thread_;
};

}  // namespace conclave::server
