// The command itself, in real processes against a real server.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <regex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <pty.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

TEST_F(CommandTest, EightProcessesIncrementOneFile) {
  std::ofstream(file("count")) << "0\n";
  const std::string count = file("count");
  const Words increment{"sh", "-c", "n=$(cat " + count + "); sleep 0.05; echo $((n+1)) > " + count};
  std::vector<Process*> all;
  for (int i = 0; i < 8; ++i) all.push_back(&lock({}, increment));
  for (Process* one : all) EXPECT_EQ(status_of(*one), 0) << one->output();
  EXPECT_EQ(contents("count"), "8\n");
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr("free"));
}

TEST_F(CommandTest, AKilledHolderTakesItsFamilyAlong) {
  Process& holder = lock({"--ttl", "3"}, family());
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("ready")); }));
  Process& next = lock({}, check_family());
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  holder.kill(SIGKILL);
  EXPECT_EQ(status_of(next), 0) << next.output();
}

TEST_F(CommandTest, AStoppedHolderLosesItsFamilyBeforeTheLockPasses) {
  Process& holder = lock({"--ttl", "3"}, family());
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("ready")); }));
  Process& next = lock({}, check_family());
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  holder.pause();
  EXPECT_EQ(status_of(next), 0) << next.output();
  holder.kill(SIGCONT);
  EXPECT_EQ(status_of(holder), 121);
  EXPECT_THAT(holder.output(), HasSubstr("sh was terminated"));
}

TEST_F(CommandTest, TheCommandsEndPassesThrough) {
  EXPECT_EQ(run({"lock", name_, "--", "sh", "-c", "exit 7"}).status, 7);
  EXPECT_EQ(run({"lock", name_, "--", "sh", "-c", "kill -9 $$"}).status, 128 + SIGKILL);
  EXPECT_EQ(run({"lock", name_, "--", "/nowhere/at-all"}).status, 127);
  EXPECT_EQ(run({"lock", name_, "--", "/"}).status, 126);
  const Ended ambiguous = run({"lock", name_, "--", "sh", "-c", "exit 121"});
  EXPECT_EQ(ambiguous.status, 121);
  EXPECT_THAT(ambiguous.output, HasSubstr("that of sh itself"));
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr("free"));
}

TEST_F(CommandTest, SignalsPassToTheCommand) {
  Process& holder =
      lock({}, {"sh", "-c",
                "trap 'exit 9' TERM; touch " + file("ready") + "; while :; do sleep 0.05; done"});
  ASSERT_TRUE(wait_until([&] { return std::filesystem::exists(file("ready")); }));
  holder.kill(SIGTERM);
  EXPECT_EQ(status_of(holder), 9);
}

TEST_F(CommandTest, TheCommandFindsItsFence) {
  const auto fence = [&] {
    return std::stoll(run({"lock", name_, "--", "sh", "-c",
                           "[ $CONCLAVE_FENCE = $ETCD_LOCK_REV ] && [ -n \"$ETCD_LOCK_KEY\" ] && "
                           "echo $CONCLAVE_FENCE"})
                          .output);
  };
  const auto first = fence();
  EXPECT_GT(fence(), first);
}

TEST_F(CommandTest, AWaitTimesOutAndLeavesNothing) {
  Process& holder = lock({"--label", "rollout"}, {});
  ASSERT_TRUE(wait_until([&] { return has_contender("(rollout)"); }));
  const Ended late = run({"lock", name_, "--timeout", "300ms", "--", "true"});
  EXPECT_EQ(late.status, 120);
  EXPECT_THAT(late.output, HasSubstr("waiting for " + name_ + ": held by "));
  EXPECT_THAT(late.output, HasSubstr("(rollout)"));
  EXPECT_THAT(late.output, HasSubstr("you are 2nd"));
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr("held, 0 waiting"));
  holder.kill(SIGINT);
  EXPECT_EQ(status_of(holder), 0);
  EXPECT_THAT(holder.output(), HasSubstr(name_ + "/"));
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr("free"));
}

