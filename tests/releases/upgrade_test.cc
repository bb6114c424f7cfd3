// A cluster of the last release is upgraded member by member, while that release's commands and
// today's use it.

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

#include "conclave/shards/shard_member.h"

#include "tests/system/faults/cluster_rounds.h"
#include "tests/system/faults/command.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr char kCurrent[] = CONCLAVE_BIN_DIR;

// Two processes of each release take turns at one lock, election or semaphore, again and again.
// Each turn writes "in RELEASE FENCE" and then "out RELEASE 0" into a file.
class Contenders {
 public:
  Contenders(const std::string& released, const std::string& endpoints, const std::string& verb) {
    const std::string file = directory_.path() / "turns";
    const std::string turn =
        "echo in $0 ${CONCLAVE_FENCE:-0} >> " + file + "; sleep 0.05; echo out $0 0 >> " + file;
    const std::string loop = "until [ -e " + end_file() + " ]; do \"$0/conclave\" --endpoints " +
                             endpoints + " " + verb + " --ttl 60 -- sh -c '" + turn +
                             "' $1 || exit; done";
    for (int i = 0; i < 4; ++i) {
      const bool is_released = i % 2 == 0;
      processes_.push_back(std::make_unique<Process>(
          std::vector<std::string>{"/bin/sh", "-c", loop, is_released ? released : kCurrent,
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

// A process of the release that holds a lock, a leadership or a permit from before the upgrade
// until after it.
class Holder {
 public:
  Holder(const std::string& released, const std::string& endpoints, const std::string& verb)
      : verb_("--endpoints " + endpoints + " " + verb),
        process_({"/bin/sh", "-c",
                  "cd \"$1\" && exec \"$0/conclave\" " + verb_ +
                      " --ttl 60 -- sh -c 'touch holds; until [ -e end ]; do sleep 0.2; done'",
                  released, directory_.path()},
                 directory_.path() / "output") {}

  bool holds() const { return std::filesystem::exists(directory_.path() / "holds"); }
  // The exit status of today's command when it asks for the same without waiting.
  int status_of_rival() const {
    Process rival(
        {"/bin/sh", "-c", "exec \"$0/conclave\" " + verb_ + " --timeout 0 -- true", kCurrent},
        directory_.path() / "rival");
    const int status = rival.wait();
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  }
  void expect_orderly_end() {
    std::ofstream(directory_.path() / "end").put('\n');
    EXPECT_EQ(process_.wait(), 0) << verb_ << ": " << process_.output();
    EXPECT_EQ(status_of_rival(), 0) << verb_;
  }

 private:
  TempDir directory_;
  std::string verb_;
  Process process_;
};

class Upgrade : public ::testing::Test {
 protected:
  void SetUp() override {
    for (std::size_t i = 0; i < cluster_.size(); ++i) {
      cluster_.use_programs(i, released_);
      cluster_.start(i);
      endpoints_ += (i == 0 ? "" : ",") + cluster_.endpoint(i);
    }
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  }

  void restart(std::size_t member, const std::string& programs) {
    ASSERT_EQ(cluster_.terminate(member), 0) << cluster_.log(member);
    cluster_.use_programs(member, programs);
    cluster_.start(member);
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
  }

  const std::string released_ = CONCLAVE_LAST_RELEASE_DIR;
  ConclaveCluster cluster_{3, {100, 1000}, nullptr, ConclaveCluster::Start::later};
  std::string endpoints_;
};

TEST_F(Upgrade, WhatWasHeldBeforeIsHeldThroughout) {
  Holder lock(released_, endpoints_, "lock deploy");
  Holder election(released_, endpoints_, "elect master value");
  Holder semaphore(released_, endpoints_, "semaphore upgrades --limit 1");
  ASSERT_TRUE(wait_until([&] { return lock.holds() && election.holds() && semaphore.holds(); }));
  for (std::size_t member = 0; member < cluster_.size(); ++member) {
    ASSERT_NO_FATAL_FAILURE(restart(member, kCurrent));
    ASSERT_TRUE(cluster_.make_leader(member));
    for (const Holder* each : {&lock, &election, &semaphore})
      EXPECT_EQ(each->status_of_rival(), 120);
  }
  for (Holder* each : {&lock, &election, &semaphore}) each->expect_orderly_end();
}

TEST_F(Upgrade, MemberByMemberUnderLoadWithAStepBack) {
  Load load({.endpoints = cluster_.endpoints(), .pause = 5ms});
  Contenders lock(released_, endpoints_, "lock deploy");
  Contenders election(released_, endpoints_, "elect master value");
  Contenders semaphore(released_, endpoints_, "semaphore upgrades --limit 1");
  const std::vector<std::pair<std::size_t, std::string>> steps{
      {0, kCurrent}, {1, kCurrent}, {0, released_}, {0, kCurrent}, {2, kCurrent}};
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

TEST_F(Upgrade, EveryRecipeWorksAllTheWayThereAndBack) {
  const TempDir folder;
  const auto script = [&](const std::string& part) {
    return std::vector<std::string>{std::string(CONCLAVE_SAMPLES_DIR) + "/every_recipe.sh",
                                    released_,
                                    kCurrent,
                                    endpoints_,
                                    folder.path(),
                                    part};
  };
  Load load({.endpoints = cluster_.endpoints(), .pause = 20ms});
  Contenders lock(released_, endpoints_, "lock contended");
  Holder permit(released_, endpoints_, "semaphore upgrades --limit 1");
  Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
  const ShardMember shards =
      ShardMember::join(session, "work", {.shards = 4, .name = "only", .join_delay = 0ms}).value();
  Process residents(script("residents"), folder.path() / "residents.log");
  ASSERT_TRUE(wait_until(
      [&] { return permit.holds() && std::filesystem::exists(folder.path() / "ready"); }, 120s))
      << residents.output();

  int round = 0;
  for (const std::string& programs : {std::string(kCurrent), released_}) {
    for (std::size_t member = 0; member < cluster_.size(); ++member) {
      SCOPED_TRACE("member " + std::to_string(member) + " runs " + programs);
      ASSERT_NO_FATAL_FAILURE(restart(member, programs));
      ASSERT_TRUE(cluster_.make_leader(member));
      const std::string number = std::to_string(++round);
      Process use(script(number), folder.path() / (number + ".log"));
      ASSERT_EQ(use.wait(), 0) << use.output() << residents.output();
      ASSERT_TRUE(lock.both_releases_get_turns());
      EXPECT_EQ(permit.status_of_rival(), 120);
      EXPECT_EQ(shards.shards().size(), 4U);
    }
  }
  residents.kill(SIGTERM);
  EXPECT_EQ(residents.wait(), 0) << residents.output();
  permit.expect_orderly_end();
  load.stop();
  lock.expect_one_at_a_time(/*has_fences=*/true);
  EXPECT_EQ(load.violations(cluster_.client()), "");
  EXPECT_TRUE(cluster_.wait_until_equal());
}

}  // namespace
}  // namespace conclave::test
