// `conclave semaphore` and `conclave checkpoint` in real processes.

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using nlohmann::json;
using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;

class SemaphoreTest : public CommandTest {
 protected:
  static Words words(const std::string& name, const Words& flags, const Words& command) {
    Words all{"semaphore", name};
    all.insert(all.end(), flags.begin(), flags.end());
    if (!command.empty()) all.push_back("--");
    all.insert(all.end(), command.begin(), command.end());
    return all;
  }
  Process& semaphore(const Words& flags, const Words& command) {
    return conclave(words(name_, flags, command));
  }
  Ended run_semaphore(const Words& flags, const Words& command = {}) {
    return run(words(name_, flags, command));
  }
  json state() {
    const std::string text = run_semaphore({"--status", "-w", "json"}).output;
    json out = json::parse(text, nullptr, /*allow_exceptions=*/false);
    return out.is_discarded() ? json{{"holders", {}}, {"queue", {}}, {"text", text}} : out;
  }
  bool come_to(std::size_t holders, std::size_t waiters) {
    return wait_until([&] {
      const json now = state();
      return now["holders"].size() == holders && now["queue"].size() == waiters;
    });
  }
};

TEST_F(SemaphoreTest, AWaitForTheStoreNamesAnIgnoredVariable) {
  Process& waiter = processes_.emplace_back(
      Words{"/usr/bin/env", "ETCDCTL_ENDPOINTS=elsewhere:1", CONCLAVE_COMMAND, "semaphore", "s",
            "--endpoints=127.0.0.1:" + std::to_string(test::free_port()), "--command-timeout=100ms",
            "--", "true"},
      file("waiter"));
  EXPECT_TRUE(says(waiter, "ETCDCTL_ENDPOINTS is set but ignored"));
}

// The directory gives up before its request does.
TEST_F(SemaphoreTest, AnIgnoredVariableIsAlsoNamedIfTheRequestFailsAfterTheLine) {
  Process& waiter = processes_.emplace_back(
      Words{"/usr/bin/env", "ETCDCTL_ENDPOINTS=elsewhere:1", CONCLAVE_COMMAND, "services",
            "--watch", "--endpoints=127.0.0.1:" + std::to_string(test::free_port()),
            "--command-timeout=100ms"},
      file("waiter"));
  EXPECT_TRUE(says(waiter, "ETCDCTL_ENDPOINTS is set but ignored"));
}

TEST_F(SemaphoreTest, AWaitThatAFullStoreOutlastsSaysSoIfTheLastRequestGetsNoAnswer) {
  test::StoreServer full("1");
  const std::string there = "--endpoints=" + full.endpoint();
  ASSERT_TRUE(wait_until([&] {
    return run({there, "put", "junk", ""}).output.find("space exceeded") != std::string::npos;
  })) << full.log();
  // On a loaded machine a waiter's time may be over before it has any answer.
  Process* waiter = nullptr;
  const auto was_refused = [&] {
    return waiter->output().find("the store is full") != std::string::npos;
  };
  ASSERT_TRUE(wait_until([&] {
    waiter = &semaphore({there, "--timeout", "1.9s"}, {"true"});
    return wait_until([&] { return was_refused() || waiter->poll(); }) && was_refused();
  }));
  // It asks again a second later.
  full.pause();
  EXPECT_EQ(status_of(*waiter), 1) << waiter->output();
  EXPECT_THAT(waiter->output(), HasSubstr("no permit of " + name_ + ": etcdserver: mvcc: "));
  full.kill(SIGCONT);
}

