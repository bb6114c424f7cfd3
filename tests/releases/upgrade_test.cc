// A cluster of the last release is upgraded member by member, while both releases' commands use it.

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/faults/cluster_rounds.h"
#include "tests/faults/command.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr char kReleased[] = CONCLAVE_RELEASED_DIR;
constexpr char kCurrent[] = CONCLAVE_BIN_DIR;

// Two processes of each release take turns at one lock, election or semaphore, again and again.
// Each turn writes "in RELEASE FENCE" and then "out RELEASE 0" into a file.
class Contenders {
 public:
  Contenders(const std::string& endpoints, const std::string& verb) {
    const std::string file = directory_.path() / "turns";
    const std::string turn =
        "echo in $0 ${CONCLAVE_FENCE:-0} >> " + file + "; sleep 0.05; echo out $0 0 >> " + file;
    const std::string loop = "until [ -e " + end_file() + " ]; do \"$0/conclave\" --endpoints " +
                             endpoints + " " + verb + " --ttl 60 -- sh -c '" + turn +
                             "' $1 || exit; done";
    for (int i = 0; i < 4; ++i) {
      const bool is_released = i % 2 == 0;
      processes_.push_back(std::make_unique<Process>(
          std::vector<std::string>{"/bin/sh", "-c", loop, is_released ? kReleased : kCurrent,
                                   is_released ? "released" : "current"},
          directory_.path() / ("output-" + std::to_string(i))));
    }
  }
  ~Contenders() { end(); }

  bool both_releases_get_turns() const {
    const std::size_t before = read().size();
    return wait_until(
        [&] {
          const std::vector<Line> lines = read();
          std::set<std::string> releases;
          for (std::size_t i = before; i < lines.size(); ++i) releases.insert(lines[i].release);
          return releases.size() == 2;
        },
        120s);
  }

  void expect_one_at_a_time(bool has_fences) {
    end();
    for (const auto& process : processes_) EXPECT_EQ(process->wait(), 0) << process->output();
    const std::vector<Line> lines = read();
    for (std::size_t i = 0; i < lines.size(); ++i) {
      ASSERT_EQ(lines[i].event, i % 2 == 0 ? "in" : "out") << "line " << i;
      if (!has_fences || i < 2 || i % 2 != 0) continue;
      ASSERT_GT(lines[i].fence, lines[i - 2].fence) << "line " << i;
    }
  }

 private:
  struct Line {
    std::string event;
    std::string release;
    std::int64_t fence = 0;
  };

  std::string end_file() const { return directory_.path() / "end"; }
  void end() { std::ofstream(end_file()).put('\n'); }

  std::vector<Line> read() const {
    std::ifstream file(directory_.path() / "turns");
    std::vector<Line> lines;
    for (Line line; file >> line.event >> line.release >> line.fence;) lines.push_back(line);
    return lines;
  }

  TempDir directory_;
  std::vector<std::unique_ptr<Process>> processes_;
};

class Upgrade : public ::testing::Test {
 protected:
  void SetUp() override {
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      cluster_.use_programs(i, kReleased);
      cluster_.start(i);
      endpoints_ += (i == 0 ? "" : ",") + cluster_.endpoint(i);
    }
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  }

  void restart(std::size_t member, const char* programs) {
    ASSERT_EQ(cluster_.terminate(member), 0) << cluster_.log(member);
    cluster_.use_programs(member, programs);
    cluster_.start(member);
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  }

  ConclaveCluster cluster_{3, {100, 1000}, nullptr, ConclaveCluster::Start::later};
  std::string endpoints_;
};

TEST_F(Upgrade, MemberByMemberUnderLoadWithAStepBack) {
  Load load({.endpoints = cluster_.endpoints(), .pause = 5ms});
  Contenders lock(endpoints_, "lock deploy");
  Contenders election(endpoints_, "elect master value");
  Contenders semaphore(endpoints_, "semaphore upgrades --limit 1");
  const std::vector<std::pair<std::size_t, const char*>> steps{
      {0, kCurrent}, {1, kCurrent}, {0, kReleased}, {0, kCurrent}, {2, kCurrent}};
  for (const auto& [member, programs] : steps) {
    SCOPED_TRACE("member " + std::to_string(member) + " runs " + programs);
    ASSERT_NO_FATAL_FAILURE(restart(member, programs));
    for (std::size_t leader = 0; leader < cluster_.size(); ++leader) {
      ASSERT_TRUE(cluster_.make_leader(leader));
      ASSERT_TRUE(load.accepted_after(steady_now_ns(), 30s)) << load.summary();
    }
    for (const Contenders* each : {&lock, &election, &semaphore}) {
      ASSERT_TRUE(each->both_releases_get_turns());
    }
  }
  load.stop();
  lock.expect_one_at_a_time(/*has_fences=*/true);
  election.expect_one_at_a_time(/*has_fences=*/true);
  semaphore.expect_one_at_a_time(/*has_fences=*/false);
  EXPECT_EQ(load.violations(cluster_.client()), "");
  EXPECT_TRUE(cluster_.wait_until_equal());
}

TEST_F(Upgrade, WhatTheReleaseCanDoStaysPossibleHalfWay) {
  ASSERT_NO_FATAL_FAILURE(restart(0, kCurrent));
  ASSERT_TRUE(cluster_.make_leader(0));
  Command command;
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {"user", "add", "ann:secret"}, {"role", "add", "reader"}, {"compaction", "1"}}) {
    std::vector<std::string> line{"--endpoints", cluster_.endpoint(0)};
    line.insert(line.end(), words.begin(), words.end());
    const Ended ended = command.run(line);
    EXPECT_EQ(ended.status, 0) << ended.output;
  }
  // A member of the release joins, and so gets its snapshot from the upgraded leader.
  const std::uint64_t id = cluster_.status(2).value().header().member_id();
  ASSERT_TRUE(cluster_.remove(id));
  cluster_.kill(2);
  cluster_.wipe(2);
  ASSERT_TRUE(wait_until([&] { return cluster_.enter(2, /*learner=*/false).has_value(); }));
  cluster_.start(2);
  ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  EXPECT_TRUE(cluster_.wait_until_equal());
  EXPECT_EQ(command.run({"--endpoints", cluster_.endpoint(2), "user", "list"}).output, "ann\n");
}

TEST_F(Upgrade, TheReleaseRefusesTheDirectoryOnceAllAreUpgraded) {
  for (std::size_t i = 0; i < cluster_.size(); ++i) ASSERT_NO_FATAL_FAILURE(restart(i, kCurrent));
  ASSERT_TRUE(cluster_.client().put("kept", "yes"));
  ASSERT_TRUE(wait_until([&] { return cluster_.says(0, "the cluster has level 3"); }))
      << cluster_.log(0);
  ASSERT_EQ(cluster_.terminate(0), 0);
  cluster_.use_programs(0, kReleased);
  cluster_.start(0);
  ASSERT_TRUE(wait_until([&] { return cluster_.ended(0).has_value(); })) << cluster_.log(0);
  EXPECT_NE(cluster_.ended(0), 0);
  cluster_.use_programs(0, kCurrent);
  cluster_.start(0);
  ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  EXPECT_TRUE(cluster_.wait_until_equal());
}

}  // namespace
}  // namespace conclave::test
