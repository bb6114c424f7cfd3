// A job that many machines start at once, in real processes.

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/etcd_cluster.h"
#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;

constexpr int kMachines = 5;

class OnceTest : public CommandTest {
 protected:
  // The same line in the crontab of a machine. Each run of `script` leaves a line in the file
  // `name`.
  Process& ask(const std::string& name, const std::string& script, const Words& flags = {}) {
    Words words{"once", name, "--every", "1h", "--label", "job"};
    words.insert(words.end(), flags.begin(), flags.end());
    words.insert(words.end(), {"--", "sh", "-c", "echo x >> " + file(name) + "; " + script});
    return conclave(std::move(words));
  }
  std::vector<Process*> ask_on_all(const std::string& name, const std::string& script,
                                   const Words& flags = {}) {
    std::vector<Process*> machines;
    for (int i = 0; i < kMachines; ++i) machines.push_back(&ask(name, script, flags));
    return machines;
  }
  // `store`: flags that name it, if it is not the suite's own.
  void expect_success(const std::vector<Process*>& machines, const Words& store = {}) {
    for (Process* machine : machines) {
      ASSERT_TRUE(wait_until([&] { return machine->poll().has_value(); }, 100s))
          << machine->output() << "still waits\n"
          << show({"once", "--list"}, store) << show({"get", "--prefix", "+once/"}, store)
          << show({"endpoint", "status"}, store);
      EXPECT_EQ(status_of(*machine), 0) << machine->output();
      EXPECT_EQ(machine->output(), "") << "cron would send a mail";
    }
  }
  std::ptrdiff_t runs(const std::string& name) const {
    return std::ranges::count(contents(name), '\n');
  }
  std::string show(Words words, const Words& store) {
    words.insert(words.end(), store.begin(), store.end());
    return run(std::move(words)).output;
  }
  std::string history() { return run({"once", "--list", name_}).output; }
};

TEST_F(OnceTest, WhoWaitsThroughAnOutageRepeatsARunThatDiedInIt) {
  Process& first = ask(name_, "sleep 1000", {"--ttl", "5"});
  ASSERT_TRUE(wait_until([&] { return runs(name_) == 1; })) << first.output();
  server_->pause();
  Process& second =
      ask(name_, "true", {"--ttl", "5", "--command-timeout", "1s", "--attempts", "2"});
  EXPECT_TRUE(says(second, "the cluster is unreachable")) << second.output();
  first.kill(SIGKILL);
  server_->kill(SIGCONT);
  EXPECT_EQ(status_of(second), 0) << second.output();
  EXPECT_EQ(runs(name_), 2) << history();
}

TEST_F(OnceTest, OneOfFiveMachinesRunsTheJob) {
  EXPECT_EQ(history(), name_ + " has not run yet\n");
  expect_success(ask_on_all(name_, "sleep 0.2"));
  EXPECT_EQ(runs(name_), 1);
  // The next ones find it done.
  expect_success(ask_on_all(name_, "true", {"--standby"}));
  EXPECT_EQ(runs(name_), 1);
  EXPECT_THAT(history(), HasSubstr("succeeded"));
}

TEST_F(OnceTest, AStandbyTakesOverFromAKilledRunner) {
  const std::string script = "[ $CONCLAVE_ATTEMPT = 2 ] || exec sleep 1000";
  Process& runner = ask(name_, script, {"--ttl", "5"});
  ASSERT_TRUE(wait_until([&] { return runs(name_) == 1; })) << runner.output();
  const std::vector<Process*> others = ask_on_all(name_, script, {"--standby"});
  ASSERT_TRUE(wait_until([&] {
    const std::string queue = run({"lock", "--list", "+once/" + name_ + "/lock"}).output;
    return queue.find(std::to_string(kMachines) + " waiting") != std::string::npos;
  }));
  runner.kill(SIGKILL);
  expect_success(others);
  EXPECT_EQ(runs(name_), 2);
  EXPECT_THAT(history(), HasSubstr("succeeded"));
  EXPECT_THAT(history(), HasSubstr("died"));
}

TEST_F(OnceTest, AStartRightAfterAKillDoesNotTakeTheRunForAlive) {
  const auto kill_a_run = [&](const std::string& name, const std::string& ttl) {
    Process& runner = ask(name, "exec sleep 1000", {"--ttl", ttl});
    ASSERT_TRUE(wait_until([&] { return runs(name) == 1; })) << runner.output();
    runner.kill(SIGKILL);
  };
  kill_a_run("hurried", "600");
  Process& hurried = ask("hurried", "true", {"--timeout", "0"});
  kill_a_run("retried", "5");
  Process& retried = ask("retried", "true", {"--attempts", "2"});
  kill_a_run("plain", "5");
  EXPECT_EQ(status_of(ask("plain", "true")), 1);
  EXPECT_EQ(status_of(retried), 0) << retried.output();
  EXPECT_EQ(runs("retried"), 2);
  EXPECT_EQ(status_of(hurried), 120) << hurried.output();
}

TEST_F(OnceTest, AStartBesideALiveRunDoesNotWaitForItsEnd) {
  Process& runner = ask(name_, "exec sleep 1000", {"--ttl", "1h"});
  ASSERT_TRUE(wait_until([&] { return runs(name_) == 1; })) << runner.output();
  expect_success({&ask(name_, "true"), &ask(name_, "true", {"--standby", "--timeout", "3s"})});
  EXPECT_EQ(runs(name_), 1);
}

