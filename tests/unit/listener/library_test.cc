#include "conclave/listener/library.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

namespace conclave::listener {
namespace {

using std::chrono::milliseconds;

TEST(GrpcTime, IsNeverEarlierThanAskedFor) {
  const gpr_timespec earliest =
      gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(30, GPR_TIMESPAN));
  EXPECT_GE(gpr_time_cmp(grpc_time(milliseconds(30)), earliest), 0);
}

// Polling a queue without waiting must not block; gRPC would round the wait up to a millisecond.
TEST(GrpcTime, AWaitOfZeroIsInThePast) {
  keep_grpc_initialised();
  grpc::CompletionQueue queue;
  constexpr int kLooks = 500;
  // Each poll is timed alone, because a busy machine delays some of them.
  int slow_looks = 0;
  for (int i = 0; i < kLooks; ++i) {
    void* tag = nullptr;
    bool ok = false;
    const auto begun = std::chrono::steady_clock::now();
    EXPECT_EQ(queue.AsyncNext(&tag, &ok, grpc_time(milliseconds(-(i % 2)))),
              grpc::CompletionQueue::TIMEOUT);
    if (std::chrono::steady_clock::now() - begun >= milliseconds(1)) ++slow_looks;
  }
  EXPECT_LT(slow_looks, kLooks / 4);
  queue.Shutdown();
}

}  // namespace
}  // namespace conclave::listener
