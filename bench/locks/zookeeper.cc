#include "conclave/bench/locks/zookeeper.h"

#include <fstream>
#include <sstream>
#include <utility>

#include "conclave/base/os/unique_fd.h"
#include "conclave/bench/rig.h"

namespace conclave::bench {
namespace {

// The answer to `srvr`, which has a line "Mode: …" once the member serves.
std::string zookeeper_status(std::uint16_t port) {
  const UniqueFd connection(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval limit{.tv_sec = 1, .tv_usec = 0};
  ::setsockopt(connection.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  std::string answer;
  if (connection.get() < 0 ||
      ::connect(connection.get(), reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0 ||
      ::send(connection.get(), "srvr", 4, MSG_NOSIGNAL) != 4) {
    return answer;
  }
  char bytes[1024];
  for (ssize_t size = 0; (size = ::read(connection.get(), bytes, sizeof(bytes))) > 0;) {
    answer.append(bytes, static_cast<std::size_t>(size));
  }
  return answer;
}

}  // namespace

std::vector<std::string> java_command(const std::filesystem::path& home, std::string main_class) {
  return {"/usr/bin/env", "java", "-cp", home.string() + ":" + (home / "*").string(),
          std::move(main_class)};
}

ZooKeeperCluster::ZooKeeperCluster(const std::filesystem::path& home,
                                   const std::filesystem::path& parent, std::size_t members,
                                   const Detour& detour)
    : directory_(parent) {
  std::ostringstream common;
  common << "tickTime=2000\ninitLimit=10\nsyncLimit=5\nforceSync=yes\nmaxClientCnxns=0\n"
            "admin.enableServer=false\nclientPortAddress=127.0.0.1\n";
  // A member listens on the ports of its own line, and dials those of the other lines.
  std::vector<std::string> own_lines;
  std::vector<std::string> others_lines;
  for (std::size_t id = 1; members > 1 && id <= members; ++id) {
    const auto line = [id](std::uint16_t quorum, std::uint16_t election) {
      return "server." + std::to_string(id) + "=127.0.0.1:" + std::to_string(quorum) + ':' +
             std::to_string(election) + '\n';
    };
    const std::uint16_t quorum = test::free_port();
    const std::uint16_t election = test::free_port();
    own_lines.push_back(line(quorum, election));
    others_lines.push_back(line(detour ? detour(quorum) : quorum, election));
  }
  for (std::size_t id = 1; id <= members; ++id) {
    const auto data = std::filesystem::absolute(directory_.path()) / std::to_string(id);
    std::filesystem::create_directory(data);
    ports_.push_back(test::free_port());
    std::ofstream(data / "myid") << id << '\n';
    std::ofstream settings(data / "zoo.cfg");
    settings << common.str() << "dataDir=" << data.string() << "\nclientPort=" << ports_.back()
             << '\n';
    for (std::size_t i = 0; i < own_lines.size(); ++i) {
      settings << (i + 1 == id ? own_lines : others_lines)[i];
    }
    settings.close();
    auto command = java_command(home, "org.apache.zookeeper.server.quorum.QuorumPeerMain");
    // Otherwise it would remove the nodes of old locks in the background, during others' runs.
    command.insert(command.end() - 1, "-Dznode.container.checkIntervalMs=86400000");
    command.push_back(data / "zoo.cfg");
    members_.push_back(std::make_unique<test::Process>(std::move(command), data / "output"));
  }
}

Result<std::vector<std::uint16_t>> ZooKeeperCluster::wait_for_ports() const {
  std::vector<std::uint16_t> ports = ports_;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    std::string status;
    const auto has_mode = [&] { return status.find("Mode: ") != std::string::npos; };
    test::wait_until(
        [&] {
          status = zookeeper_status(ports_[i]);
          return has_mode() || is_interrupted() || members_[i]->poll();
        },
        std::chrono::seconds(60));
    if (!has_mode()) return failure("ZooKeeper does not serve:\n" + members_[i]->output());
    if (status.find("Mode: leader") != std::string::npos) std::swap(ports[0], ports[i]);
  }
  return ports;
}

std::vector<pid_t> ZooKeeperCluster::pids() const {
  std::vector<pid_t> pids;
  pids.reserve(members_.size());
  for (const auto& member : members_) pids.push_back(member->pid());
  return pids;
}

}  // namespace conclave::bench
