#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <google/protobuf/message.h>

#include "conclave/api/response_room.h"
#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// Charges a response to its connection's memory budget while the node builds it, and tells the node
// when to wait for memory. If the response is on an arena, its records are packed (see
// packed_ranges.h). `share` and `response` must outlive this object.
//
// close() is thread-safe. Only the thread that currently owns the call may use the other methods.
class CallRoom final : public api::ResponseRoom {
 public:
  CallRoom(BudgetShare& share, google::protobuf::Message& response)
      : share_(share), response_(response), charge_(share, MemoryKind::response) {}
  ~CallRoom() { share_.end_overcommit(&overcommit_); }
  CallRoom(const CallRoom&) = delete;
  CallRoom& operator=(const CallRoom&) = delete;

  // Limits the response to half of the budget. Call this if the response can repeat the same keys
  // many times, because it could then be larger than the whole store.
  void limit_size() { bytes_max_ = share_.budget().bytes_max() / 2; }
  bool is_too_large() const { return charge_.bytes() > bytes_max_; }

  // Returns true if the response has packed records, so that only framed_chunks() can encode it.
  bool is_packed() const { return is_packed_; }

  // Ends the charge. Call this when the response is freed, or when the HTTP session takes it over.
  void release();
  // Call this when the client has read everything that was sent to it.
  void drained() { share_.end_overcommit(&overcommit_); }
  // Call this when the client has left, so that the node stops building the response.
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