TEST_F(CommandTest, ATimeoutOfZeroTriesOnce) {
  for (const char* zero : {"0", "0s"}) {
    EXPECT_EQ(run({"lock", name_, "--timeout", zero, "--", "sh", "-c", "exit 7"}).status, 7);
    EXPECT_EQ(run({"elect", name_, "me", "--timeout", zero, "--", "sh", "-c", "exit 7"}).status, 7);
  }
  ASSERT_NO_FATAL_FAILURE(queue_other_contender());
  EXPECT_EQ(run({"lock", name_, "--timeout=0", "--", "true"}).status, 120);
  EXPECT_EQ(run({"elect", name_, "me", "--timeout=0", "--", "true"}).status, 120);
}

TEST_F(CommandTest, ATimeoutBoundsTheFirstConnectionToo) {
  const auto began = std::chrono::steady_clock::now();
  EXPECT_EQ(run({"lock", name_, "--endpoints", "127.0.0.1:1", "--command-timeout", "60s",
                 "--timeout", "300ms", "--", "true"})
                .status,
            122);
  EXPECT_LT(std::chrono::steady_clock::now() - began, 30s);
}

TEST_F(CommandTest, AWaiterOutlivesTheStoresAbsence) {
  ASSERT_NO_FATAL_FAILURE(queue_other_contender());
  Process& waiter = lock({"--ttl", "2", "--command-timeout", "1s"}, {"sh", "-c", "exit 7"});
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  server_->pause();
  const bool told = says(waiter, "the cluster is unreachable");
  server_->kill(SIGCONT);
  EXPECT_TRUE(told) << waiter.output();
  EXPECT_TRUE(says(waiter, "the cluster is reachable again; queueing")) << waiter.output();
  ASSERT_TRUE(wait_until([&] { return run({"del", name_ + "/squatter"}).output == "1\n"; }));
  EXPECT_EQ(status_of(waiter), 7) << waiter.output();
}

TEST_F(CommandTest, AWaiterThatNobodyReadsLeavesInOrder) {
  ASSERT_NO_FATAL_FAILURE(queue_other_contender());
  const std::string lock = std::string(CONCLAVE_COMMAND) + " --endpoints " + server_->endpoint() +
                           " lock " + name_ + " --ttl 600 -- sh -c 'exit 7'";
  // "true" closes the pipe before the waiter writes to it.
  const std::string script = "(" + lock + " 2>&1; echo $? >&3) 3>" + file("status") + " | true";
  Process& waiter = processes_.emplace_back(Words{"/bin/sh", "-c", script}, file("shell"));
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  ASSERT_EQ(run({"del", name_ + "/squatter"}).status, 0);
  EXPECT_EQ(status_of(waiter), 0);
  EXPECT_EQ(contents("status"), "7\n");
  EXPECT_EQ(run({"lock", name_, "--timeout", "0", "--", "true"}).status, 0);
}

TEST_F(CommandTest, ClosedInputIsNoEmptyValue) {
  ASSERT_EQ(run({"put", name_, "old"}).status, 0);
  const std::string put = std::string(CONCLAVE_COMMAND) + " --endpoints " + server_->endpoint() +
                          " put " + name_ + " <&-";
  Process& process = processes_.emplace_back(Words{"/bin/sh", "-c", put}, file("shell"));
  EXPECT_EQ(status_of(process), 1);
  EXPECT_THAT(process.output(), HasSubstr("cannot read standard input"));
  EXPECT_EQ(run({"get", name_, "--print-value-only"}).output, "old\n");
}

TEST_F(CommandTest, AWaiterThatWasStoppedQueuesAgain) {
  ASSERT_NO_FATAL_FAILURE(queue_other_contender());
  Process& waiter = lock({"--ttl", "2"}, {"sh", "-c", "exit 7"});
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  waiter.pause();
  ASSERT_TRUE(wait_until([&] { return has_contender("0 waiting"); }));
  const auto continued = std::chrono::steady_clock::now();
  waiter.kill(SIGCONT);
  EXPECT_TRUE(wait_until([&] { return has_contender("2nd"); })) << waiter.output();
  EXPECT_GE(std::chrono::steady_clock::now() - continued, std::chrono::seconds(1))
      << "a holder that the store has forgotten, too, gets half a TTL to end";
  EXPECT_THAT(waiter.output(), HasSubstr("queueing again"));
  ASSERT_EQ(run({"del", name_ + "/squatter"}).status, 0);
  EXPECT_EQ(status_of(waiter), 7) << waiter.output();
}

