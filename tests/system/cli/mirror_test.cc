// Copies of keys that are kept in step, by real processes.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;

class MirrorCommandTest : public CommandTest {
 protected:
  void put(const std::string& name, const std::string& value) {
    EXPECT_EQ(run({"put", name_ + "/" + name, value}).status, 0);
  }
  void del(const std::string& name) { EXPECT_EQ(run({"del", name_ + "/" + name}).status, 0); }
  // The cluster copies to itself, under another prefix.
  Words to_cluster() const {
    return {"mirror", name_ + "/", "--to", server_->endpoint(), "--dest-prefix", name_ + "-copy/"};
  }
  std::string copied() { return run({"get", name_ + "-copy/", "--prefix"}).output; }
  std::string with_prefix(const std::string& name) const { return name_ + "-copy/" + name + "\n"; }
};

TEST_F(MirrorCommandTest, ADirectoryFollowsAPrefix) {
  put("limit", "7");
  put("app/rate", "9");
  const Words words{"mirror", name_ + "/", "--to", file("copy/")};
  Process& first = conclave(words);
  ASSERT_TRUE(wait_until([&] { return contents("copy/app/rate") == "9"; })) << first.output();
  del("app/rate");
  put("limit", "8");
  ASSERT_TRUE(wait_until([&] { return contents("copy/limit") == "8"; })) << first.output();
  EXPECT_FALSE(std::filesystem::exists(file("copy/app")));
  first.kill(SIGTERM);
  EXPECT_EQ(status_of(first), 128 + SIGTERM);
  del("limit");
  put("new", "1");
  Process& second = conclave(words);
  ASSERT_TRUE(wait_until([&] { return contents("copy/new") == "1"; })) << second.output();
  EXPECT_FALSE(std::filesystem::exists(file("copy/limit")));
  EXPECT_TRUE(wait_until([&] {
    return second.output().find("goes on from revision") != std::string::npos;
  })) << second.output();
}

TEST_F(MirrorCommandTest, ASourceThatDoesNotAnswerIsReported) {
  put("limit", "7");
  Process& mirror =
      conclave({"mirror", name_ + "/", "--to", file("copy/"), "--command-timeout", "500ms"});
  ASSERT_TRUE(says(mirror, "has all")) << mirror.output();
  server_->pause();
  EXPECT_TRUE(says(mirror, "the source does not answer")) << mirror.output();
  server_->kill(SIGCONT);
  EXPECT_TRUE(says(mirror, "the source is back")) << mirror.output();
  put("limit", "8");
  EXPECT_TRUE(wait_until([&] { return contents("copy/limit") == "8"; })) << mirror.output();
}

TEST_F(MirrorCommandTest, AClusterFollowsAPrefix) {
  put("a", "1");
  EXPECT_EQ(run({"put", name_ + "-copy/strange", "x"}).status, 0);
  const Ended refused = run(to_cluster());
  EXPECT_EQ(refused.status, 1);
  EXPECT_THAT(refused.output, HasSubstr("has 1 key that no mirror has written"));
  EXPECT_EQ(copied(), with_prefix("strange") + "x\n");
  Words over_it = to_cluster();
  over_it.emplace_back("--replace");
  Process& first = conclave(over_it);
  ASSERT_TRUE(wait_until([&] { return copied() == with_prefix("a") + "1\n"; })) << first.output();
  Process& second = conclave(to_cluster());
  ASSERT_TRUE(wait_until([&] {
    return second.output().find("goes on from revision") != std::string::npos;
  })) << second.output();
  put("b", "2");
  del("a");
  ASSERT_TRUE(wait_until([&] { return copied() == with_prefix("b") + "2\n"; })) << copied();
  EXPECT_EQ(status_of(first), 1);
  EXPECT_THAT(first.output(), HasSubstr("another mirror writes to the same keys now"));
  second.kill(SIGKILL);
  status_of(second);
  put("c", "3");
  Words once = to_cluster();
  once.emplace_back("--once");
  EXPECT_EQ(run(once).status, 0);
  EXPECT_EQ(copied(), with_prefix("b") + "2\n" + with_prefix("c") + "3\n");
}

TEST_F(MirrorCommandTest, AMistakenSourceEmptiesNothing) {
  const auto once = [&](const std::string& from, const std::string& to) {
    return run({"mirror", from, "--to", server_->endpoint(), "--dest-prefix", to, "--once"});
  };
  put("a", "1");
  const std::string original = name_ + "/";
  const std::string copy = name_ + "-copy/";
  EXPECT_EQ(once(original, copy).status, 0);
  EXPECT_EQ(once(copy, original).status, 1) << "the wrong way round";
  const Ended other = once(name_ + "-new/", copy);
  EXPECT_EQ(other.status, 1);
  EXPECT_THAT(other.output, HasSubstr("a copy of " + original));
  EXPECT_EQ(copied(), with_prefix("a") + "1\n");
  del("a");
  EXPECT_EQ(once(original, copy).status, 0);
  EXPECT_EQ(copied(), "") << "the source may become empty";
}