TEST_F(SemaphoreTest, AFailureIsRecordedOnceAFullStoreHasRoom) {
  const test::StoreServer small("3000000");
  const auto there = [&](Words all) {
    all.insert(all.begin(), {"--endpoints", small.endpoint()});
    return all;
  };
  ASSERT_TRUE(wait_until([&] { return run(there({"put", "junk", ""})).status == 0; }));
  const std::string script =
      "echo begun; until [ -e " + file("go") + " ]; do sleep 0.1; done; exit 3";
  Process& holder =
      conclave(there(words(name_, {"--limit", "1", "--id", "web"}, {"sh", "-c", script})));
  ASSERT_TRUE(says(holder, "begun"));
  ASSERT_TRUE(wait_until(
      [&] {
        const Ended put =
            run(there({"put", "junk" + std::to_string(started_), std::string(120'000, 'x')}));
        return put.output.find("space exceeded") != std::string::npos;
      },
      std::chrono::seconds(90)));
  // The time of one of these ends just as it asks again. A loaded machine may get no answer at all.
  std::vector<Process*> late;
  for (const char* time : {"1s", "1.1s", "1.2s", "1.3s", "1.4s", "1.5s"}) {
    late.push_back(&conclave(there(words(name_, {"--timeout", time}, {"true"}))));
  }
  for (Process* waiter : late) {
    const int status = status_of(*waiter);
    if (waiter->output().find("the store is full") == std::string::npos) continue;
    EXPECT_EQ(status, 1) << waiter->output();
  }
  std::ofstream(file("go")) << "";
  // etcd 3.4 takes the record although it is full.
  ASSERT_TRUE(wait_until([&] {
    return holder.poll() || holder.output().find("the store is full") != std::string::npos;
  })) << holder.output();
  const json deleted = json::parse(run(there({"del", "junk", "--prefix", "-w", "json"})).output);
  run(there({"compaction", "--physical", deleted["header"]["revision"].dump()}));
  run(there({"defrag", "--command-timeout", "30s"}));
  run(there({"alarm", "disarm"}));
  EXPECT_EQ(status_of(holder), 3);
  EXPECT_THAT(run(there(words(name_, {"--status"}, {}))).output, HasSubstr("web: exit status 3"));
}

TEST_F(SemaphoreTest, ACommandRunsUnderAPermit) {
  const Ended ended = run_semaphore(
      {"--limit", "2"}, {"sh", "-c", "echo $CONCLAVE_SEMAPHORE_NAME $CONCLAVE_SLOT; exit 7"});
  EXPECT_EQ(ended.status, 7);
  EXPECT_EQ(ended.output, name_ + " 0\n");
  // The limit is stored, so later ones need not name it.
  Process& first = semaphore({"--ttl", "2"}, {"sleep", "1000"});
  Process& second = semaphore({}, {"sleep", "1000"});
  ASSERT_TRUE(come_to(2, 0)) << state();
  const Ended refused = run_semaphore({"--timeout", "0"}, {"true"});
  EXPECT_EQ(refused.status, 120);
  EXPECT_THAT(refused.output, HasSubstr(name_ + ": 2 of 2 held, the oldest by "));
  Process& third = semaphore({"--label", "the third"}, {"sh", "-c", "exit 3"});
  ASSERT_TRUE(come_to(2, 1)) << state();
  const json now = state();
  EXPECT_EQ(now["limit"]["total_weight"], 2);
  EXPECT_EQ(now["holders"][0]["slot"], 0);
  EXPECT_EQ(now["holders"][1]["slot"], 1);
  EXPECT_EQ(now["queue"][0]["label"], "the third");
  second.kill(SIGTERM);
  EXPECT_EQ(status_of(second), 128 + SIGTERM);
  EXPECT_EQ(status_of(third), 3);
  EXPECT_THAT(third.output(), HasSubstr("waiting for " + name_ + ": 2 of 2 held"));
  first.kill(SIGKILL);  // the guardian ends the command, the lease the permit
  EXPECT_TRUE(come_to(0, 0)) << state();
}

TEST_F(SemaphoreTest, ThereAreNeverMoreThanTheLimitWhoeverDies) {
  // Each command counts, when it begins, how many are alive.
  const Words command{"sh", "-c",
                      "cd " + directory_.path().string() +
                          " && flock counting sh -c 'n=0; echo '$$' >> pids; for p in $(cat pids); "
                          "do kill -0 $p 2>/dev/null && n=$((n + 1)); done; echo $n >> counts'; "
                          "until [ -e may-end ]; do sleep 0.05; done"};
  std::vector<Process*> all;
  for (int i = 0; i < 3; ++i) all.push_back(&semaphore({"--limit", "3", "--ttl", "2"}, command));
  ASSERT_TRUE(wait_until([&] { return contents("counts").size() == 6; })) << contents("counts");
  for (int i = 3; i < 12; ++i) all.push_back(&semaphore({"--limit", "3", "--ttl", "2"}, command));
  ASSERT_TRUE(come_to(3, 9)) << state();
  all[0]->kill(SIGKILL);
  all[1]->kill(SIGKILL);
  all[2]->pause();
  EXPECT_TRUE(wait_until([&] { return contents("counts").size() == 12; })) << contents("counts");
  ASSERT_TRUE(come_to(3, 6)) << state();
  all[2]->kill(SIGCONT);
  EXPECT_EQ(status_of(*all[2]), 121) << all[2]->output();
  std::ofstream(file("may-end")).close();
  for (int i = 3; i < 12; ++i) EXPECT_EQ(status_of(*all[i]), 0) << all[i]->output();
  const std::string counts = contents("counts");
  EXPECT_EQ(counts.size(), 24U);
  EXPECT_EQ(counts.find_first_not_of("123\n"), std::string::npos) << counts;
}

TEST_F(SemaphoreTest, ADurablePermitOutlivesItsProcessWithItsCheckpoint) {
  const Words durable{"--limit", "1", "--id", "web-1", "--durable", "--ttl", "2"};
  Process& first = semaphore(durable, {"sh", "-c",
                                       CONCLAVE_COMMAND " checkpoint put step-1 && touch " +
                                           file("saved") + " && sleep 1000"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("saved")); })) << first.output();
  first.kill(SIGKILL);
  first.wait();
  const Ended other = run_semaphore({"--timeout", "3s"}, {"true"});
  EXPECT_EQ(other.status, 120) << other.output;
  EXPECT_EQ(state()["holders"][0]["id"], "web-1");
  // The line that every machine starts at boot still names the former limit.
  ASSERT_EQ(run_semaphore({"--set-limit", "2"}).status, 0);
  Words resume = durable;
  resume.push_back("--resume");
  const Ended resumed = run_semaphore(resume, {CONCLAVE_COMMAND, "checkpoint", "get"});
  EXPECT_EQ(resumed.status, 0);
  EXPECT_THAT(resumed.output, HasSubstr("step-1"));
  EXPECT_EQ(state()["holders"].size(), 0U);
  ASSERT_EQ(run_semaphore({"--set-limit", "1"}).status, 0);
  const Ended anew = run_semaphore(durable, {CONCLAVE_COMMAND, "checkpoint", "get"});
  EXPECT_EQ(anew.output, "");
  const Ended nothing_left = run_semaphore(resume, {"touch", file("ran")});
  EXPECT_EQ(nothing_left.status, 120);
  EXPECT_THAT(nothing_left.output, HasSubstr("there is nothing to resume"));
  EXPECT_FALSE(std::filesystem::exists(file("ran")));
}

TEST_F(SemaphoreTest, ADurablePermitStaysWhenItsCommandHandlesTheShutdown) {
  Process& host = semaphore(
      {"--limit", "1", "--id", "web-1", "--durable"},
      {"sh", "-c", "trap 'exit 0' TERM; touch " + file("runs") + "; while :; do sleep 0.05; done"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("runs")); })) << host.output();
  host.kill(SIGTERM);
  host.wait();
  EXPECT_THAT(host.output(), HasSubstr("stays held for web-1"));
  EXPECT_EQ(state()["holders"].size(), 1U);
}

