#include "conclave/node/node_threads.h"

#include <utility>

namespace conclave::server {
namespace {

// Callers sync inline only while syncs are faster than this. For slower syncs, the cost of a thread
// handoff is negligible.
constexpr std::chrono::microseconds kShortSync{1000};

}  // namespace

LogThread::LogThread(std::unique_ptr<wal::Log> log, Callbacks callbacks)
    : log_(std::move(log)), callbacks_(std::move(callbacks)), thread_([this] { run(); }) {}

LogThread::~LogThread() {
  {
    const std::lock_guard guard(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void LogThread::write(std::vector<replica::Output::LogWrite> writes) {
  {
    const std::lock_guard guard(mutex_);
    if (waiting_.empty()) {
      waiting_ = std::move(writes);
    } else {
      for (auto& write : writes) waiting_.push_back(std::move(write));
    }
  }
  changed_.notify_one();
}

void LogThread::release(raft::Index index) {
  {
    const std::lock_guard guard(mutex_);
    release_ = index;
  }
  changed_.notify_one();
}

bool LogThread::try_begin_here() {
  const std::lock_guard guard(mutex_);
  if (in_use_ || failed_ || stopping_ || !waiting_.empty() || sync_time_ > kShortSync) return false;
  in_use_ = true;
  return true;
}

std::optional<std::uint64_t> LogThread::write_here(
    const std::vector<replica::Output::LogWrite>& writes) {
  const Result<void> written = write_and_sync(writes);
  finish_use(written);
  if (!written) return std::nullopt;
  return writes.back().ready_number;
}

// Releases the log to other threads, or marks it as failed.
void LogThread::finish_use(const Result<void>& outcome) {
  if (!outcome) callbacks_.failed(outcome.error());
  const std::lock_guard guard(mutex_);
  in_use_ = false;
  failed_ = failed_ || !outcome;
  recycling_due_ = !failed_ && log_->wants_next_segment();
  if (failed_ || stopping_ || recycling_due_ || release_ || !waiting_.empty()) {
    changed_.notify_one();
  }
}

void LogThread::run() {
  for (;;) {
    std::vector<replica::Output::LogWrite> writes;
    std::optional<raft::Index> release;
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] {
        return failed_ ||
               (!in_use_ && (stopping_ || !waiting_.empty() || release_ || recycling_due_));
      });
      if (failed_) return;
      if (waiting_.empty() && !release_ && !recycling_due_) break;
      in_use_ = true;
      writes = std::exchange(waiting_, {});
      release = std::exchange(release_, std::nullopt);
    }
    Result<void> outcome = write_and_sync(writes);
    if (outcome && !writes.empty()) callbacks_.persisted(writes.back().ready_number);
    // Recycle segments after calling `persisted`, so that recycling does not delay responses.
    if (outcome) outcome = recycle_segments(release);
    finish_use(outcome);
  }
  if (Result<void> closed = log_->close(); !closed) callbacks_.failed(closed.error());
}

Result<void> LogThread::write_and_sync(const std::vector<replica::Output::LogWrite>& writes) {
  for (const auto& write : writes) {
    if (write.install) {
      auto restarted = log_->restart_after(write.install->index, write.install->term);
      if (!restarted) return restarted;
    }
    if (auto appended = log_->append(write.entries, write.hard_state); !appended) return appended;
  }
  if (!replica::must_sync(writes)) return {};
  const auto begun = std::chrono::steady_clock::now();
  if (Result<raft::Index> synced = log_->sync(); !synced) return synced.error();
  const auto taken = std::chrono::steady_clock::now() - begun;
  sync_times_.add(taken);
  const std::lock_guard guard(mutex_);
  sync_time_ += (taken - sync_time_) / 8;
  return {};
}

Result<void> LogThread::recycle_segments(std::optional<raft::Index> release) {
  if (auto prepared = log_->prepare_next_segment(); !prepared) return prepared;
  if (release) return log_->release(*release);
  return {};
}

StoreThread::~StoreThread() {
  run_soon([this] { return store_->sync(); });
  thread_.stop();
}

void StoreThread::run_soon(std::function<Result<void>()> work) {
  thread_.run_soon([this, work = std::move(work)] {
    if (has_failed_) return;
    const Result<void> done = work();
    has_failed_ = !done;
    if (has_failed_) callbacks_.failed(done.error());
  });
}

void StoreThread::commit(std::shared_ptr<const mvcc::Batch> batch) {
  run_soon([this, batch = std::move(batch)]() -> Result<void> {
    const auto begun = std::chrono::steady_clock::now();
    if (Result<void> committed = store_->commit(*batch); !committed) return committed;
    commit_times_.add(std::chrono::steady_clock::now() - begun);
    callbacks_.committed(store_->size_bytes(), store_->size_in_use_bytes());
    return {};
  });
}

void StoreThread::defragment() {
  run_soon([this]() -> Result<void> {
    Result<void> done = store_->defragment();
    if (!done && store_->failed()) return done;
    callbacks_.defragmented(done.has_value(), store_->size_bytes(), store_->size_in_use_bytes());
    return {};
  });
}

void StoreThread::replace(std::shared_ptr<lmdb::Store> store,
                          std::function<Result<void>()> exchange, std::function<void()> done) {
  run_soon([this, store = std::move(store), exchange = std::move(exchange),
            done = std::move(done)]() -> Result<void> {
    if (Result<void> exchanged = exchange(); !exchanged) return exchanged;
    store_ = store;
    done();
    return {};
  });
}

}  // namespace conclave::server
