#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <sys/types.h>

#include "conclave/bench/server_process.h"

namespace conclave::bench {

// Takes a port on which a member listens for the others, and returns the port that they dial.
// Without a detour, they dial the member itself.
using Detour = std::function<std::uint16_t(std::uint16_t)>;

// A cluster of one or more members, all of the same program, on free ports of this machine. The
// destructor ends the members and removes their directories.
class ServerCluster {
 public:
  ServerCluster(const ServerProgram& program, const std::filesystem::path& parent,
                std::size_t members, const Detour& detour = {});

  // Starts all members, and returns at once. Flags of an earlier restart_with() still apply.
  void launch();
  // Kills all, and starts them on the same data with these flags added to those of the program.
  void restart_with(std::vector<std::string> flags);
  // Starts one that was killed, with the flags of the others.
  void launch(std::size_t member) { (*this)[member].launch(flags_); }

  std::size_t size() const { return members_.size(); }
  ServerProcess& operator[](std::size_t member) { return *members_.at(member); }
  std::vector<pid_t> pids() const;
  // True if at least one member has ended.
  bool has_ended();
  // The ends of the members' logs.
  std::string recent_output() const;

 private:
  std::vector<std::unique_ptr<ServerProcess>> members_;
  std::vector<std::string> flags_;
};

}  // namespace conclave::bench
