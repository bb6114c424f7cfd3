#pragma once

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/process.h"

namespace conclave::test {

// The etcd binary whose `grpc-proxy` stands in front of each member: the environment variable
// CONCLAVE_TEST_PROXY, or "" for no proxy.
inline std::string proxy_binary() {
  // Tests read the environment before they start a thread. NOLINTNEXTLINE(concurrency-mt-unsafe)
  const char* named = std::getenv("CONCLAVE_TEST_PROXY");
  return named != nullptr ? named : "";
}

// The etcd binary in `peers_dir` (CMake's CONCLAVE_PEERS_DIR), or the program that the environment
// variable CONCLAVE_TEST_SERVER names, which must take etcd's flags; "" if there is none, or if
// proxy_binary() names a program that is missing.
inline std::string etcd_binary(const std::string& peers_dir) {
  if (!proxy_binary().empty() && !std::filesystem::exists(proxy_binary())) return {};
  // Tests read the environment before they start a thread. NOLINTNEXTLINE(concurrency-mt-unsafe)
  if (const char* named = std::getenv("CONCLAVE_TEST_SERVER")) return named;
  const std::filesystem::path path = std::filesystem::path(peers_dir) / "etcd";
  return std::filesystem::exists(path) ? path.string() : std::string();
}

// The number of members for tests that work with any number: the environment variable
// CONCLAVE_TEST_MEMBERS, or 1.
inline int cluster_size() {
  // As above. NOLINTNEXTLINE(concurrency-mt-unsafe)
  const char* asked = std::getenv("CONCLAVE_TEST_MEMBERS");
  return asked != nullptr ? std::max(1, std::atoi(asked)) : 1;
}

inline bool accepts_connections(std::uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool connected =
      ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  close(fd);
  return connected;
}

// Real etcd processes on free ports of this machine, with their data in a temporary directory. Each
// member can be killed, paused, continued and restarted.
//
// With a proxy_binary(), the endpoints are those of proxies without TLS, one for each member. A
// proxy is killed and restarted with its member, but goes on running while the member is paused.
class EtcdCluster {
 public:
  // `flags` go to every member; a --cert-file among them makes the client URLs https.
  EtcdCluster(std::string binary, int members, std::vector<std::string> flags = {})
      : binary_(std::move(binary)), flags_(std::move(flags)) {
    const bool tls = std::ranges::find(flags_, "--cert-file") != flags_.end();
    for (int i = 0; i < members; ++i) {
      Member member;
      member.name = "m" + std::to_string(i);
      member.client_port = free_port();
      member.client_url = (tls ? "https" : "http") + std::string("://127.0.0.1:") +
                          std::to_string(member.client_port);
      member.peer_url = "http://127.0.0.1:" + std::to_string(free_port());
      if (!proxy_.empty()) member.proxy_address = "127.0.0.1:" + std::to_string(free_port());
      if (i > 0) initial_cluster_ += ",";
      initial_cluster_ += member.name + "=" + member.peer_url;
      members_.push_back(std::move(member));
    }
    for (std::size_t i = 0; i < members_.size(); ++i) start_member(i);
    for (std::size_t i = 0; i < members_.size(); ++i) start_proxy(i);
  }

  std::size_t size() const { return members_.size(); }
  std::vector<std::string> endpoints() const {
    std::vector<std::string> out;
    for (const Member& member : members_) {
      out.push_back(proxy_.empty() ? member.client_url : "http://" + member.proxy_address);
    }
    return out;
  }

  void start(std::size_t index) {
    start_member(index);
    start_proxy(index);
  }
  void kill(std::size_t index) {
    members_.at(index).proxy.reset();
    members_.at(index).process.reset();
  }
  bool runs(std::size_t index) const { return members_.at(index).process != nullptr; }
  void pause(std::size_t index) { members_.at(index).process->pause(); }
  void resume(std::size_t index) { members_.at(index).process->kill(SIGCONT); }

  std::string log(std::size_t index) const { return members_.at(index).process->output(); }

 private:
  struct Member {
    std::string name;
    std::uint16_t client_port = 0;
    std::string client_url;
    std::string peer_url;
    std::string proxy_address;
    std::unique_ptr<Process> process;
    std::unique_ptr<Process> proxy;
  };

  void start_member(std::size_t index) {
    Member& member = members_.at(index);
    const std::filesystem::path data = directory_.path() / member.name;
    std::vector<std::string> arguments{binary_,           "--name",
                                       member.name,       "--data-dir",
                                       data.string(),     "--listen-client-urls",
                                       member.client_url, "--advertise-client-urls",
                                       member.client_url, "--listen-peer-urls",
                                       member.peer_url,   "--initial-advertise-peer-urls",
                                       member.peer_url,   "--initial-cluster",
                                       initial_cluster_};
    arguments.insert(arguments.end(), flags_.begin(), flags_.end());
    member.process =
        std::make_unique<Process>(std::move(arguments), directory_.path() / (member.name + ".log"));
  }

  void start_proxy(std::size_t index) {
    if (proxy_.empty()) return;
    Member& member = members_.at(index);
    // The proxy of etcd 3.7 exits unless it reaches its member within five seconds.
    wait_until([&] { return accepts_connections(member.client_port); });
    member.proxy = std::make_unique<Process>(
        std::vector<std::string>{proxy_, "grpc-proxy", "start", "--endpoints", member.client_url,
                                 "--listen-addr", member.proxy_address, "--advertise-client-url",
                                 member.proxy_address, "--data-dir",
                                 (directory_.path() / (member.name + "-proxy")).string()},
        directory_.path() / (member.name + "-proxy.log"));
  }

  std::string binary_;
  std::string proxy_ = proxy_binary();
  std::vector<std::string> flags_;
  std::string initial_cluster_;
  TempDir directory_;
  std::vector<Member> members_;
};

}  // namespace conclave::test
