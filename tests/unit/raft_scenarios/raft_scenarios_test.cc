#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>

#include <gtest/gtest.h>

#include "tests/unit/raft_scenarios/group.h"
#include "tests/unit/raft_scenarios/pure_cases.h"
#include "tests/unit/raft_scenarios/scenario.h"

namespace conclave::scenarios {
namespace {

namespace fs = std::filesystem;

// Files of the other implementation that need a feature which this one does not have, and why.
const std::map<std::string, std::string> kLeftOut = {
    {"confchange_disable_validation.txt", "a configuration change is always validated"},
    {"forget_leader_read_only_lease_based.txt", "there are no reads by leader lease"},
};

std::string joined(const std::vector<std::string>& lines) {
  std::string out;
  for (const std::string& line : lines) out += line + '\n';
  return out;
}

std::vector<fs::path> files_in(const fs::path& folder) {
  std::vector<fs::path> files;
  std::error_code absent;
  for (const auto& file : fs::directory_iterator(folder, absent)) {
    if (file.path().extension() == ".txt") files.push_back(file.path());
  }
  std::ranges::sort(files);
  return files;
}

fs::path others() {
  const char* folder = std::getenv("CONCLAVE_RAFT_SCENARIOS");  // NOLINT(concurrency-mt-unsafe)
  return folder != nullptr ? fs::path(folder) : fs::path(OTHER_CASES);
}

// Counts the replayed files and steps, and prints the counts at the end.
class Tally {
 public:
  explicit Tally(std::string what) : what_(std::move(what)) {}
  ~Tally() {
    EXPECT_GT(files_, 0) << what_;
    std::printf("%s: replayed %d files, %d steps\n", what_.c_str(), files_, steps_);
  }
  void add(std::size_t steps) {
    ++files_;
    steps_ += static_cast<int>(steps);
  }

 private:
  std::string what_;
  int files_ = 0;
  int steps_ = 0;
};

// `run` gets each step; `compare` is applied to both sides.
template <class Run, class Compare>
void replay(const fs::path& file, Tally& tally, Run run, Compare compare) {
  const std::vector<Step> steps = parse_scenario(read_file(file));
  for (const Step& step : steps) {
    const std::vector<std::string> actual = run(step);
    ASSERT_EQ(joined(compare(step.expected)), joined(compare(actual)))
        << file.filename().string() << ":" << step.line << ": " << step.directive;
  }
  tally.add(steps.size());
}

const auto kExactly = [](const std::vector<std::string>& lines) { return lines; };

class RaftScenariosOfOthers : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!fs::exists(others()))
      GTEST_SKIP() << "CONCLAVE_RAFT_SCENARIOS names no folder of scenarios";
  }
};

void replay_quorums(const fs::path& folder) {
  Tally tally("quorum");
  for (const fs::path& file : files_in(folder / "quorum")) {
    replay(file, tally, run_quorum_step, kExactly);
  }
}

void replay_configuration_changes(const fs::path& folder) {
  Tally tally("configuration changes");
  for (const fs::path& file : files_in(folder / "confchange")) {
    ConfigCase config;
    replay(
        file, tally, [&](const Step& step) { return config.run(step); }, kExactly);
  }
}

TEST(RaftScenarios, Quorums) {
  replay_quorums(OWN_CASES);
}

TEST(RaftScenarios, ConfigurationChanges) {
  replay_configuration_changes(OWN_CASES);
}

TEST_F(RaftScenariosOfOthers, Quorums) {
  replay_quorums(others());
}

TEST_F(RaftScenariosOfOthers, ConfigurationChanges) {
  replay_configuration_changes(others());
}

TEST_F(RaftScenariosOfOthers, Groups) {
  Tally tally("groups");
  for (const fs::path& file : files_in(others())) {
    if (const auto left_out = kLeftOut.find(file.filename()); left_out != kLeftOut.end()) {
      std::printf("left out: %s (%s)\n", left_out->first.c_str(), left_out->second.c_str());
      continue;
    }
    Group group;
    replay(
        file, tally, [&](const Step& step) { return group.run(step); }, normalized);
  }
}

// With CONCLAVE_RECORD=1 in the environment, writes the actual output into the files instead.
TEST(RaftScenarios, OurOwn) {
  const bool record = std::getenv("CONCLAVE_RECORD") != nullptr;  // NOLINT(concurrency-mt-unsafe)
  const std::vector<fs::path> files = files_in(OWN_CASES);
  ASSERT_FALSE(files.empty());
  Tally tally("our own");
  for (const fs::path& file : files) {
    Group group;
    std::string text;
    replay(
        file, tally,
        [&](const Step& step) {
          const std::vector<std::string> actual = group.run(step);
          text += step.preamble + step.directive + '\n' + joined(step.input) + "----\n" +
                  joined(actual);
          return record ? step.expected : actual;
        },
        kExactly);
    if (record) std::ofstream(file) << text;
  }
}

}  // namespace
}  // namespace conclave::scenarios