TEST_F(MirrorCommandTest, LargeValuesComeInSeveralTransactions) {
  const std::string large(120'000, 'x');
  for (int i = 0; i < 14; ++i) put(std::to_string(i), large);
  Words once = to_cluster();
  once.emplace_back("--once");
  const Ended ended = run(once);
  EXPECT_EQ(ended.status, 0) << ended.output;
  EXPECT_THAT(run({"get", name_ + "-copy/", "--prefix", "--count-only", "-w", "json"}).output,
              HasSubstr("\"count\":14"));
}

TEST_F(MirrorCommandTest, WhatNoFileCanBeNamedGetsAnotherName) {
  const std::string name(300, 'x');
  put("a", "1");
  put(name, "2");
  put("z", "3");
  const Ended ended = run({"mirror", name_ + "/", "--to", file("copy/"), "--once"});
  EXPECT_EQ(ended.status, 0);
  const std::string place = "copy/%long/" + hex(digest_of(name));
  EXPECT_THAT(ended.output, HasSubstr(place));
  EXPECT_EQ(contents("copy/a") + contents(place) + contents("copy/z"), "123");
}

TEST_F(MirrorCommandTest, TheMirrorThatClosesACircleIsRefused) {
  const std::string original = name_ + "/";
  const std::string copy = name_ + "-copy/";
  const Words back{"mirror",        copy,     "--to",     server_->endpoint(),
                   "--dest-prefix", original, "--replace"};
  put("a", "1");
  Process& first = conclave(to_cluster());
  ASSERT_TRUE(says(first, "has all")) << first.output();
  const Ended refused = run(back);
  EXPECT_EQ(refused.status, 1);
  EXPECT_THAT(refused.output, HasSubstr("go round for ever"));
  put("a", "2");
  ASSERT_TRUE(wait_until([&] { return copied() == with_prefix("a") + "2\n"; })) << first.output();
  first.kill(SIGTERM);
  status_of(first);
  Process& second = conclave(back);
  EXPECT_TRUE(says(second, "has all")) << "the way back is free: " << second.output();
}

TEST_F(MirrorCommandTest, ACopiedLockExpires) {
  ASSERT_EQ(run({"lock", name_, "--detach", "--ttl", "1h"}).status, 0);
  Words once = to_cluster();
  once.emplace_back("--once");
  EXPECT_THAT(run(once).output, HasSubstr("keys with a lease"));
  EXPECT_THAT(run({"get", "--prefix", name_ + "-copy/", "-w", "json"}).output,
              HasSubstr("\"lease\":"));
}

TEST_F(MirrorCommandTest, AnEmptiedCopyIsMadeAgain) {
  put("a", "1");
  Process& mirror = conclave(to_cluster());
  ASSERT_TRUE(says(mirror, "has all")) << mirror.output();
  EXPECT_EQ(run({"del", name_ + "-copy/", "--prefix"}).status, 0);
  EXPECT_TRUE(wait_until([&] { return copied() == with_prefix("a") + "1\n"; })) << mirror.output();
}

TEST_F(MirrorCommandTest, WrongInputIsOneClearError) {
  const std::string nowhere = "127.0.0.1:" + std::to_string(test::free_port());
  const Ended dead = run({"mirror", "a", "--to", nowhere, "--once", "--command-timeout", "1s"});
  EXPECT_EQ(dead.status, 122);
  EXPECT_THAT(dead.output, HasSubstr("Error: --to does not answer"));
  EXPECT_THAT(run({"mirror", "a", "--to", "mirx"}).output, HasSubstr("Error: --to: mirx is no"));
  EXPECT_THAT(run({"mirror", "a"}).output, HasSubstr("Error: mirror needs --to"));
  EXPECT_THAT(run({"mirror", name_, "--to", server_->endpoint()}).output,
              HasSubstr("the copy would be copied again"));
  std::ofstream(file("mine")) << "x";
  EXPECT_THAT(run({"mirror", "a", "--to", directory_.path()}).output,
              HasSubstr("has files that no mirror has written"));
  EXPECT_THAT(run({"mirror", "a", "--to", "/proc/nowhere/"}).output, HasSubstr("cannot use /proc"));
}

}  // namespace
}  // namespace conclave
