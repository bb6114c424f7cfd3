#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/bench/server_cluster.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/process.h"

namespace conclave::bench {

// The command that runs `main_class` of those in `home`, where scripts/build_lock_peers.sh has put
// ZooKeeper, Curator and the twins of lock-load and task-load.
std::vector<std::string> java_command(const std::filesystem::path& home, std::string main_class);

// ZooKeeper's servers on free ports. They sync every write. The destructor ends them, and removes
// their directory.
class ZooKeeperCluster {
 public:
  // Returns at once.
  ZooKeeperCluster(const std::filesystem::path& home, const std::filesystem::path& parent,
                   std::size_t members, const Detour& detour);

  // Waits until all serve, and returns their clients' ports, the leader's first.
  Result<std::vector<std::uint16_t>> wait_for_ports() const;
  std::vector<pid_t> pids() const;

 private:
  test::FreshDirectory directory_;
  std::vector<std::uint16_t> ports_;
  std::vector<std::unique_ptr<test::Process>> members_;
};

}  // namespace conclave::bench
