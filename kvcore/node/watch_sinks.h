#pragma once

#include <atomic>
#include <memory>
#include <unordered_map>
#include <vector>

#include "conclave/node/core_queue.h"
#include "conclave/replica/replica.h"

namespace conclave::server {

// Connects the clients' watch streams with the replica. Any thread may call open(). Only the thread
// that drives the replica may call the other methods.
class WatchSinks {
 public:
  WatchSinks(CoreQueue& queue, replica::Replica& replica) : queue_(queue), replica_(replica) {}

  std::unique_ptr<WatchStream> open(std::shared_ptr<WatchSink> sink);
  void deliver(std::vector<watch::Delivery>& deliveries);
  void close_all(api::Refusal reason);
  // Closes all streams. Any stream that opens later is closed immediately.
  void stop();

 private:
  class Stream;

  CoreQueue& queue_;
  replica::Replica& replica_;
  std::atomic<watch::StreamId> next_id_ = 1;
  std::unordered_map<watch::StreamId, std::shared_ptr<WatchSink>> sinks_;
  bool is_stopped_ = false;
};

}  // namespace conclave::server
