#pragma once

#include <atomic>
#include <chrono>
#include <thread>

#include <gtest/gtest.h>

#include "tests/support/conclave_cluster.h"

namespace conclave::test {

// Until it is destroyed, sends linearizable reads and writes to a member that was cut off. The test
// fails if one of them succeeds.
class Asker {
 public:
  Asker(ConclaveCluster& cluster, std::size_t member, std::chrono::milliseconds timeout)
      : cluster_(cluster), member_(member), timeout_(timeout) {
    thread_ = std::jthread([this](const std::stop_token& stop) {
      while (!stop.stop_requested()) ask();
    });
  }
  // Waits until this many requests have ended. Returns false if that takes more than 60 s.
  bool wait_for_timeouts(int requests) {
    return wait_until([&] { return asked_ >= requests; }, std::chrono::seconds(60));
  }

 private:
  void ask() {
    EXPECT_FALSE(cluster_.read(member_, /*serializable=*/false, timeout_));
    etcdserverpb::PutRequest put;
    put.set_key("cut-off");
    EXPECT_FALSE(
        cluster_.ask<etcdserverpb::PutResponse>(member_, "/etcdserverpb.KV/Put", put, timeout_));
    asked_ += 2;
  }

  ConclaveCluster& cluster_;
  const std::size_t member_;
  const std::chrono::milliseconds timeout_;
  std::atomic<int> asked_ = 0;
  std::jthread thread_;
};

}  // namespace conclave::test
