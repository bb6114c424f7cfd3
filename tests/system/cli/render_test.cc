// What `conclave render` does to files, in real processes.

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/xattr.h>

#include "conclave/base/bytes.h"

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;

class RenderCommandTest : public test::CommandTest {
 protected:
  void put(const std::string& value) { EXPECT_EQ(run({"put", name_ + "/a", value}).status, 0); }
  Words words(const Words& more) const {
    Words all{"render", file("template"), file("out"), "--prefix", name_ + "/"};
    if (std::ranges::count(more, "--once") == 0) all.emplace_back("--wait=10ms");
    all.insert(all.end(), more.begin(), more.end());
    return all;
  }
  void SetUp() override {
    CommandTest::SetUp();
    if (IsSkipped()) return;
    std::ofstream(file("template")) << "a={{value.a}}";
    put("1");
  }
};

TEST_F(RenderCommandTest, WhatOthersWroteIsSavedOnce) {
  std::ofstream(file("out")) << "by hand";
  EXPECT_THAT(run(words({"--once", "-q"})).output, HasSubstr(file(".out.saved-1")));
  put("2");
  EXPECT_EQ(run(words({"--once"})).output, "");
  std::ofstream(file("out")) << "again";
  EXPECT_EQ(run(words({"--once"})).status, 0);
  EXPECT_EQ(contents(".out.saved-1") + ", " + contents(".out.saved-2"), "by hand, again");
  EXPECT_EQ(contents("out"), "a=2");
}

TEST_F(RenderCommandTest, AValueThatIsGoneStaysAlsoAfterARestart) {
  Process& running = conclave(words({}));
  ASSERT_TRUE(says(running, "is new")) << running.output();
  EXPECT_EQ(run({"del", name_ + "/a"}).status, 0);
  EXPECT_TRUE(says(running, "value.a in line 1")) << running.output();
  EXPECT_EQ(run(words({"--once"})).status, 1);
  EXPECT_EQ(contents("out"), "a=1");
  EXPECT_EQ(run(words({"--once", "--allow-missing"})).status, 0);
  EXPECT_EQ(contents("out"), "a=");
}

TEST_F(RenderCommandTest, AnEmptyTemplateMakesAnEmptyFileButEmptiesNone) {
  std::ofstream(file("template")) << "";
  const auto first = run(words({"--once", "--exec", "echo reloaded"}));
  EXPECT_EQ(first.status, 0);
  EXPECT_THAT(first.output, HasSubstr("is empty"));
  EXPECT_THAT(first.output, HasSubstr("reloaded"));
  EXPECT_EQ(std::filesystem::file_size(file("out")), 0U);
  std::ofstream(file("template")) << "a={{value.a}}";
  EXPECT_EQ(run(words({"--once"})).status, 0);
  for (const char* damaged : {"", "\n", "a="}) {
    std::ofstream(file("template")) << damaged;
    EXPECT_EQ(run(words({"--once"})).status, 123);
    EXPECT_EQ(run(words({"--allow-missing"})).status, 123);
    EXPECT_EQ(contents("out"), "a=1");
  }
}

TEST_F(RenderCommandTest, AFileWithTheNameOfABuiltInTemplateNeedsItsPath) {
  const auto render = [&](const std::string& operands) {
    const std::string line = "cd " + file("") + " && " CONCLAVE_COMMAND " --endpoints " +
                             server_->endpoint() + " render " + operands;
    return status_of(processes_.emplace_back(Words{"/bin/sh", "-c", line}, file("said")));
  };
  std::ofstream(file("haproxy-backends")) << "mine";
  EXPECT_NE(render("haproxy-backends out --once"), 0);
  EXPECT_THAT(contents("said"), HasSubstr("write ./haproxy-backends for the file"));
  EXPECT_EQ(render("./haproxy-backends out --once"), 0) << contents("said");
  EXPECT_EQ(contents("out"), "mine");
  EXPECT_EQ(render("nginx-upstreams --show > nginx-upstreams"), 0) << contents("said");
  EXPECT_THAT(contents("nginx-upstreams"), HasSubstr("{{#services}}"));
  EXPECT_EQ(render("haproxy-backends haproxy-backends --once"), 0) << contents("said");
  EXPECT_EQ(contents(".haproxy-backends.saved-1"), "mine");
}

TEST_F(RenderCommandTest, SighupTakesNoEmptyTemplate) {
  Process& running = conclave(words({}));
  ASSERT_TRUE(says(running, "is new")) << running.output();
  std::ofstream(file("template")) << "";
  running.kill(SIGHUP);
  ASSERT_TRUE(says(running, "the template stays as it was")) << running.output();
  EXPECT_EQ(contents("out"), "a=1");
}