TEST_F(CommandTest, DataBelowALocksNameIsNamedAndKeepsNobodyWaiting) {
  ASSERT_EQ(run({"put", name_ + "/state", "mine"}).status, 0);
  EXPECT_EQ(run({"lock", name_, "--timeout", "0", "--", "sh", "-c", "exit 7"}).status, 7);
  EXPECT_EQ(run({"lock", name_, "--", "sh", "-c", "exit 7"}).status, 7);
  const std::string way_out = "conclave del " + name_ + "/state";
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr(way_out));
  // etcdctl waits for this key for ever, and later contenders wait for etcdctl.
  Process& theirs = start(conclave::test::etcdctl_binary(), {"lock", name_});
  ASSERT_TRUE(wait_until([&] { return has_contender("1st"); }));
  const Ended behind = run({"lock", name_, "--timeout", "500ms", "--", "true"});
  EXPECT_EQ(behind.status, 120);
  EXPECT_THAT(behind.output, HasSubstr(way_out));
  ASSERT_EQ(run({"del", name_ + "/state"}).status, 0);
  EXPECT_TRUE(wait_until([&] { return !theirs.output().empty(); }));
  theirs.kill(SIGINT);
  theirs.wait();
}

// A shell with job control on its own terminal; its output is returned.
TEST_F(CommandTest, TheCommandReadsFromTheTerminalAfterFg) {
  const std::string script = file("script");
  std::ofstream(script) << "set -m\n"
                        << CONCLAVE_COMMAND << " --endpoints " << server_->endpoint() << " lock "
                        << name_ << " -- sh -c 'echo $$ > " << file("pid")
                        << "; read x; echo got $x' &\n"
                        << "until grep -q '^State:.*T' /proc/$(cat " << file("pid")
                        << ")/status; do sleep 0.05; done 2>" << file("noise")
                        << "\necho stopped\nfg\n";
  int master = -1;
  const pid_t shell = ::forkpty(&master, nullptr, nullptr, nullptr);
  if (shell == 0) {
    ::execlp("bash", "bash", "--norc", "--noprofile", script.c_str(), nullptr);
    ::_exit(127);
  }
  ASSERT_GT(shell, 0);
  std::string seen;
  const auto sees = [&](const char* what) {
    return wait_until([&] {
      pollfd source{master, POLLIN, 0};
      char bytes[1024];
      while (::poll(&source, 1, 0) > 0) {
        const ssize_t size = ::read(master, bytes, sizeof(bytes));
        if (size <= 0) break;
        seen.append(bytes, static_cast<std::size_t>(size));
      }
      return seen.find(what) != std::string::npos;
    });
  };
  EXPECT_TRUE(sees("stopped")) << seen;
  EXPECT_EQ(::write(master, "hello\n", 6), 6);
  EXPECT_TRUE(sees("got hello")) << seen;
  ::close(master);
  if (::testing::Test::HasFailure()) ::kill(shell, SIGKILL);
  ::waitpid(shell, nullptr, 0);
}

TEST_F(CommandTest, EtcdctlAndConclaveExcludeEachOther) {
  Process& ours = lock({}, {});
  ASSERT_TRUE(wait_until([&] { return has_contender("1st"); }));
  Process& theirs = start(test::etcdctl_binary(), {"lock", name_});
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  EXPECT_EQ(theirs.output(), "");
  ours.kill(SIGINT);
  EXPECT_EQ(status_of(ours), 0);
  ASSERT_TRUE(wait_until([&] { return !theirs.output().empty(); }));
  EXPECT_EQ(run({"lock", name_, "--timeout", "300ms", "--", "true"}).status, 120);
  theirs.kill(SIGINT);
  EXPECT_EQ(run({"lock", name_, "--", "true"}).status, 0);
}

