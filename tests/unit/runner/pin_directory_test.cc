#include "conclave/runner/pin_directory.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/fresh_directory.h"

namespace conclave::runner {
namespace {

class PinDirectoryTest : public testing::Test {
 protected:
  PinDirectory open(const std::string& name = "pins") const {
    return PinDirectory::open(directory_.path() + "/" + name).value();
  }
  PinnedRun run_of(const std::string& token, const std::string& endpoints) const {
    return {.name = "up/1",
            .holder = {.key = "+sem/up%2f1/h/a/web+1",
                       .id = "web",
                       .pin = {.machine = pins_.machine(), .token = token}},
            .limit = "total=1\n",
            .result = RunResult{.failure = "two\nlines", .frees = false},
            .endpoints = endpoints};
  }

  test::FreshDirectory directory_;
  PinDirectory pins_ = open();
};

TEST_F(PinDirectoryTest, ARunIsFoundByAnEndpointOrByItsToken) {
  const PinnedRun run = run_of("../t", "a:1,b:1");
  ASSERT_TRUE(pins_.save(run));
  EXPECT_EQ(open().find(run_of("", "b:1,c:1")).value().value().encode(), run.encode());
  EXPECT_TRUE(pins_.find(run_of("../t", "moved:1")).value());
  EXPECT_FALSE(pins_.find(run_of("other", "a:11")).value()) << "it is of another cluster";
  ASSERT_TRUE(pins_.remove(run));
  EXPECT_FALSE(pins_.find(run).value());
}

TEST_F(PinDirectoryTest, AnotherDirectoryIsAnotherMachine) {
  EXPECT_EQ(open().machine(), pins_.machine());
  EXPECT_NE(open("other").machine(), pins_.machine());
}

TEST_F(PinDirectoryTest, OneAtATimeUsesAPermit) {
  PinDirectory other = open();
  ASSERT_TRUE(pins_.try_lock("t").value());
  EXPECT_FALSE(other.try_lock("t").value());
  EXPECT_TRUE(pins_.try_lock("u").value());
  EXPECT_TRUE(other.try_lock("t").value());
}

TEST_F(PinDirectoryTest, ACheckpointLivesAsLongAsItsRun) {
  const PinnedRun run = run_of("t", "a:1");
  const std::filesystem::path path = pins_.checkpoint_path(run);
  ASSERT_TRUE(pins_.save(run));
  EXPECT_EQ(read_pinned_checkpoint(path).value(), std::nullopt);
  const std::string bytes("a\0\r\n", 4);
  ASSERT_TRUE(write_pinned_checkpoint(path, bytes));
  EXPECT_EQ(read_pinned_checkpoint(path).value(), bytes);
  ASSERT_TRUE(pins_.remove(run));
  EXPECT_EQ(read_pinned_checkpoint(path).error().code, Errc::not_held);
  EXPECT_EQ(write_pinned_checkpoint(path, "late").error().code, Errc::not_held);
}

TEST_F(PinDirectoryTest, ADamagedRunIsNamed) {
  const PinnedRun run = run_of("t", "a:1");
  const std::string text = run.encode();
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_FALSE(PinnedRun::decode(text.substr(0, size))) << size;
  }
  const std::filesystem::path file = pins_.checkpoint_path(run).replace_extension(".run");
  std::ofstream(file) << text.substr(0, text.size() / 2);
  EXPECT_TRUE(pins_.find(run).error().message.starts_with(file.string() + " is damaged"));
}

}  // namespace
}  // namespace conclave::runner
