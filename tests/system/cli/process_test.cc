// The command and its parent and child processes.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cli/command_fixture.h"

namespace conclave {
namespace {

using test::CommandTest;
using test::Process;
using test::wait_until;
using test::Words;
using ::testing::HasSubstr;
using ::testing::Not;

class ProcessTest : public CommandTest {
 protected:
  // Runs a shell script in which "$CONCLAVE" is the command with its endpoints.
  Ended shell(const std::string& script) {
    const std::string command =
        std::string(CONCLAVE_COMMAND) + " --endpoints " + server_->endpoint();
    Process& process = processes_.emplace_back(
        Words{"/bin/sh", "-c", "CONCLAVE='" + command + "'; " + script}, file("shell"));
    const int status = status_of(process);
    return {status, process.output()};
  }
  bool runs(const std::string& pid) const {
    std::ifstream stat("/proc/" + pid + "/stat");
    std::string line;
    return std::getline(stat, line) && line[line.rfind(')') + 2] != 'Z';
  }
  std::string pid_in(const std::string& name) const {
    std::string text = contents(name);
    return text.substr(0, text.find('\n'));
  }
};

TEST_F(ProcessTest, ClosedStandardDescriptorsStayClosed) {
  const std::string count = file("count");
  EXPECT_EQ(
      shell("$CONCLAVE lock " + name_ + " -- sh -c 'echo x >> " + count + "' >&- 2>&- <&-").status,
      0);
  EXPECT_EQ(contents("count"), "x\n");
  EXPECT_EQ(shell("$CONCLAVE lock " + name_ + " -- sh -c '[ ! -e /proc/$$/fd/2 ]' 2>&-").status, 0);
  // The command's parent has occupied the closed descriptors, and uses them for nothing else.
  EXPECT_EQ(
      shell("$CONCLAVE lock " + name_ + " -- sh -c 'readlink /proc/$PPID/fd/0 >&2' <&-").output,
      "/\n");
  // A command that cannot write its output has failed.
  EXPECT_EQ(shell("$CONCLAVE get a -w json >&-").status, 1);
}

TEST_F(ProcessTest, ANameOfAnyLengthHasAnEnd) {
  // One argument may have at most 128 KiB.
  for (const std::size_t size : {40'000, 100'000}) {
    const std::string name(size, 'n');
    EXPECT_EQ(run({"lock", name, "--", "sh", "-c", "exit 7"}).status, 7) << size;
  }
}

TEST_F(ProcessTest, ProcessesLeftBehindAreNamed) {
  const Ended named = run({"lock", name_, "--max-runtime", "3s", "--", "sh", "-c",
                           "sleep 1000 & echo $! > " + file("pid")});
  EXPECT_EQ(named.status, 124);
  EXPECT_THAT(named.output, HasSubstr("sh left processes behind, which are terminated with it: " +
                                      pid_in("pid") + " (sleep)"));
  EXPECT_FALSE(runs(pid_in("pid")));
  const Ended left = run({"lock", name_, "--leave-running", "--", "sh", "-c",
                          "sleep 1000 >&- 2>&- & echo $! > " + file("pid")});
  EXPECT_EQ(left.status, 0);
  EXPECT_EQ(left.output, "");
  EXPECT_TRUE(runs(pid_in("pid")));
  ::kill(static_cast<pid_t>(std::stol(pid_in("pid"))), SIGKILL);
  EXPECT_THAT(run({"lock", "--list", name_}).output, HasSubstr("free"));
}

TEST_F(ProcessTest, AWatchTakesItsHandlerAlong) {
  for (const int signal : {SIGTERM, SIGINT, SIGKILL}) {
    std::filesystem::remove(file("pid"));
    Process& watch = conclave(
        {"watch", name_, "--", "sh", "-c", "sleep 1000 & echo $! > " + file("pid") + "; wait"});
    // The watch is established once it reports a change.
    ASSERT_TRUE(wait_until([&] {
      return run({"put", name_, "x"}).status == 0 && !contents("pid").empty();
    })) << watch.output();
    watch.kill(signal);
    EXPECT_EQ(status_of(watch), 128 + signal);
    if (signal == SIGKILL) {
      EXPECT_TRUE(wait_until([&] { return !runs(pid_in("pid")); }));
    } else {
      EXPECT_FALSE(runs(pid_in("pid"))) << signal;
    }
  }
}

TEST_F(ProcessTest, AHandlerFindsItsEventAndMayLeaveProcessesBehind) {
  const std::string script =
      "sleep 1000 >&- 2>&- & echo $! >> " + file("pids") + "; echo $PPID > " + file("guardian") +
      "; echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE >> " + file("events");
  ASSERT_EQ(run({"put", name_, "1"}).status, 0);
  const std::string json = run({"put", name_, "2", "-w", "json"}).output;
  const std::string revision = json.substr(json.find("\"revision\":") + 11);
  Process& watch = conclave(
      {"watch", name_, "--rev", revision.substr(0, revision.find(',')), "--", "sh", "-c", script});
  ASSERT_EQ(run({"del", name_}).status, 0);
  const std::string events = "\"PUT\" \"" + name_ + "\" \"2\"\n\"DELETE\" \"" + name_ + "\" \"\"\n";
  EXPECT_TRUE(wait_until([&] { return contents("events") == events; })) << contents("events");
  // A handler that still runs would end with the watch, and with it what it has started.
  EXPECT_TRUE(wait_until([&] { return !runs(pid_in("guardian")); }));
  watch.kill(SIGTERM);
  EXPECT_EQ(status_of(watch), 128 + SIGTERM);
  std::ifstream pids(file("pids"));
  int left = 0;
  for (pid_t pid = 0; pids >> pid; ++left) {
    EXPECT_TRUE(runs(std::to_string(pid)));
    ::kill(pid, SIGKILL);
  }
  EXPECT_EQ(left, 2);
}

// As with sudo: the user may not end the process that the command has started.
TEST_F(ProcessTest, ProcessesThatCannotBeEndedDoNotBlockTheEnd) {
  namespace fs = std::filesystem;
  const std::string as_root = file("as-root");
  fs::permissions(directory_.path(), fs::perms::all);
  fs::copy_file("/usr/bin/setpriv", as_root);
  fs::permissions(as_root, fs::perms::set_uid | fs::perms::all);
  const std::string to_root = as_root + " --reuid=0 --clear-groups ";
  if (shell("setpriv --reuid=65534 --clear-groups " + to_root + "true").status != 0) {
    GTEST_SKIP() << "nobody can become root here";
  }
  const std::string script =
      to_root + "sleep 1000 >&- 2>&- & echo $! > " + file("pid") + "; exit 3";
  Process& holder = processes_.emplace_back(
      Words{"/usr/bin/setpriv", "--reuid=65534", "--clear-groups", CONCLAVE_COMMAND, "--endpoints",
            server_->endpoint(), "lock", name_, "--", "sh", "-c", script},
      file("holder"));
  ASSERT_TRUE(wait_until([&] {
    return holder.output().find("has exited; waiting") != std::string::npos;
  })) << holder.output();
  EXPECT_TRUE(has_contender("1st"));
  holder.kill(SIGTERM);
  EXPECT_EQ(status_of(holder), 3);
  EXPECT_THAT(holder.output(), HasSubstr("cannot be terminated"));
  EXPECT_TRUE(runs(pid_in("pid")));
  ::kill(static_cast<pid_t>(std::stol(pid_in("pid"))), SIGKILL);
}

// As in a container, where the command is process 1.
TEST_F(ProcessTest, AsTheFirstProcessItHearsSignals) {
  const std::string unshare = "unshare --user --map-root-user --pid --fork --kill-child ";
  if (shell(unshare + "true").status != 0) GTEST_SKIP() << "no namespaces may be made here";
  // LeakSanitizer looks for the threads in /proc, which here belongs to the outer namespace.
  const std::string lock = "env ASAN_OPTIONS=detect_leaks=0 $CONCLAVE lock " + name_;
  EXPECT_EQ(shell(unshare + lock + " -- sh -c 'exit 7'").status, 7);
  const std::string out = file("watched");
  const Ended ended = shell(unshare + "$CONCLAVE watch " + name_ + " > " + out +
                            " & unshared=$!; until [ -s " + out + " ]; do $CONCLAVE put " + name_ +
                            " x; done; kill -TERM $(cat /proc/$unshared/task/" +
                            "$unshared/children); wait $unshared");
  EXPECT_EQ(ended.status, 128 + SIGTERM) << ended.output;
}

}  // namespace
}  // namespace conclave