// The guardian ends the command while the session still has some time left. If it is renewed
// then, the permit is not lost, but the run has not succeeded either.
TEST_F(SemaphoreTest, ARunThatWasCutOffHasFailed) {
  const auto command = [&](const std::string& pid_file) {
    return Words{"sh", "-c", "echo $$ > " + file(pid_file) + " && exec sleep 1000"};
  };
  const Words flags{"--limit", "2", "--failure-budget", "3", "--ttl", "5"};
  Process& plain = semaphore(flags, command("plain"));
  Words with_id = flags;
  with_id.insert(with_id.end(), {"--id", "web-1"});
  Process& named = semaphore(with_id, command("named"));
  for (const char* pid : {"plain", "named"}) {
    ASSERT_TRUE(wait_until([&] { return contents(pid).ends_with('\n'); })) << plain.output();
  }
  plain.pause();
  named.pause();
  for (const char* pid : {"plain", "named"}) {
    ASSERT_TRUE(wait_until([&] { return ::kill(std::stoi(contents(pid)), 0) != 0; }));
  }
  for (Process* process : {&plain, &named}) {
    process->kill(SIGCONT);
    EXPECT_EQ(status_of(*process), 121) << process->output();
  }
  const json now = state();
  EXPECT_EQ(now["failures"], 2) << now;
  EXPECT_EQ(now["unfinished"].size(), 1U) << now;
}

TEST_F(SemaphoreTest, APermitThatIsHeldForTooLongCountsAsAFailure) {
  Process& holder = semaphore(
      {"--limit", "2", "--failure-budget", "1", "--id", "web-1", "--durable", "--deadline", "1s"},
      {"sleep", "1000"});
  ASSERT_TRUE(wait_until([&] { return state()["frozen"] == true; })) << state();
  const json now = state();
  EXPECT_EQ(now["failures"], 1);
  EXPECT_EQ(now["holders"][0]["overdue"], true);
  const Ended refused = run_semaphore({"--timeout", "0"}, {"true"});
  EXPECT_EQ(refused.status, 120);
  EXPECT_THAT(refused.output, HasSubstr("frozen: web-1 has failed"));
  holder.kill(SIGTERM);
  EXPECT_EQ(status_of(holder), 128 + SIGTERM);
  EXPECT_THAT(holder.output(), HasSubstr("--release web-1"));
  EXPECT_EQ(state()["holders"].size(), 1U) << "the machine may be shutting down";
}