TEST_F(OnceTest, TheExitStatusIsRecordedAndAFailedRunRepeated) {
  EXPECT_EQ(status_of(ask(name_, "exit 7")), 7);
  EXPECT_THAT(history(), HasSubstr("failed (7)"));
  EXPECT_THAT(run({"once", "--list", name_, "-w", "json"}).output,
              HasSubstr("\"state\":\"failed\",\"status\":7,"));
  Process& later = ask(name_, "true");
  EXPECT_EQ(status_of(later), 1) << "nobody has asked for a repetition, and the work is not done";
  EXPECT_THAT(later.output(), HasSubstr("add --attempts 2"));
  EXPECT_EQ(status_of(ask(name_, "kill -TERM $$", {"--attempts", "2"})), 128 + SIGTERM);
  EXPECT_THAT(history(), HasSubstr("failed (143)"));
  EXPECT_EQ(status_of(ask(name_, "[ $CONCLAVE_ATTEMPT = 3 ]", {"--standby"})), 0);
  EXPECT_EQ(status_of(ask(name_, "exit 7")), 0) << "it was done";
  EXPECT_EQ(runs(name_), 3);
}

TEST_F(OnceTest, AnotherCommandUnderTheSameNameFails) {
  const auto dump = [&](const Words& arguments) {
    Words words{"once", name_, "--every", "1h", "--quiet", "--", "true"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    return run(std::move(words));
  };
  EXPECT_EQ(dump({"sesame", "orders"}).status, 0);
  EXPECT_EQ(dump({"sesame", "orders"}).status, 0);
  EXPECT_EQ(dump({"sesame orders"}).status, 1);
  const Ended other = dump({"sesame", "users"});
  EXPECT_EQ(other.status, 1);
  EXPECT_THAT(other.output, HasSubstr("give each job its own name"));
  EXPECT_THAT(run({"get", "--prefix", "+once/"}).output, ::testing::Not(HasSubstr("sesame")));
}

TEST_F(OnceTest, WhatCannotBeMeantIsRefusedAndNamed) {
  const auto refused = [&](Words words) {
    words.insert(words.begin(), "once");
    const Ended ended = run(std::move(words));
    EXPECT_EQ(ended.status, 123) << ended.output;
    return ended.output;
  };
  EXPECT_THAT(refused({"--every", "1h"}), HasSubstr("NAME"));
  EXPECT_THAT(refused({name_, "--", "true"}), HasSubstr("--every"));
  EXPECT_THAT(refused({name_, "--every", "1h"}), HasSubstr("COMMAND"));
  EXPECT_THAT(refused({name_, "--every", "0", "--", "true"}), HasSubstr("every"));
  EXPECT_THAT(refused({"a\nb", "--every", "1h", "--", "true"}), HasSubstr("name"));
  EXPECT_THAT(refused({name_, "--every", "1h", "--attempts", "0", "--", "true"}),
              HasSubstr("attempts"));
  EXPECT_EQ(history(), name_ + " has not run yet\n");
}

// A new Raft leader of etcd gives every lease its whole TTL again.
TEST_F(OnceTest, AChangeOfTheStoresLeaderIsNoSignOfLifeOfAKilledRun) {
  test::EtcdCluster store(test::server_binary(), 3);
  const Words urls = store.endpoints();
  const Words all{"--endpoints", urls[0] + "," + urls[1] + "," + urls[2]};
  ASSERT_TRUE(wait_until([&] { return run({"endpoint", "health", all[0], all[1]}).status == 0; }));
  Process& runner = ask(name_, "exec sleep 1000", {all[0], all[1], "--ttl", "10"});
  ASSERT_TRUE(wait_until([&] { return runs(name_) == 1; })) << runner.output();
  runner.kill(SIGKILL);
  Process& next = ask(name_, "true", all);
  ASSERT_TRUE(wait_until([&] { return show({"lease", "list"}, all).contains("found 2 leases"); }));
  const std::string members = show({"member", "list"}, all);
  for (const std::size_t line : {std::size_t{0}, members.find('\n') + 1}) {
    show({"move-leader", members.substr(line, members.find(',', line) - line)}, all);
  }
  EXPECT_EQ(status_of(next), 1) << next.output();
}

// Each member of the store is killed in turn, so its leader changes at least once.
TEST_F(OnceTest, AChangeOfTheStoresLeaderCostsAndRepeatsNoRun) {
  test::EtcdCluster store(test::server_binary(), 3);
  const Words urls = store.endpoints();
  const Words endpoints{"--endpoints", urls[0] + "," + urls[1] + "," + urls[2]};
  const Words flags{endpoints[0], endpoints[1], "--ttl", "60", "--quiet"};
  const auto works = [&] { return run({"endpoint", "health", flags[0], flags[1]}).status == 0; };
  ASSERT_TRUE(wait_until(works)) << store.log(0);
  Words standby = flags;
  standby.emplace_back("--standby");
  const std::vector<Process*> during_all =
      ask_on_all("long", "until [ -e " + file("end") + " ]; do sleep 0.1; done", standby);
  ASSERT_TRUE(wait_until([&] { return runs("long") == 1; }));
  for (std::size_t member = 0; member < store.size(); ++member) {
    const std::string name = "job" + std::to_string(member);
    store.kill(member);
    expect_success(ask_on_all(name, "true", flags), endpoints);
    EXPECT_EQ(runs(name), 1);
    store.start(member);
    ASSERT_TRUE(wait_until(works)) << store.log(member);
  }
  std::ofstream(file("end")) << "now";
  expect_success(during_all, endpoints);
  EXPECT_EQ(runs("long"), 1);
}

}  // namespace
}  // namespace conclave
