#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/proxy/core.h"

#include "tests/support/fake_channel.h"
#include "tests/support/fake_executor.h"

namespace conclave::proxy {

// A proxy's core with two endpoints; the test plays the store.
class CoreTest : public ::testing::Test, public WatchStreams::Clients {
 protected:
  void SetUp() override {
    auto core = Core::open(
        executor_, network_,
        {.endpoints = {"a:1", "b:1"}, .seed = 1, .read_age_max = std::chrono::seconds(1)}, *this);
    ASSERT_TRUE(core);
    core_ = *std::move(core);
  }
  void deliver(StreamId, api::WatchBatch) override {}
  void end(StreamId, api::Refusal reason) override { stream_ends_.push_back(reason); }

  template <class Call>
  struct Asked {
    typename Call::Request request;
    typename Call::Response response;
    api::Credentials credentials;
    std::optional<api::Outcome> outcome;
  };
  template <class Call>
  void submit(Asked<Call>& asked) {
    core_->submit(Call{{&asked.request, &asked.response, &asked.credentials}},
                  [&asked](const api::Outcome& outcome) {
                    ASSERT_FALSE(asked.outcome) << "answered twice";
                    asked.outcome = outcome;
                  });
    executor_.run();
  }

  test::FakeExecutor executor_;
  test::FakeNetwork network_{executor_};
  std::vector<api::Refusal> stream_ends_;
  std::unique_ptr<Core> core_;
};

}  // namespace conclave::proxy
