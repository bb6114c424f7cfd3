#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/process.h"

namespace conclave::bench {

struct ServerProgram {
  std::string name;  // as the tables call it
  std::string path;
  std::vector<std::string> flags;  // beyond those that every server gets
  std::string follower_path{};     // if not empty, the last of several members runs this instead
};

// A member's name and ports.
struct MemberAddress {
  std::string name;
  std::uint16_t client_port = 0;
  std::uint16_t peer_port = 0;
  std::uint16_t advertised_peer_port = peer_port;  // where the other members reach it

  std::string peer_url() const {
    return "http://127.0.0.1:" + std::to_string(advertised_peer_port);
  }
};

// A server that takes etcd's flags, in a directory that the destructor removes. It syncs its
// writes, compacts nothing by itself, has a quota that no workload reaches, and logs errors only.
class ServerProcess {
 public:
  // `initial_cluster` is the flag of that name, with this member in it.
  ServerProcess(ServerProgram program, const std::filesystem::path& parent, MemberAddress address,
                std::string initial_cluster);

  // Starts it; returns at once. Call again after kill_hard() to start on the same data.
  // `more_flags` are of this run alone.
  void launch(const std::vector<std::string>& more_flags = {});
  // Ends it with SIGKILL, and returns when it has ended.
  void kill_hard();
  // Sends SIGKILL without waiting. kill_hard() must follow before it is launched again.
  void begin_kill() { signal(SIGKILL); }
  // Sends SIGSTOP, and returns when the process has stopped.
  void pause();
  void resume() { signal(SIGCONT); }

  const ServerProgram& program() const { return program_; }
  const std::string& name() const { return program_.name; }
  std::uint16_t port() const { return address_.client_port; }
  pid_t pid() const { return process_->pid(); }
  bool has_ended() { return process_->poll().has_value(); }
  // The end of what it wrote to its log.
  std::string recent_output() const;

 private:
  // Does nothing if it has ended, since another process may have its number by now.
  void signal(int number);

  ServerProgram program_;
  test::FreshDirectory directory_;
  const MemberAddress address_;
  const std::string initial_cluster_;
  std::unique_ptr<test::Process> process_;
};

}  // namespace conclave::bench
