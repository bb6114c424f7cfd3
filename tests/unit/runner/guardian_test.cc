// The guardian with real processes and without a store. Whatever happens to the keeper (the process
// that holds the lock), the command and all its descendants must end in time.

#include <csignal>
#include <fstream>
#include <set>
#include <string>
#include <thread>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/process_tree.h"

#include "tests/support/fresh_directory.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// The state in /proc: 'T' for stopped, 'Z' for a zombie; 'X' if there is no such process.
char state_of(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  if (!std::getline(file, line)) return 'X';
  return line[line.rfind(')') + 2];
}

bool runs(pid_t pid) {
  const char state = state_of(pid);
  return state != 'Z' && state != 'X';
}

class GuardianTest : public testing::Test {
 protected:
  // A guardian ends a moment after its command. Wait for that, so that the next test does not
  // mistake it for its own.
  void TearDown() override {
    while (!descendants().empty()) std::this_thread::sleep_for(1ms);
  }

  // A shell, its child, and a grandchild that has left the session and ignores SIGTERM. Each writes
  // down its pid; "ready" is written once all three have.
  std::vector<std::string> family() const {
    const std::string pids = directory_.path() + "/pids";
    return {"sh", "-c",
            "trap '' TERM; echo $$ >> " + pids + "; sleep 1000 & echo $! >> " + pids +
                "; setsid sh -c 'trap \"\" TERM; (sleep 1000 & echo $! >> " + pids +
                "); echo ready >> " + pids + "' & wait; wait; sleep 1000"};
  }

  std::set<pid_t> wait_for_family() const {
    for (;;) {
      std::ifstream file(directory_.path() + "/pids");
      std::set<pid_t> pids;
      bool ready = false;
      for (std::string line; std::getline(file, line);) {
        if (line == "ready") {
          ready = true;
        } else if (!line.empty()) {
          pids.insert(static_cast<pid_t>(std::stol(line)));
        }
      }
      if (ready && pids.size() == 3) return pids;
      std::this_thread::sleep_for(5ms);
    }
  }

  static CommandEnd wait_for_end(GuardedCommand& command) {
    for (;;) {
      if (auto end = command.poll_end()) return *end;
      pollfd source{command.fd(), POLLIN, 0};
      ::poll(&source, 1, -1);
    }
  }

  // Blocks until the guardian has set its process name.
  static pid_t guardian_pid() {
    for (;;) {
      for (const pid_t pid : descendants()) {
        std::ifstream file("/proc/" + std::to_string(pid) + "/comm");
        std::string name;
        if (std::getline(file, name) && name == "lock-guardian") return pid;
      }
      std::this_thread::sleep_for(1ms);
    }
  }

  static void wait_until_gone(const std::set<pid_t>& pids) {
    for (const pid_t pid : pids) {
      while (runs(pid)) std::this_thread::sleep_for(2ms);
    }
  }

  static CommandEnd run(std::vector<std::string> words, GuardOptions options = {}) {
    auto command = GuardedCommand::prepare(std::move(words), options, {});
    EXPECT_TRUE(command);
    command->start(60s, BootClock::now() + 60s, {{"GIVEN", "19"}});
    return wait_for_end(*command);
  }

  test::FreshDirectory directory_;
};

TEST_F(GuardianTest, ExitStatusPassesThrough) {
  const CommandEnd end = run({"sh", "-c", "exit 7"});
  EXPECT_TRUE(end.started);
  EXPECT_EQ(end.cause, EndCause::none);
  ASSERT_TRUE(WIFEXITED(end.wait_status));
  EXPECT_EQ(WEXITSTATUS(end.wait_status), 7);
}

TEST_F(GuardianTest, ExitStatusPassesThroughAlthoughSigchldWasIgnored) {
  ::signal(SIGCHLD, SIG_IGN);
  EXPECT_EQ(run({"sh", "-c", "exit 7"}).wait_status, W_EXITCODE(7, 0));
}

TEST_F(GuardianTest, TheCommandInheritsNoBlockedSignal) {
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
  EXPECT_EQ(run({"grep", "-q", "^SigBlk:.0*$", "/proc/self/status"}).wait_status, 0);
  ::pthread_sigmask(SIG_UNBLOCK, &blocked, nullptr);
}

