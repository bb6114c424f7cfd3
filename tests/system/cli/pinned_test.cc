// Durable and pinned permits in real processes, while the store is away or wiped.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;

class PinnedTest : public test::CommandTest {
 protected:
  void TearDown() override {
    if (server_) server_->kill(SIGCONT);
  }

  // A directory stands for a machine; "": the permit is not pinned.
  Process& on(const std::string& machine, const std::string& script, const Words& flags = {}) {
    Words words{"semaphore", name_, "--limit", "1", "--id", "web", "--durable", "--ttl", "2"};
    if (!machine.empty()) words.insert(words.end(), {"--pinned", "--state-dir", file(machine)});
    words.insert(words.end(), flags.begin(), flags.end());
    const std::string start = "cd " + file("") +
                              "; checkpoint() { " CONCLAVE_COMMAND
                              " checkpoint \"$@\"; }; "
                              "after() { until [ -e $1 ]; do sleep 0.05; done; }; ";
    words.insert(words.end(), {"--", "sh", "-c", start + script});
    return conclave(std::move(words));
  }
  bool appears(const std::string& name) const {
    return wait_until([&] { return std::filesystem::exists(file(name)); });
  }
  void touch(const std::string& name) const { std::ofstream(file(name)).close(); }
  std::string status() { return run({"semaphore", name_, "--status"}).output; }
  std::string prefix() const { return "+sem/" + name_ + "/"; }
  void wipe() { ASSERT_EQ(run({"del", "--prefix", prefix()}).status, 0); }
  static void crash(Process& process) {
    process.kill(SIGKILL);
    process.wait();
  }
};

TEST_F(PinnedTest, CommandCheckpointAndCheckOutlastAnOutage) {
  Process& host = on("a", "touch began; after away; checkpoint put half && checkpoint get > got",
                     {"--until", "touch " + file("checked")});
  ASSERT_TRUE(appears("began")) << host.output();
  server_->pause();
  ASSERT_TRUE(says(host, "is pinned, and stays held")) << host.output();
  touch("away");
  ASSERT_TRUE(says(host, "waiting for the cluster, to record the result")) << host.output();
  EXPECT_EQ(contents("got"), "half");
  EXPECT_TRUE(appears("checked"));
  server_->kill(SIGCONT);
  EXPECT_EQ(status_of(host), 0) << host.output();
  EXPECT_THAT(status(), HasSubstr("0 of 1 held, 0 waiting\n"));
}

TEST_F(PinnedTest, TheNextStartRecordsAResultThatTheStoreHasMissed) {
  Process& host = on("a", "touch began; after away; exit 3");
  ASSERT_TRUE(appears("began")) << host.output();
  server_->pause();
  ASSERT_TRUE(says(host, "is pinned, and stays held")) << host.output();
  touch("away");
  ASSERT_TRUE(says(host, "to record the result")) << host.output();
  crash(host);
  server_->kill(SIGCONT);
  EXPECT_EQ(status_of(on("a", "exit 9", {"--resume"})), 120);
  EXPECT_THAT(status(), HasSubstr("0 of 1 held"));
  EXPECT_THAT(status(), HasSubstr("id web: exit status 3"));
}

TEST_F(PinnedTest, AWipedStoreGetsPermitAndCheckpointBack) {
  Process& host = on("a", "checkpoint put half; touch began; sleep 1000");
  ASSERT_TRUE(appears("began")) << host.output();
  wipe();
  ASSERT_TRUE(says(host, "has it again")) << host.output();
  EXPECT_THAT(status(), HasSubstr("durable, pinned"));
  crash(host);
  wipe();
  EXPECT_EQ(status_of(on("a", "checkpoint get > got", {"--resume"})), 0);
  EXPECT_EQ(contents("got"), "half");
  EXPECT_EQ(status_of(on("a", "checkpoint get > got")), 0);
  EXPECT_EQ(contents("got"), "") << "the next run begins anew";
}

TEST_F(PinnedTest, AStateDirectoryThatWasRolledBackBringsNoPermitBack) {
  ASSERT_EQ(status_of(on("a", "cp -r a snapshot")), 0);
  std::filesystem::remove_all(file("a"));
  std::filesystem::rename(file("snapshot"), file("a"));
  EXPECT_EQ(status_of(on("a", "exit 9", {"--resume"})), 120);
  EXPECT_THAT(status(), HasSubstr("0 of 1 held"));
}

TEST_F(PinnedTest, AWatchOfTheStatusWaitsForWhatAWipedStoreHasLost) {
  const auto start_version = [&](const std::string& version) {
    ASSERT_EQ(run({"semaphore", name_, "--set-limit", version}).status, 0);
    ASSERT_EQ(run({"rollout", "start", name_, "--version", "v" + version}).status, 0);
  };
  start_version("1");
  Process& semaphore = conclave({"semaphore", name_, "--status", "--watch"});
  Process& rollout = conclave({"rollout", "status", name_, "--watch"});
  ASSERT_TRUE(says(semaphore, "0 of 1 held") && says(rollout, " v1: ")) << rollout.output();
  wipe();
  ASSERT_EQ(run({"del", "--prefix", "+rollout/" + name_ + "/"}).status, 0);
  ASSERT_TRUE(says(semaphore, "waiting for the semaphore")) << semaphore.output();
  ASSERT_TRUE(says(rollout, "waiting for the rollout")) << rollout.output();
  EXPECT_EQ(run({"rollout", "status", name_, "--watch"}).status, 1) << "it has never seen one";
  start_version("2");
  EXPECT_TRUE(says(semaphore, "0 of 2 held")) << semaphore.output();
  EXPECT_TRUE(says(rollout, " v2: ")) << rollout.output();
}

