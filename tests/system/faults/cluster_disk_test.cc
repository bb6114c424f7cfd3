// Members whose disks hang while many callers use all of them.

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/stall.h"
#include "conclave/base/random.h"

#include "tests/support/http_connection.h"
#include "tests/system/faults/cluster_rounds.h"
#include "tests/system/faults/command.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

// Starts each member with the library of hung_disk.cc.
class HungDisks final : public MemberNetwork {
 public:
  std::vector<std::string> command_prefix(std::size_t member) const override {
    // AddressSanitizer otherwise insists on being the first library.
    return {"/usr/bin/env", std::string("LD_PRELOAD=") + HUNG_DISK_LIBRARY,
            "ASAN_OPTIONS=verify_asan_link_order=0", "HUNG_DISK=" + prefix(member)};
  }
  void hang_log(std::size_t member) { std::ofstream(prefix(member) + ".log").flush(); }
  void hang_store(std::size_t member) { std::ofstream(prefix(member) + ".store").flush(); }
  void heal(std::size_t member) {
    for (const char* part : {".log", ".store"}) std::filesystem::remove(prefix(member) + part);
  }

 private:
  std::string prefix(std::size_t member) const {
    return directory_.path() / std::to_string(member);
  }

  TempDir directory_;
};

std::string response_to(const std::string& endpoint, const std::string& page) {
  const int port = std::stoi(endpoint.substr(endpoint.find(':') + 1));
  HttpConnection http(static_cast<std::uint16_t>(port));
  EXPECT_TRUE(
      http.send("GET " + page + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"));
  return http.rest();
}

void expect_reports_of_a_stall(const std::string& stalled, const std::string& healthy) {
  const std::string cause = "stalled: its disk has not finished a write to the log";
  for (const char* page : {"/health", "/readyz"}) {
    EXPECT_THAT(response_to(stalled, page), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr(cause)));
  }
  EXPECT_THAT(response_to(stalled, "/livez"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(response_to(stalled, "/metrics"), HasSubstr("\nconclave_member_stalled 1\n"));

  Command command;
  const Ended health = command.run({"--endpoints", stalled, "endpoint", "health"});
  EXPECT_NE(health.status, 0);
  EXPECT_THAT(health.output, HasSubstr(cause));
  const Ended status = command.run({"--endpoints", healthy, "status"});
  EXPECT_EQ(status.status, 2);
  EXPECT_THAT(status.output, HasSubstr(cause));
}

TEST(ClusterDisks, AMemberWhoseDiskHangsSaysSoAndItsWatchersMove) {
  HungDisks disks;
  ConclaveCluster cluster(3, {100, 1000}, &disks);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  const std::size_t hung = cluster.wait_for_follower();
  const std::string healthy = cluster.endpoint((hung + 1) % 3);
  Client watching = *Client::connect({.endpoints = {cluster.endpoint(hung), healthy}});
  Watcher watcher = watching.watch({.key = "k"});
  ASSERT_TRUE(watcher.next({}, 20s));

  disks.hang_log(hung);
  ASSERT_TRUE(Client::connect({.endpoints = {healthy}})->put("k", "new"));
  const Result<WatchNotice> notice = watcher.next({}, 30s);
  ASSERT_TRUE(notice) << notice.error().message;
  ASSERT_EQ(notice->events.size(), 1U);
  EXPECT_EQ(notice->events[0].kv.value, "new");

  const auto is_stalled = [&] {
    const auto status = cluster.status(hung);
    return status && !api::stall_in(*status).empty();
  };
  EXPECT_TRUE(wait_until([&] { return cluster.says(hung, "is stalled: its disk"); }));
  EXPECT_TRUE(is_stalled());
  expect_reports_of_a_stall(cluster.endpoint(hung), healthy);
  EXPECT_TRUE(cluster.read(hung, /*serializable=*/true, 10s));

  disks.heal(hung);
  EXPECT_TRUE(wait_until([&] { return cluster.says(hung, "is no longer stalled"); }));
  EXPECT_TRUE(cluster.wait_until_equal());
  EXPECT_FALSE(is_stalled());
}

TEST(ClusterDisks, ABackupPassesOverAMemberWhoseStoreHangs) {
  HungDisks disks;
  ConclaveCluster cluster(3, {100, 1000}, &disks);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  const std::size_t hung = cluster.wait_for_follower();
  const std::string healthy = cluster.endpoint((hung + 1) % 3);
  disks.hang_store(hung);
  ASSERT_TRUE(Client::connect({.endpoints = {healthy}})->put("k", "new"));
  const TempDir directory;
  const auto expect_backup = [&] {
    const Ended saved =
        Command().run({"--endpoints", cluster.endpoint(hung) + "," + healthy, "snapshot", "save",
                       "-w", "json", directory.path() / "backup"});
    EXPECT_EQ(saved.status, 0) << saved.output;
    EXPECT_THAT(saved.output, HasSubstr(healthy));
  };
  expect_backup();  // before the member knows that it is stalled
  EXPECT_TRUE(wait_until([&] { return cluster.says(hung, "is stalled: its disk"); }));
  expect_backup();
  disks.heal(hung);
}

TEST(ClusterDisks, ADiskThatHangsDuringADefragmentationIsReported) {
  HungDisks disks;
  ConclaveCluster cluster(1, {100, 1000}, &disks);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  ASSERT_TRUE(cluster.defragment(0)) << "it also waits for all earlier commits";
  disks.hang_store(0);
  disks.hang_log(0);
  EXPECT_NE(
      Command().run({"--endpoints", cluster.endpoint(0), "--command-timeout=2s", "defrag"}).status,
      0);
  EXPECT_TRUE(wait_until([&] { return cluster.says(0, "has not finished a defragmentation"); }))
      << cluster.log(0);
  EXPECT_THAT(response_to(cluster.endpoint(0), "/health"), StartsWith("HTTP/1.1 503"));
  disks.heal(0);
  EXPECT_TRUE(wait_until([&] { return cluster.says(0, "is no longer stalled"); }));
}

// The member never applies the login, so it cannot know the token.
TEST(ClusterDisks, AMemberWhoseDiskHangsSaysSoToAUserWithAPassword) {
  HungDisks disks;
  ConclaveCluster cluster(3, {100, 1000}, &disks);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  const std::size_t hung = cluster.wait_for_follower();
  const std::string healthy = cluster.endpoint((hung + 1) % 3);
  Command command;
  ASSERT_EQ(command.run({"--endpoints", healthy, "user", "add", "root:secret"}).status, 0);
  ASSERT_EQ(command.run({"--endpoints", healthy, "auth", "enable"}).status, 0);
  ASSERT_TRUE(wait_until([&] {
    return command.run({"--endpoints", cluster.endpoint(hung), "get", "k"}).status != 0;
  }));

  disks.hang_log(hung);
  ASSERT_EQ(command.run({"--endpoints", healthy, "--user", "root:secret", "put", "k", "v"}).status,
            0);
  ASSERT_TRUE(wait_until([&] { return cluster.says(hung, "is stalled: its disk"); }));
  const Ended status = command.run(
      {"--endpoints", cluster.endpoint(hung) + "," + healthy, "--user", "root:secret", "status"});
  EXPECT_EQ(status.status, 2);
  EXPECT_THAT(status.output, HasSubstr("stalled: its disk has not finished a write to the log"));
  disks.heal(hung);
}

// Hangs any disks, for less or more than the stall timeout. Meanwhile one member may be killed or
// paused.
void strike_disks(ConclaveCluster& cluster, HungDisks& disks, Random& random) {
  const std::size_t first = random.below(cluster.size());
  for (std::size_t member = 0; member < cluster.size(); ++member) {
    if (member != first && !random.chance(1, 6)) continue;
    const std::uint64_t parts = random.below(3);
    if (parts != 0) disks.hang_log(member);
    if (parts != 1) disks.hang_store(member);
  }
  const std::chrono::milliseconds half(100 + random.below(is_long_run() ? 5000 : 1000));
  std::this_thread::sleep_for(half);
  const std::size_t victim = random.below(cluster.size());
  const std::uint64_t fault = random.below(4);
  if (fault == 0) cluster.kill(victim);
  if (fault == 1) cluster.pause(victim);
  std::this_thread::sleep_for(half);
  for (std::size_t member = 0; member < cluster.size(); ++member) disks.heal(member);
  if (fault == 0) cluster.start(victim);
  if (fault == 1) cluster.resume(victim);
}

// The long run takes ten minutes. Each minute has a cluster of its own, which keeps the histories
// short enough to check.
TEST(ClusterDisks, DisksHangAndRecover) {
  const std::uint64_t seed = std::random_device()();
  std::printf("seed %llu\n", static_cast<unsigned long long>(seed));
  Random random(seed);
  for (int round = 0; round < rounds(1, 10) && !HasFailure(); ++round) {
    HungDisks disks;
    ConclaveCluster cluster(round % 2 == 0 ? 3 : 5, {50, 500}, &disks);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
    Load load({.endpoints = cluster.endpoints(), .callers = 5, .timeout = 2s, .pause = 5ms});
    const auto end = std::chrono::steady_clock::now() + (is_long_run() ? 60s : 3s);
    while (std::chrono::steady_clock::now() < end) {
      strike_disks(cluster, disks, random);
      ASSERT_TRUE(load.accepted_after(steady_now_ns(), 30s)) << load.summary();
    }
    EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
    load.stop();
    std::printf("%s\n", load.summary().c_str());
    EXPECT_EQ(load.violations(cluster.client()), "");
    EXPECT_TRUE(cluster.wait_until_equal());
  }
}

}  // namespace
}  // namespace conclave::test
