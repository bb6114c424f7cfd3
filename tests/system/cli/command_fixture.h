#pragma once

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <sys/wait.h>

#include "tests/system/cli/store_server.h"

namespace conclave::test {

using Words = std::vector<std::string>;

// Runs the command in real processes, against one server for all tests of a program.
class CommandTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    if (!std::filesystem::exists(server_binary())) return;
    server_ = std::make_unique<StoreServer>();
  }
  static void TearDownTestSuite() { server_.reset(); }

  void SetUp() override {
    if (!server_) GTEST_SKIP() << "there is no " << server_binary();
    ASSERT_TRUE(wait_until([&] {
      return run({"endpoint", "health"}).status == 0;
    })) << server_->log();
    name_ = ::testing::UnitTest::GetInstance()->current_test_info()->name();
  }

  Process& start(const std::string& program, Words words) {
    // A second --endpoints would be refused.
    const bool has_endpoints =
        std::any_of(words.begin(), std::find(words.begin(), words.end(), "--"),
                    [](const std::string& word) { return word.starts_with("--endpoints"); });
    if (!has_endpoints) words.insert(words.begin(), {"--endpoints", server_->endpoint()});
    words.insert(words.begin(), program);
    return processes_.emplace_back(std::move(words), file("out" + std::to_string(++started_)));
  }
  Process& conclave(Words words) { return start(CONCLAVE_COMMAND, std::move(words)); }

  struct Ended {
    int status;
    std::string output;
  };
  Ended run(Words words) {
    Process& process = conclave(std::move(words));
    const int status = status_of(process);
    return {status, process.output()};
  }
  std::string etcdctl(Words words) {
    Process& process = start(etcdctl_binary(), std::move(words));
    process.wait();
    return process.output();
  }
  // Waits until the output of the process contains `text`.
  static bool says(const Process& process, const std::string& text) {
    return wait_until([&] { return process.output().find(text) != std::string::npos; });
  }
  static int status_of(Process& process) {
    const int status = process.wait();
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }

  std::string file(const std::string& name) const { return directory_.path() / name; }
  std::string contents(const std::string& name) const {
    std::ifstream in(file(name));
    return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  }
  bool has_contender(const std::string& what) {
    return run({"lock", "--list", name_}).output.find(what) != std::string::npos;
  }

  // Queues a contender of another client, which stays until it is deleted.
  void queue_other_contender() {
    const std::string granted = run({"lease", "grant", "600"}).output;
    const std::string lease = granted.substr(6, granted.find(' ', 6) - 6);
    ASSERT_EQ(run({"put", name_ + "/squatter", "x", "--lease", lease}).status, 0) << granted;
  }

  // A command with a child, and a grandchild in another session; all of them ignore SIGTERM.
  Words family() const {
    const std::string pids = file("pids");
    return {"sh", "-c",
            "trap '' TERM; echo $$ >> " + pids + "; sleep 1000 & echo $! >> " + pids +
                "; setsid sh -c 'trap \"\" TERM; (sleep 1000 & echo $! >> " + pids + "); touch " +
                file("ready") + "' & wait; sleep 1000"};
  }
  // A command that succeeds if none of these processes is left.
  Words check_family() const {
    return {"sh", "-c",
            "for p in $(cat " + file("pids") + "); do kill -0 $p && exit 50; done; exit 0"};
  }
  Process& lock(const Words& flags, const Words& command) {
    Words words{"lock", name_};
    words.insert(words.end(), flags.begin(), flags.end());
    if (!command.empty()) words.push_back("--");
    words.insert(words.end(), command.begin(), command.end());
    return conclave(std::move(words));
  }

  inline static std::unique_ptr<StoreServer> server_;
  TempDir directory_;
  std::list<Process> processes_;
  int started_ = 0;
  std::string name_;
};

}  // namespace conclave::test