TEST_F(PinnedTest, AnotherMachineGetsItOnlyByTakingItOver) {
  Process& host = on("a", "checkpoint put half; touch began; sleep 1000");
  ASSERT_TRUE(appears("began")) << host.output();
  ASSERT_TRUE(wait_until([&] { return !run({"get", prefix() + "c/web"}).output.empty(); }));
  crash(host);
  for (const char* machine : {"b", ""}) {
    Process& other = on(machine, "exit 9");
    EXPECT_EQ(status_of(other), 1);
    EXPECT_THAT(other.output(), HasSubstr("--take-over"));
  }
  Process& other = on("b", "checkpoint get > got", {"--take-over"});
  EXPECT_EQ(status_of(other), 0) << other.output();
  EXPECT_THAT(other.output(), HasSubstr("taking over the permit of web"));
  EXPECT_EQ(contents("got"), "half");
  EXPECT_EQ(status_of(on("a", "exit 9", {"--resume"})), 120) << "it must not come back";
  EXPECT_EQ(run({"get", "--prefix", prefix() + "e/web+"}).output, "");
}

TEST_F(PinnedTest, ASecondProcessOfTheMachineWaitsAlthoughTheFirstHasNoSession) {
  Process& host = on("a", "touch began; after go; touch ended");
  ASSERT_TRUE(appears("began")) << host.output();
  host.pause();
  Process& second = on("a", "test -e ended");
  EXPECT_TRUE(says(second, "in use by another process of this machine")) << second.output();
  host.kill(SIGCONT);
  touch("go");
  EXPECT_EQ(status_of(host), 0) << host.output();
  EXPECT_EQ(status_of(second), 0) << second.output();
}

TEST_F(PinnedTest, AnOperatorTakesItForGood) {
  Process& host = on("a", "touch began; sleep 1000");
  ASSERT_TRUE(appears("began")) << host.output();
  ASSERT_EQ(run({"semaphore", name_, "--release", "web"}).status, 0);
  EXPECT_EQ(status_of(host), 121) << host.output();
  EXPECT_EQ(status_of(on("a", "exit 9", {"--resume"})), 120);
}

// A read of a FIFO blocks until its writer has ended.
TEST_F(PinnedTest, ARevocationKillsTheCommandWhileTheDiskHangs) {
  Process& host = on("a",
                     "f=$CONCLAVE_CHECKPOINT_FILE; mkfifo $f; exec 3>$f; rm $f; touch began; "
                     "exec sleep 1000");
  ASSERT_TRUE(appears("began")) << host.output();
  ASSERT_EQ(run({"semaphore", name_, "--release", "web"}).status, 0);
  EXPECT_EQ(status_of(host), 121) << host.output();
}

TEST_F(PinnedTest, OnlyTheCommandsOwnEndFreesADurablePermit) {
  Process& host = on("", "trap 'touch told; exit 1' TERM; touch began; sleep 1000 & wait");
  ASSERT_TRUE(appears("began")) << host.output();
  server_->pause();
  EXPECT_EQ(status_of(host), 121) << host.output();
  server_->kill(SIGCONT);
  EXPECT_THAT(status(), HasSubstr("1 of 1 held"));
  for (const char* machine : {"", "a"}) {
    EXPECT_EQ(status_of(on(machine, "kill -9 $$")), 128 + SIGKILL);
    EXPECT_THAT(status(), HasSubstr("1 of 1 held"));
    EXPECT_EQ(status_of(on(machine, "sleep 1000", {"--max-runtime", "100ms"})), 124);
    EXPECT_THAT(status(), HasSubstr("1 of 1 held"));
  }
  EXPECT_EQ(status_of(on("a", "exit 3")), 3);
  EXPECT_THAT(status(), HasSubstr("0 of 1 held"));
}

TEST_F(PinnedTest, ARunThatHangsIsEndedUnderEachVerb) {
  for (Words words : {Words{"lock", name_}, Words{"once", name_, "--every", "1h"},
                      Words{"semaphore", name_, "--limit", "1"}}) {
    words.insert(words.end(), {"--max-runtime", "100ms", "--", "sleep", "1000"});
    const Ended ended = run(words);
    EXPECT_EQ(ended.status, 124);
    EXPECT_EQ(ended.output, "conclave: --max-runtime has passed; sleep was terminated\n");
  }
  EXPECT_THAT(run({"once", "--list", name_}).output, HasSubstr("failed (124)"));
  EXPECT_EQ(run({"lock", name_, "--max-runtime", "0", "--", "true"}).status, 123);
  EXPECT_EQ(run({"semaphore", name_, "--id", "web", "--pinned", "--", "true"}).status, 123);
}

}  // namespace
}  // namespace conclave
