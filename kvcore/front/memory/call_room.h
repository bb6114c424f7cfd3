#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <google/protobuf/message.h>

#include "conclave/api/response_room.h"
#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// Charges a response to its connection's share while the node makes it, and tells the node when to
// wait. The records of a response on an arena are packed (packed_ranges.h).
//
// Threads: close() may be called at any time, the others by whoever has the call. Share and
// response must outlive it.
class CallRoom final : public api::ResponseRoom {
 public:
  CallRoom(BudgetShare& share, google::protobuf::Message& response)
      : share_(share), response_(response), charge_(share, MemoryKind::response) {}
  ~CallRoom() { share_.end_overcommit(&overcommit_); }
  CallRoom(const CallRoom&) = delete;
  CallRoom& operator=(const CallRoom&) = delete;

  // The response may have the same keys many times over, so the store's size does not bound it.
  // Then it is refused beyond half of the budget.
  void limit_size() { bytes_max_ = share_.budget().bytes_max() / 2; }
  bool is_too_large() const { return charge_.bytes() > bytes_max_; }

  // Whether only framed_pieces() can encode the response.
  bool is_packed() const { return is_packed_; }

  // The response is freed, or passed to the session, which counts it from now on.
  void release();
  // The client has read everything that it was sent.
  void drained() { share_.end_overcommit(&overcommit_); }
  // The client has gone.
  void close() { is_closed_.store(true, std::memory_order_relaxed); }

  std::uint64_t client() const override { return share_.number(); }
  Verdict ask() const override;
  void grew(std::uint64_t bytes, bool is_complete) override;
  bool takes_packed() const override { return response_.GetArena() != nullptr; }
  void add_packed(std::string&& fields) override;
  void start_over() override;
  bool is_long() const override;

 private:
  std::uint64_t object_bytes() const;

  BudgetShare& share_;
  google::protobuf::Message& response_;
  OvercommitRequest overcommit_;
  Charge charge_;
  std::uint64_t bytes_max_ = UINT64_MAX;
  bool is_packed_ = false;
  std::atomic<bool> is_closed_{false};
};

}  // namespace conclave::front