TEST_F(SemaphoreTest, TheBudgetOfFailuresStopsARollout) {
  const Words flags{"--limit", "3", "--failure-budget", "2"};
  EXPECT_EQ(run_semaphore(flags, {"sh", "-c", "kill -9 $$"}).status, 128 + SIGKILL);
  EXPECT_EQ(state()["failures"], 1);
  EXPECT_EQ(run_semaphore({"--id", "web-2"}, {"sh", "-c", "exit 5"}).status, 5);
  EXPECT_EQ(state()["unfinished"][0]["reason"], "exit status 5");
  Process& waiter = semaphore({}, {"true"});
  EXPECT_TRUE(wait_until([&] {
    return waiter.output().find("frozen: 2 have failed, the last one web-2") != std::string::npos;
  })) << waiter.output();
  EXPECT_EQ(run_semaphore({"--unfreeze"}).status, 0);
  EXPECT_EQ(status_of(waiter), 0);
  EXPECT_EQ(state()["failures"], 0);
  EXPECT_EQ(run_semaphore({"--forget", "web-2"}).status, 0);
  EXPECT_EQ(state()["unfinished"].size(), 0U);
}

TEST_F(SemaphoreTest, ThePermitPassesOnOnceItHasSettled) {
  Process& first = semaphore({"--limit", "1", "--until", "test -e " + file("healthy")}, {"true"});
  EXPECT_TRUE(wait_until([&] {
    return first.output().find("until this check succeeds") != std::string::npos;
  })) << first.output();
  EXPECT_EQ(run_semaphore({"--timeout", "0", "-q"}, {"true"}).status, 120);
  std::ofstream(file("healthy")).close();
  EXPECT_EQ(status_of(first), 0);
  const auto began = std::chrono::steady_clock::now();
  EXPECT_EQ(run_semaphore({"--settle", "300ms"}, {"true"}).status, 0);
  EXPECT_GE(std::chrono::steady_clock::now() - began, std::chrono::milliseconds(300));
  Process& interrupted = semaphore({"--id", "web-3", "--until", "false"}, {"true"});
  EXPECT_TRUE(wait_until([&] { return !interrupted.output().empty(); }));
  interrupted.kill(SIGINT);
  EXPECT_EQ(status_of(interrupted), 128 + SIGINT);
  EXPECT_EQ(state()["unfinished"][0]["reason"], "interrupted before it had settled");
}

TEST_F(SemaphoreTest, OperatorsChangeLimitsAndTakePermits) {
  EXPECT_EQ(run_semaphore({"--status"}).status, 1);
  const Words made{"--set-limit", "10%", "--fleet", "30", "--zone-limit", "1"};
  EXPECT_THAT(run_semaphore(made).output, HasSubstr("is 3 (10% of 30), 1 in each zone"));
  Process& holder = semaphore({"--zone", "a", "--id", "web-1"}, {"sleep", "1000"});
  ASSERT_TRUE(come_to(1, 0)) << state();
  Process& waiter = semaphore({"--zone", "a"}, {"true"});
  ASSERT_TRUE(come_to(1, 1)) << state();
  EXPECT_EQ(run_semaphore({"--zone", "b"}, {"true"}).status, 0) << "another zone has room";
  EXPECT_EQ(run_semaphore({"--freeze", "--reason", "a storm"}).status, 0);
  EXPECT_THAT(run_semaphore({"--status"}).output, HasSubstr("1 waiting; frozen: a storm\n"));
  EXPECT_EQ(run_semaphore({"--release", "web-1"}).status, 0);
  EXPECT_EQ(status_of(holder), 121);
  EXPECT_FALSE(waiter.poll());
  EXPECT_EQ(run_semaphore({"--unfreeze"}).status, 0);
  EXPECT_EQ(status_of(waiter), 0);
  EXPECT_THAT(run_semaphore({"--set-limit", "2", "--zone-limit", "none"}).output,
              HasSubstr("limit of " + name_ + " is 2\n"));
  EXPECT_THAT(run({"semaphore", "--status"}).output, HasSubstr(name_ + ": 0 of 2 held; 0 waiting"));
}

