#include "conclave/runner/permit/state_directory.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/permit/pinned_run.h"

#include "tests/support/fresh_directory.h"

namespace conclave::runner {
namespace {

class StateDirectoryTest : public testing::Test {
 protected:
  StateDirectory open(const std::string& name = "pins") const {
    return StateDirectory::open(directory_.path() + "/" + name).value();
  }
  PinnedRun run_of(const std::string& token, const std::string& endpoints) const {
    return {.name = "up/1",
            .holder = {.key = "+sem/up%2f1/h/a/web+1",
                       .id = "web",
                       .pin = {.machine = state_.machine_id(), .token = token}},
            .limit = "total=1\n",
            .result = RunResult{.failure = "two\nlines", .frees = false},
            .endpoints = endpoints};
  }

  test::FreshDirectory directory_;
  StateDirectory state_ = open();
};

TEST_F(StateDirectoryTest, ARunIsFoundByAnEndpointOrByItsToken) {
  const PinnedRun run = run_of("../t", "a:1,b:1");
  ASSERT_TRUE(run.files(state_).save(run.encode()));
  StateDirectory again = open();
  EXPECT_EQ(run_of("", "b:1,c:1").find_on(again).value().value().encode(), run.encode());
  EXPECT_TRUE(run_of("../t", "moved:1").find_on(state_).value());
  EXPECT_FALSE(run_of("other", "a:11").find_on(state_).value()) << "it is of another cluster";
  ASSERT_TRUE(run.files(state_).remove());
  EXPECT_FALSE(run.find_on(state_).value());
}

TEST_F(StateDirectoryTest, AnotherDirectoryIsAnotherMachine) {
  EXPECT_EQ(open().machine_id(), state_.machine_id());
  EXPECT_NE(open("other").machine_id(), state_.machine_id());
}

TEST_F(StateDirectoryTest, OneAtATimeUsesAPermit) {
  StateDirectory other = open();
  ASSERT_TRUE(state_.try_lock("t").value());
  EXPECT_FALSE(other.try_lock("t").value());
  EXPECT_TRUE(state_.try_lock("u").value());
  EXPECT_TRUE(other.try_lock("t").value());
}

TEST_F(StateDirectoryTest, ACheckpointLivesAsLongAsItsRun) {
  const PinnedRun run = run_of("t", "a:1");
  const std::filesystem::path path = run.files(state_).checkpoint_path();
  ASSERT_TRUE(run.files(state_).save(run.encode()));
  EXPECT_EQ(read_checkpoint_file(path).value(), std::nullopt);
  const std::string bytes("a\0\r\n", 4);
  ASSERT_TRUE(write_checkpoint_file(path, bytes));
  EXPECT_EQ(read_checkpoint_file(path).value(), bytes);
  ASSERT_TRUE(run.files(state_).remove());
  EXPECT_EQ(read_checkpoint_file(path).error().code, Errc::not_held);
  EXPECT_EQ(write_checkpoint_file(path, "late").error().code, Errc::not_held);
}

TEST_F(StateDirectoryTest, ADamagedRunIsNamed) {
  const PinnedRun run = run_of("t", "a:1");
  const std::string text = run.encode();
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_FALSE(PinnedRun::decode(text.substr(0, size))) << size;
  }
  const std::filesystem::path file = run.files(state_).checkpoint_path().replace_extension(".run");
  std::ofstream(file) << text.substr(0, text.size() / 2);
  EXPECT_TRUE(run.find_on(state_).error().message.starts_with(file.string() + " is damaged"));
}

}  // namespace
}  // namespace conclave::runner
