#include "conclave/bench/options.h"

#include <algorithm>
#include <fstream>
#include <set>

#include <gtest/gtest.h>

#include "conclave/bench/report/floors.h"

#include "tests/support/fresh_directory.h"

namespace conclave::bench {
namespace {

class OptionsTest : public ::testing::Test {
 protected:
  OptionsTest() {
    std::ofstream(directory_.path() + "/conclaved").put('x');
    std::ofstream(directory_.path() + "/etcd").put('x');
    std::ofstream(directory_.path() + "/etcd-3.7").put('x');
  }
  Result<Options> parse(const std::vector<std::string>& arguments) const {
    return parse_options(arguments, directory_.path(), directory_.path());
  }
  std::string names_of(const std::vector<std::string>& arguments) const {
    std::string names;
    const auto options = parse(arguments);
    if (!options) return options.error().message;
    for (const ServerProgram& server : options->servers) {
      names += (names.empty() ? "" : " ") + server.name;
    }
    return names;
  }

  test::FreshDirectory directory_;
};

TEST_F(OptionsTest, RunsAllOnEveryServerUnlessToldOtherwise) {
  const auto options = parse({});
  ASSERT_TRUE(options);
  EXPECT_EQ(options->workloads.size(), all_workloads().size());
  EXPECT_EQ(names_of({}), "conclave etcd-3.7 etcd-3.4");
  EXPECT_EQ(options->repetitions, 5);
  EXPECT_FALSE(options->repetitions_given);
}

TEST_F(OptionsTest, ComparesWithTheEtcdsThatAreThereOrWithTheOneNamed) {
  EXPECT_EQ(names_of({"--servers", "etcd-3.4,conclave"}), "conclave etcd-3.4");
  EXPECT_EQ(names_of({"--etcd", directory_.path() + "/etcd"}), "conclave etcd");
  std::filesystem::remove(directory_.path() + "/etcd-3.7");
  EXPECT_EQ(names_of({}), "conclave etcd-3.4");
  EXPECT_FALSE(parse({"--servers", "etcd-3.7"}));
  std::filesystem::remove(directory_.path() + "/etcd");
  EXPECT_FALSE(parse({}));
}

TEST_F(OptionsTest, TakesTheNumbersOfWorkloads) {
  const auto options = parse({"--only", "W2,W19", "--w2-keys=7", "--quick", "--repetitions=1"});
  ASSERT_TRUE(options);
  EXPECT_EQ(options->parameters["w2-keys"], 7);
  EXPECT_EQ(options->parameters["w1-operations"], Parameters(true)["w1-operations"]);
  ASSERT_EQ(options->workloads.size(), 2U);
  EXPECT_STREQ(options->workloads[1]->id, "W18");
  EXPECT_TRUE(options->repetitions_given);
}

TEST_F(OptionsTest, RefusesWhatItCannotRun) {
  EXPECT_FALSE(parse({"--only", "W99"}));
  EXPECT_FALSE(parse({"--w2-keys", "0"}));
  EXPECT_FALSE(parse({"--w2-key", "1"}));
  EXPECT_FALSE(parse({"--repetitions", "0"}));
  EXPECT_FALSE(parse({"--soak", "0"}));
  EXPECT_FALSE(parse({"--servers", "none"}));
  EXPECT_FALSE(parse({"stray"}));
  EXPECT_FALSE(parse({"--rows", "permits,permit"}));
  EXPECT_TRUE(parse({"--rows", "permits,lock"}));
  EXPECT_FALSE(parse({"--release", directory_.path()})) << "it has no lock-load";
  EXPECT_FALSE(parse({"--etcd", directory_.path() + "/missing"}));
  EXPECT_TRUE(parse({"--etcd", directory_.path() + "/missing", "--servers", "conclave"}));
}

TEST(Tables, EachFloorAndParameterBelongsToAWorkload) {
  std::set<std::string> ids{"W19"};
  for (const Workload& workload : all_workloads()) {
    ids.insert(workload.id);
    EXPECT_NE(Parameters().text(workload.parameters), "") << workload.id;
  }
  for (const Floor& floor : all_floors()) {
    const std::string row = floor.row;
    EXPECT_TRUE(ids.contains(row.substr(0, row.find('/')))) << row;
  }
}

}  // namespace
}  // namespace conclave::bench