TEST_F(SemaphoreTest, AWatchShowsEachChange) {
  ASSERT_EQ(run_semaphore({"--limit", "2"}, {"true"}).status, 0);
  Process& watch = semaphore({"--status", "--watch"}, {});
  ASSERT_TRUE(wait_until([&] { return watch.output() == name_ + ": 0 of 2 held; 0 waiting\n"; }))
      << watch.output();
  Process& holder = semaphore({"--id", "web-1"}, {"sleep", "1000"});
  EXPECT_TRUE(wait_until([&] {
    return watch.output().ends_with(name_ + ": 1 of 2 held by web-1; 0 waiting\n");
  })) << watch.output();
  holder.kill(SIGTERM);
  EXPECT_TRUE(wait_until([&] { return watch.output().ends_with("0 waiting, 1 unfinished\n"); }))
      << watch.output();
}

TEST_F(SemaphoreTest, AWatchOutlastsAStoreThatHasLostTheSemaphore) {
  ASSERT_EQ(run_semaphore({"--limit", "2"}, {"true"}).status, 0);
  Process& watch = semaphore({"--status", "--watch"}, {});
  const auto shows = [&](const std::string& text) {
    return wait_until([&] { return watch.output().find(text) != std::string::npos; });
  };
  ASSERT_TRUE(shows("0 of 2 held")) << watch.output();
  ASSERT_EQ(run({"del", "--prefix", "+sem/" + name_ + "/"}).status, 0);
  ASSERT_TRUE(shows("waiting for the semaphore")) << watch.output();
  ASSERT_EQ(run_semaphore({"--limit", "3"}, {"true"}).status, 0);
  EXPECT_TRUE(shows("0 of 3 held")) << watch.output();
}

TEST_F(SemaphoreTest, BadInputIsRefusedAndChangesNothing) {
  ASSERT_EQ(run_semaphore({"--limit", "2"}, {"true"}).status, 0);
  const json before = state();
  const auto refusal = [&](const Words& flags, int status) {
    const Ended refused = run_semaphore(flags, {"touch", file("ran")});
    EXPECT_EQ(refused.status, status) << refused.output;
    EXPECT_EQ(refused.output.find('\n'), refused.output.size() - 1) << refused.output;
    return refused.output;
  };
  EXPECT_THAT(refusal({"--limit", "0"}, 123), HasSubstr("limit must be from 1"));
  EXPECT_THAT(refusal({"--limt", "2"}, 123), HasSubstr("--limt"));
  EXPECT_THAT(refusal({"--limit", "3"}, 1), HasSubstr("limit of " + name_ + " is 2, not 3"));
  EXPECT_THAT(refusal({"--weight", "3"}, 1), HasSubstr("weight 3 is above the limit 2"));
  EXPECT_THAT(refusal({"--zone", "a\nb"}, 123), HasSubstr("zone must not contain control"));
  EXPECT_THAT(refusal({"--durable"}, 123), HasSubstr("--id"));
  EXPECT_THAT(run({"semaphore", "a\x01", "--limit", "2", "--", "true"}).output,
              HasSubstr("name must not contain control"));
  EXPECT_THAT(run_semaphore({"--freeze", "--limit", "3"}).output, HasSubstr("--set-limit"));
  const Ended large = run_semaphore(
      {"--id", "web-1"},
      {"sh", "-c", "head -c 2097152 /dev/zero | " CONCLAVE_COMMAND " checkpoint put"});
  EXPECT_EQ(large.status, 123);
  EXPECT_THAT(large.output, HasSubstr("checkpoint must not be larger than 1 MiB"));
  ASSERT_EQ(run_semaphore({"--forget", "web-1"}).status, 0);
  EXPECT_FALSE(std::filesystem::exists(file("ran")));
  json after = state();
  after["revision"] = before["revision"];
  EXPECT_EQ(after, before);
}

TEST_F(SemaphoreTest, HasNothingToDoWithLocksOfItsName) {
  Process& permit = semaphore({"--limit", "1"}, {"sleep", "1000"});
  ASSERT_TRUE(come_to(1, 0)) << state();
  EXPECT_EQ(run({"lock", name_, "--timeout", "0", "--", "true"}).status, 0);
  EXPECT_THAT(etcdctl({"lock", name_, "echo", "locked"}), HasSubstr("locked"));
  Process& lock_of_name = lock({}, {"sleep", "1000"});
  ASSERT_TRUE(wait_until([&] { return has_contender("1st"); }));
  permit.kill(SIGTERM);
  EXPECT_EQ(status_of(permit), 128 + SIGTERM);
  EXPECT_EQ(run_semaphore({"--timeout", "0"}, {"true"}).status, 0);
  lock_of_name.kill(SIGTERM);
  EXPECT_EQ(status_of(lock_of_name), 128 + SIGTERM);
}

}  // namespace
}  // namespace conclave
