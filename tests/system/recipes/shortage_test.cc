// The library in a process that can get no further thread or file descriptor.

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include <gtest/gtest.h>
#include <unistd.h>

#include "conclave/client/client.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/embedded/server.h"
#include "conclave/failover/candidate.h"
#include "conclave/registry/directory.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/process.h"
#include "tests/support/shortages.h"

namespace conclave {
namespace {

using test::NoDescriptors;
using test::NoThreads;
using test::wait_until;

template <class T>
void expect_shortage(const Result<T>& result, const std::string& advice) {
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, Errc::io);
  EXPECT_TRUE(result.error().message.contains(advice)) << result.error();
}

// Steady traffic runs gRPC's timers, for which it wants another thread.
bool use_and_end_client_at_the_limit() {
  // alarm() would not do, because a client that ends blocks all signals.
  std::thread([] {
    std::this_thread::sleep_for(std::chrono::minutes(1));
    ::_exit(2);
  }).detach();
  const test::FreshDirectory folder;
  const EmbeddedServer server = EmbeddedServer::start({.data_dir = folder.path() + "/d"}).value();
  std::optional<Client> client = Client::connect({.endpoints = server.endpoints()}).value();
  const NoThreads none;
  bool works = true;
  for (const Instant end = BootClock::now() + std::chrono::seconds(1); BootClock::now() < end;) {
    works = client->get("k") && works;
  }
  client.reset();
  return works;
}

TEST(ShortageDeathTest, TheLastClientEndsAlthoughGrpcLacksAThread) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(::_exit(use_and_end_client_at_the_limit() ? 0 : 1), testing::ExitedWithCode(0), "");
}

class ShortageTest : public ::testing::Test {
 protected:
  // These shortages pass before the client ends, which then could not know that gRPC cannot stop.
  void SetUp() override { client::keep_grpc_until_exit(); }

  Result<Client> connect() const { return Client::connect({.endpoints = server_.endpoints()}); }
  Result<EmbeddedServer> start_server(const std::string& name) const {
    return EmbeddedServer::start({.data_dir = folder_.path() + "/" + name});
  }

  const test::FreshDirectory folder_;
  const EmbeddedServer server_ = start_server("data").value();
};

TEST_F(ShortageTest, WhatCannotStartSaysSoAndStartsLater) {
  {
    const NoThreads none;
    expect_shortage(connect(), "ulimit -u");
    expect_shortage(start_server("other"), "ulimit -u");
  }
  {
    const NoDescriptors none;
    expect_shortage(start_server("other"), "ulimit -n");
  }
  EXPECT_TRUE(start_server("other"));
  EXPECT_TRUE(connect().value().put("k", "v"));
}

TEST_F(ShortageTest, ARecipeWithoutItsThreadLeavesNothingBehind) {
  Client client = connect().value();
  ASSERT_TRUE(client.put("k", "v"));
  CandidateOptions options;
  options.on_leader = [](const Leadership&, const std::stop_token&) { return Result<void>(); };
  {
    const NoThreads none;
    expect_shortage(Directory::open(client, {.copy = folder_.path() + "/copy"}), "ulimit -u");
    expect_shortage(Candidate::start(client, "db", "a", options), "ulimit -u");
  }
  std::atomic<bool> leads = false;
  options.on_leader = [&leads](const Leadership&, const std::stop_token&) {
    leads = true;
    return Result<void>();
  };
  const Candidate other = Candidate::start(client, "db", "b", options).value();
  EXPECT_TRUE(wait_until([&] { return leads.load(); }));
}

TEST_F(ShortageTest, ACandidateWithoutAThreadForItsWorkPromotesNothingAndTriesAgain) {
  Client client = connect().value();
  std::atomic<int> promotions = 0;
  std::atomic<bool> has_complained = false;
  std::atomic<bool> has_worked = false;
  CandidateOptions options;
  options.on_leader = [&](const Leadership&, const std::stop_token&) {
    ++promotions;
    return Result<void>();
  };
  std::optional<Candidate> first = Candidate::start(client, "db", "a", options).value();
  ASSERT_TRUE(wait_until([&] { return promotions == 1; }));
  options.on_trouble = [&](const Error& error) {
    if (error.message.contains("ulimit -u")) has_complained = true;
  };
  options.while_leading = [&](const Leadership&, const std::stop_token&) {
    has_worked = true;
    return Result<void>();
  };
  const Candidate second = Candidate::start(client, "db", "b", options).value();
  {
    const NoThreads none;
    first.reset();
    ASSERT_TRUE(wait_until([&] { return has_complained.load(); }));
    EXPECT_EQ(promotions, 1);
  }
  EXPECT_TRUE(wait_until([&] { return has_worked.load(); }));
}

TEST_F(ShortageTest, AClientThatItsOwnHandlerDestroysEndsOnceThereIsAThread) {
  auto client = std::make_unique<Client>(connect().value());
  const std::stop_token ended = client->store().executor().shutdown_token();
  {
    const NoThreads none;
    std::promise<void> may_destroy;
    std::atomic<bool> is_destroyed = false;
    client->store().executor().post([&, allowed = may_destroy.get_future().share()] {
      allowed.wait();
      client.reset();
      is_destroyed = true;
    });
    may_destroy.set_value();
    ASSERT_TRUE(wait_until([&] { return is_destroyed.load(); }));
  }
  EXPECT_TRUE(wait_until([&] { return ended.stop_requested(); }));
}

}  // namespace
}  // namespace conclave
