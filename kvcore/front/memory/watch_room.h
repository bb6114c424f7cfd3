#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "conclave/api/response_room.h"
#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// Charges the response for a long revision to a watch stream's connection while the node makes it.
// It waits for room, and may overcommit the budget, as a long list does. Once it is complete, the
// session counts it.
//
// Thread-safe: the node may make the next response while the front sends the last.
class WatchRoom final : public api::ResponseRoom {
 public:
  explicit WatchRoom(std::shared_ptr<BudgetShare> share)
      : share_(std::move(share)), charge_(*share_, MemoryKind::response) {}
  ~WatchRoom() { share_->end_overcommit(&overcommit_); }
  WatchRoom(const WatchRoom&) = delete;
  WatchRoom& operator=(const WatchRoom&) = delete;

  // The client has read everything that it was sent.
  void drained() {
    const std::lock_guard lock(mutex_);
    if (charge_.bytes() == 0) share_->end_overcommit(&overcommit_);
  }
  // The client has gone.
  void close() {
    is_closed_ = true;
    drained();
  }

  std::uint64_t client() const override { return share_->number(); }
  Verdict ask() const override {
    if (is_closed_) return Verdict::refuse;
    return share_->may_grow(&overcommit_) ? Verdict::go : Verdict::wait;
  }
  void grew(std::uint64_t bytes, bool is_complete) override {
    const std::lock_guard lock(mutex_);
    charge_.set(bytes);
    if (bytes >= kShortBytes) share_->note_growth(&overcommit_, bytes);
    if (!is_complete) return;
    share_->note_completion(&overcommit_);
    // Without a response, nothing would ever be drained.
    if (bytes == 0 || is_closed_) share_->end_overcommit(&overcommit_);
    overcommit_.ticket = 0;
    charge_.set(0);
  }
  void start_over() override { grew(0, true); }
  bool is_long() const override { return true; }

 private:
  const std::shared_ptr<BudgetShare> share_;
  OvercommitRequest overcommit_;
  std::mutex mutex_;  // for charge_
  Charge charge_;
  std::atomic<bool> is_closed_{false};
};

}  // namespace conclave::front
