// A member that is so far behind that it gets a snapshot, and that is killed while it receives and
// installs it.

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr ConclaveCluster::Timers kTimers{50, 500};

class ClusterInstall : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.wait_until_ready());
    leader_ = cluster_.wait_for_leader();
    victim_ = (leader_ + 1) % cluster_.size();
  }
  // While the victim is away, more is written than the leader's log keeps for lagging members.
  void make_victim_lag() {
    constexpr int kWrites = 3000;
    constexpr std::size_t kBytes = 20'000;
    if (cluster_.runs(victim_)) cluster_.kill(victim_);
    const auto told = cluster_.read(leader_, /*serializable=*/false, 5s);
    ASSERT_TRUE(told) << told.error().message;
    ASSERT_EQ(write_many({cluster_.endpoint(leader_)}, kWrites, kBytes), kWrites);
    // Compact, so that the store does not grow however often this is repeated.
    ASSERT_TRUE(cluster_.client().compact(told->header().revision(), /*physical=*/true));
  }
  bool has(const std::string& name) const {
    return std::filesystem::exists(cluster_.data_dir(victim_) / name);
  }
  // Whether a snapshot was installed since make_victim_lag().
  bool is_installed() const { return cluster_.log(victim_).find(kInstalled, said_) != kNowhere; }
  // If the member is killed during the installation, its next start completes it without logging
  // anything.
  bool has_begun() const { return is_installed() || has("installing"); }
  // The stage of the installation at which it was killed.
  std::string stage() const {
    if (is_installed()) return "after the installation";
    if (has("installing")) return has("replaced") ? "with stores exchanged" : "before the exchange";
    return has("incoming") ? "while it came" : "before it came";
  }
  // wait_until() polls too rarely for steps of a millisecond. On a busy machine this loop may miss
  // one, too.
  bool wait_for(const std::string& step) const {
    const auto end = std::chrono::steady_clock::now() + 30s;
    while (!has(step) && !is_installed()) {
      if (std::chrono::steady_clock::now() > end) return false;
      std::this_thread::sleep_for(100us);
    }
    return true;
  }
  void kill_and_note() {
    cluster_.kill(victim_);
    ++stages_[stage()];
  }
  void expect_to_catch_up() {
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.log(victim_);
    EXPECT_TRUE(cluster_.wait_until_equal()) << cluster_.log(victim_);
    for (const char* bad : {"damaged", "without its data", "has acknowledged log entries"}) {
      EXPECT_FALSE(cluster_.says(victim_, bad)) << cluster_.log(victim_);
    }
  }
  void print_stages() const {
    for (const auto& [stage, count] : stages_) {
      std::printf("killed %d times %s\n", count, stage.c_str());
    }
  }

  static constexpr const char* kInstalled = "snapshot of another member was installed";
  static constexpr std::size_t kNowhere = std::string::npos;
  ConclaveCluster cluster_{3, kTimers};
  std::size_t leader_ = 0;
  std::size_t victim_ = 0;
  std::size_t said_ = 0;  // size of the victim's output before make_victim_lag()
  std::map<std::string, int> stages_;
};

TEST_F(ClusterInstall, AnIdleMemberReportsTheSizeOfItsSnapshot) {
  ASSERT_NO_FATAL_FAILURE(make_victim_lag());
  cluster_.start(victim_);
  ASSERT_TRUE(wait_until([&] { return is_installed(); })) << cluster_.log(victim_);
  EXPECT_TRUE(wait_until([&] {
    const auto status = cluster_.status(victim_);
    return status && status->dbsizeinuse() > 20'000'000;  // a thousand values of 20 kB
  }));
}

// Each start continues with the state that the one before has left.
TEST_F(ClusterInstall, AMemberKilledLaterEachTimeCatchesUp) {
  const std::chrono::milliseconds step{rounds(50, 10)};
  for (int cycle = 0; cycle < rounds(1, 5); ++cycle) {
    said_ = cluster_.log(victim_).size();
    ASSERT_NO_FATAL_FAILURE(make_victim_lag());
    constexpr auto kLatest = 5s;
    for (auto delay = step; !has_begun() && delay < kLatest; delay += step) {
      cluster_.start(victim_);
      std::this_thread::sleep_for(delay);
      kill_and_note();
    }
    EXPECT_TRUE(has_begun()) << cluster_.log(victim_);
    cluster_.start(victim_);
    ASSERT_NO_FATAL_FAILURE(expect_to_catch_up());
  }
  print_stages();
}

// The steps of an installation are short, but each can be seen in the data directory.
TEST_F(ClusterInstall, AMemberKilledAtEachStepCatchesUp) {
  Random random(3);
  for (int cycle = 0; cycle < rounds(1, 10); ++cycle) {
    for (const char* step : {"incoming", "installing", "replaced"}) {
      SCOPED_TRACE(step);
      said_ = cluster_.log(victim_).size();
      ASSERT_NO_FATAL_FAILURE(make_victim_lag());
      cluster_.start(victim_);
      ASSERT_TRUE(wait_for(step)) << cluster_.log(victim_);
      std::this_thread::sleep_for(std::chrono::microseconds(random.below(2000)));
      kill_and_note();
      cluster_.start(victim_);
      ASSERT_NO_FATAL_FAILURE(expect_to_catch_up());
    }
  }
  print_stages();
}

}  // namespace
}  // namespace conclave::test