TEST_F(GuardianTest, AProcessWhoseMainThreadHasEndedIsEndedToo) {
  const pid_t child = ::fork();
  if (child == 0) {
    std::thread([] { std::this_thread::sleep_for(60s); }).detach();
    ::syscall(SYS_exit, 0);
  }
  while (state_of(child) != 'Z') std::this_thread::sleep_for(1ms);
  EXPECT_TRUE(signal_descendants(SIGKILL).reached);
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
}

TEST_F(GuardianTest, AFullPipeOnStderrDoesNotHoldItUp) {
  int ends[2];
  ASSERT_EQ(::pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
  const UniqueFd unread(ends[0]);
  const UniqueFd full(ends[1]);
  while (::write(full.get(), "x", 1) == 1) {
  }
  ::fcntl(full.get(), F_SETFL, 0);
  const UniqueFd usual(::dup(STDERR_FILENO));
  ::dup2(full.get(), STDERR_FILENO);
  const CommandEnd end = run({"sh", "-c", "sleep 1000 &"});
  ::dup2(usual.get(), STDERR_FILENO);
  EXPECT_EQ(end.cause, EndCause::leftovers);
}

TEST_F(GuardianTest, ACommandThatRunsForTooLongIsEnded) {
  const CommandEnd end = run({"sh", "-c", "kill -STOP $$"}, {.max_runtime = 100ms});
  EXPECT_EQ(end.cause, EndCause::overtime);
  EXPECT_EQ(end.wait_status, W_EXITCODE(0, SIGTERM));
  EXPECT_EQ(run({"true"}, {.max_runtime = Duration::max()}).cause, EndCause::none);
}

TEST_F(GuardianTest, AKilledGuardianSparesChildrenThatWereThereBefore) {
  const pid_t stranger = ::fork();
  if (stranger == 0) ::_exit(::pause());
  auto command = GuardedCommand::prepare({"sleep", "1000"}, {}, {});
  ASSERT_TRUE(command);
  command->start(60s, BootClock::now() + 60s, {});
  ::kill(guardian_pid(), SIGKILL);
  EXPECT_EQ(wait_for_end(*command).cause, EndCause::abandoned);
  EXPECT_TRUE(runs(stranger));
  ::kill(stranger, SIGKILL);
  ::waitpid(stranger, nullptr, 0);
}

TEST_F(GuardianTest, SignalPassesThrough) {
  const CommandEnd end = run({"sh", "-c", "kill -9 $$"});
  ASSERT_TRUE(WIFSIGNALED(end.wait_status));
  EXPECT_EQ(WTERMSIG(end.wait_status), SIGKILL);
}

TEST_F(GuardianTest, EnvironmentReachesTheCommand) {
  EXPECT_EQ(WEXITSTATUS(run({"sh", "-c", "exit $GIVEN"}).wait_status), 19);
}

// The environment can be of any size, since it has the lock's name: either the command gets it, or
// the error says why not.
TEST_F(GuardianTest, AnEnvironmentOfAnySizeHasAnEnd) {
  const auto length_of = [](std::size_t size) {
    auto command = GuardedCommand::prepare(
        {"sh", "-c", "[ ${#GIVEN} = " + std::to_string(size) + " ]"}, {}, {});
    EXPECT_TRUE(command);
    const std::string text(size, 'x');
    command->start(60s, BootClock::now() + 60s, {{"GIVEN", text}, {"ALSO", text}});
    return wait_for_end(*command);
  };
  for (const std::size_t size : {40'000, 130'000}) {
    const CommandEnd end = length_of(size);
    EXPECT_TRUE(end.started) << size;
    EXPECT_EQ(end.wait_status, 0) << size;
  }
  for (const std::size_t size : {140'000, 1'500'000}) {
    const CommandEnd end = length_of(size);
    EXPECT_FALSE(end.started) << size;
    EXPECT_EQ(end.error_number, E2BIG) << size;
  }
}

TEST_F(GuardianTest, AMissingCommandIsSaidToBeMissing) {
  const CommandEnd end = run({"/nowhere/at-all"});
  EXPECT_FALSE(end.started);
  EXPECT_EQ(end.error_number, ENOENT);
}

TEST_F(GuardianTest, ACommandIsNotStartedTooLate) {
  auto command = GuardedCommand::prepare(family(), {}, {});
  ASSERT_TRUE(command);
  command->start(10s, BootClock::now() + 1s, {});
  const CommandEnd end = wait_for_end(*command);
  EXPECT_FALSE(end.started);
  EXPECT_EQ(end.cause, EndCause::deadline);
}

TEST_F(GuardianTest, DeadlineEndsTheWholeFamilyBeforeTheValidityEnds) {
  auto command = GuardedCommand::prepare(family(), {}, {});
  ASSERT_TRUE(command);
  const Instant valid_until = BootClock::now() + 8s;
  command->start(10s, valid_until, {});
  const auto pids = wait_for_family();
  const CommandEnd end = wait_for_end(*command);
  EXPECT_LT(BootClock::now(), valid_until);
  EXPECT_EQ(end.cause, EndCause::deadline);
  for (const pid_t pid : pids) EXPECT_FALSE(runs(pid)) << pid;
}

TEST_F(GuardianTest, ExtensionsKeepItRunning) {
  auto command = GuardedCommand::prepare({"sh", "-c", "sleep 3; exit 4"}, {}, {});
  ASSERT_TRUE(command);
  command->start(2s, BootClock::now() + 2s, {});
  std::optional<CommandEnd> end;
  while (!(end = command->poll_end())) {
    command->extend(BootClock::now() + 2s);
    std::this_thread::sleep_for(20ms);
  }
  EXPECT_EQ(end->cause, EndCause::none);
  EXPECT_EQ(WEXITSTATUS(end->wait_status), 4);
}

// Messages that the guardian has not read when it ends must not cost its report.
TEST_F(GuardianTest, AnExtensionThatCrossesTheEndLosesNoStatus) {
  for (int i = 0; i < 100; ++i) {
    auto command = GuardedCommand::prepare({"sh", "-c", "exit 4"}, {}, {});
    ASSERT_TRUE(command);
    command->start(60s, BootClock::now() + 60s, {});
    std::optional<CommandEnd> end;
    while (!(end = command->poll_end())) command->extend(BootClock::now() + 60s);
    ASSERT_EQ(end->cause, EndCause::none) << i;
    ASSERT_EQ(WEXITSTATUS(end->wait_status), 4);
  }
}

TEST_F(GuardianTest, ALostLockEndsTheFamilyAtOnce) {
  auto command = GuardedCommand::prepare(family(), {}, {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  const auto pids = wait_for_family();
  command->end_now();
  EXPECT_EQ(wait_for_end(*command).cause, EndCause::lost);
  for (const pid_t pid : pids) EXPECT_FALSE(runs(pid)) << pid;
}

TEST_F(GuardianTest, SignalsReachTheCommand) {
  const std::string ready = directory_.path() + "/ready";
  auto command = GuardedCommand::prepare(
      {"sh", "-c", "trap 'exit 9' USR1; echo > " + ready + "; while :; do sleep 0.05; done"}, {},
      {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  while (::access(ready.c_str(), F_OK) != 0) std::this_thread::sleep_for(5ms);
  command->pass_signal(SIGUSR1);
  EXPECT_EQ(WEXITSTATUS(wait_for_end(*command).wait_status), 9);
}

TEST_F(GuardianTest, ProcessesThatACommandLeavesBehindAreEnded) {
  const std::string pids = directory_.path() + "/pids";
  const CommandEnd end = run({"sh", "-c",
                              "setsid sh -c 'echo $$ >> " + pids + "; sleep 1000' & while ! [ -s " +
                                  pids + " ]; do sleep 0.01; done; exit 3"});
  EXPECT_EQ(end.cause, EndCause::leftovers);
  EXPECT_EQ(WEXITSTATUS(end.wait_status), 3);
  std::ifstream file(pids);
  pid_t left_behind = 0;
  file >> left_behind;
  EXPECT_GT(left_behind, 0);
  EXPECT_FALSE(runs(left_behind));
}

TEST_F(GuardianTest, ProcessesThatACommandLeavesBehindMayStay) {
  const std::string pids = directory_.path() + "/pids";
  const CommandEnd end =
      run({"sh", "-c", "sleep 1000 & echo $! > " + pids + "; exit 3"}, {.leave_running = true});
  EXPECT_EQ(end.cause, EndCause::none);
  EXPECT_EQ(WEXITSTATUS(end.wait_status), 3);
  std::ifstream file(pids);
  pid_t left_behind = 0;
  file >> left_behind;
  ASSERT_GT(left_behind, 0);
  EXPECT_TRUE(runs(left_behind));
  ::kill(left_behind, SIGKILL);
  ::waitpid(left_behind, nullptr, 0);
}

TEST_F(GuardianTest, ProcessesHaveNames) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_NAME, "a\x1b[2Jb");
    ::close(ends[0]);
    ::close(ends[1]);
    for (;;) ::pause();
  }
  ::close(ends[1]);
  char byte = 0;
  EXPECT_EQ(::read(ends[0], &byte, 1), 0);
  ::close(ends[0]);
  EXPECT_EQ(names_of({child}), std::to_string(child) + " (a?[2Jb)");
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  EXPECT_EQ(names_of({child}), "");
}

TEST_F(GuardianTest, ACommandRunsAgainAndAgain) {
  auto command =
      GuardedCommand::prepare({"sh", "-c", "sleep 0 & exit $GIVEN"}, {.repeated = true}, {});
  ASSERT_TRUE(command);
  for (const int status : {3, 4, 5}) {
    command->start(60s, BootClock::now() + 60s, {{"GIVEN", std::to_string(status)}});
    EXPECT_EQ(WEXITSTATUS(wait_for_end(*command).wait_status), status);
  }
}

TEST_F(GuardianTest, AnAbandonedCommandIsEnded) {
  auto command = GuardedCommand::prepare(family(), {.leave_running = true, .repeated = true}, {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  const auto pids = wait_for_family();
  command->terminate();
  EXPECT_EQ(wait_for_end(*command).cause, EndCause::abandoned);
  for (const pid_t pid : pids) EXPECT_FALSE(runs(pid)) << pid;
}

TEST_F(GuardianTest, AStoppedGuardianIsWoken) {
  auto command = GuardedCommand::prepare({"sleep", "1000"}, {}, {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  const pid_t guardian = guardian_pid();
  ::kill(guardian, SIGSTOP);
  command->pass_signal(SIGTERM);
  std::optional<CommandEnd> end;
  while (!(end = command->poll_end())) std::this_thread::sleep_for(5ms);
  EXPECT_EQ(WTERMSIG(end->wait_status), SIGTERM);
}

TEST_F(GuardianTest, AStoppedCommandHearsThatItIsToEnd) {
  const std::string pids = directory_.path() + "/pids";
  auto command =
      GuardedCommand::prepare({"sh", "-c", "echo $$ > " + pids + "; kill -STOP $$"}, {}, {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  pid_t pid = 0;
  while (pid <= 0 || state_of(pid) != 'T') {
    std::this_thread::sleep_for(5ms);
    std::ifstream(pids) >> pid;
  }
  command->pass_signal(SIGTERM);
  EXPECT_EQ(WTERMSIG(wait_for_end(*command).wait_status), SIGTERM);
}

TEST_F(GuardianTest, AKilledGuardianLeavesNobodyBehind) {
  auto command = GuardedCommand::prepare(family(), {}, {});
  ASSERT_TRUE(command);
  command->start(600s, BootClock::now() + 600s, {});
  const auto pids = wait_for_family();
  const pid_t guardian = guardian_pid();
  ::kill(guardian, SIGKILL);
  EXPECT_EQ(wait_for_end(*command).cause, EndCause::abandoned);
  for (const pid_t pid : pids) EXPECT_FALSE(runs(pid)) << pid;
}

// Runs the keeper in another process, which the tests kill or stop.
class KeeperTest : public GuardianTest {
 protected:
  pid_t start_keeper(Duration ttl, Instant valid_until) const {
    const pid_t keeper = ::fork();
    if (keeper != 0) return keeper;
    auto command = GuardedCommand::prepare(family(), {}, {});
    if (!command) ::_exit(1);
    command->start(ttl, valid_until, {});
    for (;;) ::pause();
  }
};

TEST_F(KeeperTest, AKilledKeeperTakesTheFamilyAlong) {
  const Instant valid_until = BootClock::now() + 600s;
  const pid_t keeper = start_keeper(600s, valid_until);
  const auto pids = wait_for_family();
  ::kill(keeper, SIGKILL);
  const Instant killed_at = BootClock::now();
  wait_until_gone(pids);
  EXPECT_LT(BootClock::now() - killed_at, 60s);
  ::waitpid(keeper, nullptr, 0);
}

TEST_F(KeeperTest, AStoppedKeeperDoesNotHoldUpTheDeadline) {
  const Instant valid_until = BootClock::now() + 8s;
  const pid_t keeper = start_keeper(10s, valid_until);
  const auto pids = wait_for_family();
  ::kill(keeper, SIGSTOP);
  wait_until_gone(pids);
  EXPECT_LT(BootClock::now(), valid_until);
  ::kill(keeper, SIGKILL);
  ::waitpid(keeper, nullptr, 0);
}

}  // namespace
}  // namespace conclave