TEST_F(RenderCommandTest, SighupReadsTheTemplateUnlessItIsWrong) {
  Process& running = conclave(words({}));
  ASSERT_TRUE(says(running, "is new")) << running.output();
  std::ofstream(file("template")) << "b={{valeu.a}}";
  running.kill(SIGHUP);
  ASSERT_TRUE(says(running, "the template stays as it was")) << running.output();
  put("2");
  EXPECT_TRUE(wait_until([&] { return contents("out") == "a=2"; })) << running.output();
  std::ofstream(file("template")) << "b={{value.a}}";
  running.kill(SIGHUP);
  EXPECT_TRUE(wait_until([&] { return contents("out") == "b=2"; })) << running.output();
}

TEST_F(RenderCommandTest, AFileThatFailsInItsPlaceIsTakenBack) {
  const Words checked = words({"--once", "--check-installed", "grep -q 2 " + file("out")});
  EXPECT_EQ(run(checked).status, 1);
  EXPECT_FALSE(std::filesystem::exists(file("out")));
  put("2");
  EXPECT_EQ(run(checked).status, 0);
  put("3");
  EXPECT_EQ(run(checked).status, 1);
  EXPECT_EQ(contents("out"), "a=2");
}

TEST_F(RenderCommandTest, AFileWhoseCheckWasKilledIsTakenBackAtTheNextStart) {
  const Words checked = words({"--once", "--check-installed", "grep -q 1 " + file("out")});
  ASSERT_EQ(run(checked).status, 0);
  put("2");
  test::Process& killed =
      conclave(words({"--check-installed", "echo checking >&2; exec sleep 60"}));
  ASSERT_TRUE(says(killed, "checking"));
  killed.kill(SIGKILL);
  killed.wait();
  ASSERT_EQ(contents("out"), "a=2");
  EXPECT_EQ(run(checked).status, 1);
  EXPECT_EQ(contents("out"), "a=1");
  EXPECT_FALSE(std::filesystem::exists(file(".out.conclave-fallback")));
}

TEST_F(RenderCommandTest, TheSameUsersMayReadTheFile) {
  // The kernel's form of u::rw,u:33:r,g::-,m::r,o::-.
  std::string list;
  append_le<std::uint32_t>(list, 2);
  for (const std::uint32_t tag_and_rights : {0x60001, 0x40002, 0x4, 0x40010, 0x20}) {
    append_le(list, tag_and_rights);
    append_le<std::int32_t>(list, tag_and_rights == 0x40002 ? 33 : -1);
  }
  constexpr char kList[] = "system.posix_acl_access";
  const auto list_of = [&](const std::string& name) {
    std::string bytes(100, '\0');
    const ssize_t size = ::getxattr(file(name).c_str(), kList, bytes.data(), bytes.size());
    return bytes.substr(0, size < 0 ? 0 : size);
  };
  std::ofstream(file("out")) << "secret";
  if (::setxattr(file("out").c_str(), kList, list.data(), list.size(), 0) != 0) {
    GTEST_SKIP() << "this file system has no ACLs";
  }
  EXPECT_EQ(run(words({"--once"})).status, 0);
  EXPECT_EQ(list_of("out"), list);
  EXPECT_EQ(list_of(".out.saved-1"), list);
  ASSERT_EQ(::removexattr(file("out").c_str(), kList), 0);
  ASSERT_EQ(::setxattr(file("").c_str(), "system.posix_acl_default", list.data(), list.size(), 0),
            0);
  put("2");
  EXPECT_EQ(run(words({"--once"})).status, 0);
  EXPECT_EQ(list_of("out"), "") << "the directory's default gives nobody a new right";
}

TEST_F(RenderCommandTest, AMountPointIsOverwritten) {
  std::ofstream(file("outside")) << "a longer text";
  std::ofstream(file("out")) << "";
  const std::string mount = "mount --bind " + file("outside") + " " + file("out");
  const auto in_own_mounts = [&](const std::string& line) {
    return status_of(processes_.emplace_back(
        Words{"/usr/bin/env", "unshare", "-rm", "sh", "-c", line}, file("mounted")));
  };
  if (in_own_mounts(mount) != 0) GTEST_SKIP() << "no mount namespace can be made";
  std::string line = mount + " && " CONCLAVE_COMMAND " --endpoints " + server_->endpoint();
  for (const std::string& word : words({"--once"})) line += " " + word;
  EXPECT_EQ(in_own_mounts(line), 0) << contents("mounted");
  EXPECT_EQ(contents("outside"), "a=1");
}

}  // namespace
}  // namespace conclave
