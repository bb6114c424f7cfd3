#pragma once

#include <atomic>
#include <cstdint>
#include <stop_token>
#include <thread>

#include "conclave/bench/load/connection.h"
#include "conclave/bench/workloads/costly_requests.h"

namespace conclave::bench {

// Sends a costly request, and stays connected until it is destroyed. It has a thread of its own, so
// that the work of reading a large answer does not delay the calls that are measured beside it.
class CostlyClient : private StreamHandler {
 public:
  // `request` must outlive it.
  CostlyClient(std::uint16_t port, const CostlyRequest& request);

  bool has_failed_to_connect() const { return has_failed_to_connect_; }
  // Whether it waits for no answer any more.
  bool is_done() const;
  // Calls that ended with an error.
  int refusals() const { return refusals_; }

 private:
  void on_message(std::string_view) override {}
  void on_end(const Status& status) override;
  void speak_grpc(std::uint16_t port, const std::stop_token& stop);
  void speak_http1(std::uint16_t port, const std::stop_token& stop);

  const CostlyRequest& request_;
  std::atomic<bool> has_failed_to_connect_ = false;
  std::atomic<int> ended_ = 0;
  std::atomic<int> refusals_ = 0;
  std::jthread thread_;  // last, since it uses the others
};

}  // namespace conclave::bench
