#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "conclave/transport/direct/direct_connection.h"
#include "conclave/transport/lane_queue.h"

namespace conclave::transport {

// The clock of the timestamps that peers echo.
inline std::uint64_t echo_clock() {
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

// The writing end of an established link, whichever side dialled it. There is one write at a time,
// and packets that come meanwhile go together in the next.
//
// Threads: any thread may call send(), offer_snapshot() and ask(). If the link is idle, the calling
// thread starts the write itself, because a handoff to the loop's thread would cost more than the
// write. Everything else runs on the loop's thread.
class LinkWriter {
 public:
  struct Batch {
    std::vector<std::string> packets;
    std::uint64_t offered_snapshot = 0;  // 0: none
    std::uint64_t asked_at = 0;          // a timestamp for the peer to echo; 0: none
    bool switched = false;               // later packets take the direct connection
  };
  // Begins a write; call written() when it ends.
  using Write = std::function<void(Batch)>;

  LinkWriter(std::uint64_t waiting_bytes_max, Write write)
      : write_(std::move(write)), queue_(waiting_bytes_max) {}

  // Takes the packets up to the first for which there is no room; none if the link is closed.
  Taken send(std::span<std::string> packets) {
    std::unique_lock lock(mutex_);
    if (is_closed_) return {};
    if (direct_ != nullptr) return direct_->send(packets);
    const Taken taken = queue_.push_all(packets);
    if (taken.packets > 0 && !is_writing_) write_batch(std::move(lock));
    return taken;
  }
  // Packets that wait still take the stream, and all later ones `direct`.
  void switch_to(std::shared_ptr<DirectConnection> direct) {
    std::unique_lock lock(mutex_);
    if (is_closed_) return;
    direct_ = std::move(direct);
    owes_mark_ = true;
    if (!is_writing_) write_batch(std::move(lock));
  }
  // Tells the peer to fetch a snapshot. A newer offer replaces one that still waits.
  void offer_snapshot(std::uint64_t number) {
    std::unique_lock lock(mutex_);
    if (is_closed_) return;
    offered_snapshot_ = number;
    if (!is_writing_) write_batch(std::move(lock));
  }

  // Sends a timestamp for the peer to echo, or echoes the peer's.
  void ask(std::uint64_t asked_at) {
    std::unique_lock lock(mutex_);
    if (is_closed_) return;
    asked_at_ = asked_at;
    if (!is_writing_) write_batch(std::move(lock));
  }

  // Writes an empty batch before anything else.
  void open() { write_batch(std::unique_lock(mutex_)); }
  void written(bool ok) {
    std::unique_lock lock(mutex_);
    is_writing_ = false;
    if (!ok || is_closed_) return;
    if (queue_.empty() && offered_snapshot_ == 0 && asked_at_ == 0 && !owes_mark_) {
      queue_.take(0);  // frees the room of the packets just written
    } else {
      write_batch(std::move(lock));
    }
  }
  // Drops the waiting packets; nothing more is written.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    queue_.clear();
  }
  bool is_writing() {
    const std::lock_guard lock(mutex_);
    return is_writing_;
  }

 private:
  // The most that one message carries, unless a single packet is larger.
  static constexpr std::uint64_t kBatchBytesMax = 1024 * 1024;

  // Releases the lock before writing, so that other senders do not wait for gRPC.
  void write_batch(std::unique_lock<std::mutex> lock) {
    is_writing_ = true;
    Batch batch{queue_.take(kBatchBytesMax), std::exchange(offered_snapshot_, 0),
                std::exchange(asked_at_, 0)};
    batch.switched = queue_.empty() && std::exchange(owes_mark_, false);
    lock.unlock();
    write_(std::move(batch));
  }

  const Write write_;

  std::mutex mutex_;  // guards what follows
  LaneQueue queue_;
  std::shared_ptr<DirectConnection> direct_;
  bool owes_mark_ = false;
  std::uint64_t offered_snapshot_ = 0;
  std::uint64_t asked_at_ = 0;
  bool is_writing_ = false;
  bool is_closed_ = false;
};

}  // namespace conclave::transport