TEST_F(CommandTest, ElectionLeadsAndListens) {
  Process& leader = conclave({"elect", name_, "10.0.0.7:80"});
  ASSERT_TRUE(wait_until([&] {
    return leader.output().find("10.0.0.7:80\n") != std::string::npos;
  })) << leader.output();
  Process& listener = conclave({"elect", "--listen", name_});
  ASSERT_TRUE(wait_until([&] { return listener.output() == leader.output(); }))
      << listener.output();
  Process& second = conclave({"elect", name_, "second", "--", "sh", "-c", "exit 5"});
  ASSERT_TRUE(wait_until([&] { return has_contender("2nd"); }));
  leader.kill(SIGINT);
  EXPECT_EQ(status_of(leader), 0);
  EXPECT_EQ(status_of(second), 5);
  ASSERT_TRUE(wait_until([&] { return listener.output().find("second\n") != std::string::npos; }));
}

TEST_F(CommandTest, OutputIsThatOfEtcdctl) {
  ASSERT_EQ(run({"put", name_ + "/a", "1"}).status, 0);
  ASSERT_EQ(run({"put", name_ + "/b", "x \"y\"\n\x01"}).status, 0);
  for (const char* format : {"simple", "json", "fields", "protobuf"}) {
    for (const Words& words : std::vector<Words>{{"get", name_ + "/", "--prefix"},
                                                 {"get", name_ + "/a", "--keys-only"},
                                                 {"get", name_ + "/none"},
                                                 {"get", "--from-key", name_, "--limit=1"},
                                                 {"del", name_ + "/none"},
                                                 {"member", "list"},
                                                 {"lease", "timetolive", "7"}}) {
      if (format == std::string("protobuf") && words[0] != "get") continue;
      Words all = words;
      all.insert(all.end(), {"-w", format});
      // Our JSON has ids as text in addition to etcdctl's numbers.
      const std::string ours =
          std::regex_replace(run(all).output, std::regex(",\"[A-Za-z]+_hex\":\"[0-9a-f]+\""), "");
      EXPECT_EQ(ours, etcdctl(all)) << words[0] << " " << format;
    }
  }
  EXPECT_EQ(run({"member", "list", "-w", "table"}).output,
            etcdctl({"member", "list", "-w", "table"}));
}

TEST_F(CommandTest, WatchReplaysFromAnOldRevision) {
  ASSERT_EQ(run({"put", name_, "1"}).status, 0);
  const std::string json = run({"put", name_, "2", "-w", "json"}).output;
  const std::size_t at = json.find("\"revision\":") + 11;
  const auto revision = std::stoll(json.substr(at));
  Process& watch = conclave({"watch", name_, "--rev", std::to_string(revision - 1)});
  const std::string past = "PUT\n" + name_ + "\n1\nPUT\n" + name_ + "\n2\n";
  ASSERT_TRUE(wait_until([&] { return watch.output() == past; })) << watch.output();
  ASSERT_EQ(run({"del", name_}).status, 0);
  ASSERT_TRUE(wait_until([&] { return watch.output() == past + "DELETE\n" + name_ + "\n\n"; }))
      << watch.output();
}

TEST_F(CommandTest, FailuresHaveTheirStatuses) {
  EXPECT_EQ(run({"get"}).status, 123);
  EXPECT_EQ(run({"get", "a", "--endpoints", "127.0.0.1:1", "--command-timeout", "500ms"}).status,
            122);
  EXPECT_EQ(
      run({"lock", name_, "--endpoints", "127.0.0.1:1", "--timeout", "500ms", "--", "true"}).status,
      122);
  EXPECT_EQ(run({"lease", "revoke", "7"}).status, 1);
  EXPECT_EQ(run({"lease", "grant", "99999999999"}).status, 1);
  const Ended long_ttl = run({"lock", name_, "--ttl", "99999999999", "--", "true"});
  EXPECT_EQ(long_ttl.status, 123);
  EXPECT_THAT(long_ttl.output, HasSubstr("--ttl is at most"));
  EXPECT_EQ(run({"txn"}).status, 123);
  EXPECT_EQ(run({"lock", "--help"}).status, 0);
  Process onto_full_disk({"/bin/sh", "-c", "exec \"$0\" --help >/dev/full", CONCLAVE_COMMAND},
                         file("help"));
  EXPECT_EQ(status_of(onto_full_disk), 1);
}

}  // namespace
}  // namespace conclave
