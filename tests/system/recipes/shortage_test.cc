// The library in a process that can get no further thread or file descriptor.

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include <gtest/gtest.h>

#include "conclave/client/client.h"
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

class ShortageTest : public ::testing::Test {
 protected:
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

TEST_F(ShortageTest, ALeaderWithoutAThreadForItsWorkResignsAndTriesAgain) {
  Client client = connect().value();
  std::optional<NoThreads> none;  // Only the candidate's thread uses it.
  std::optional<Error> trouble;
  std::atomic<bool> has_worked = false;
  CandidateOptions options;
  options.on_leader = [&](const Leadership&, const std::stop_token&) {
    if (!trouble) none.emplace();
    return Result<void>();
  };
  options.on_trouble = [&](const Error& error) {
    if (!trouble) trouble = error;
    none.reset();
  };
  options.while_leading = [&](const Leadership&, const std::stop_token&) {
    has_worked = true;
    return Result<void>();
  };
  {
    const Candidate candidate = Candidate::start(client, "db", "a", options).value();
    ASSERT_TRUE(wait_until([&] { return has_worked.load(); }));
  }
  ASSERT_TRUE(trouble);
  expect_shortage(Result<void>(*trouble), "ulimit -u");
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
