#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/url.h"

namespace conclave::transport {

// Empty if the host is a name.
std::optional<SocketAddress> socket_address(const Url& url);
// Parses gRPC's name of the other end: ipv4:127.0.0.1:80 or ipv6:%5B::1%5D:80.
std::optional<SocketAddress> socket_address(const std::string& grpc_peer);
// Whether one of the addresses in a target, such as ipv4:10.0.0.1:80,10.0.0.2:80, has this IP.
bool lists_host(const std::string& grpc_target, const std::string& ip);

// Finds out by plain connections whether any process listens at an address. gRPC neither reports
// why it could not connect nor tries at once.
//
// A dying process may still accept a connection just before its port closes. So a connection that
// closes before any byte came does not prove that the process lives, and is tried again.
//
// Thread-safe. All probes share one thread.
class Prober {
 public:
  // Called on the prober's thread, never after stop(). `refused` means that certainly no process
  // listens; silence and other errors are no refusal.
  using Done = std::function<void(bool refused)>;

  Prober();
  ~Prober() { stop(); }
  Prober(const Prober&) = delete;
  Prober& operator=(const Prober&) = delete;

  void probe(const SocketAddress& address, Done done);
  void stop();

 private:
  using Clock = std::chrono::steady_clock;

  struct Probe {
    SocketAddress address;
    Done done;
    UniqueFd fd{};  // invalid until the first try
    bool is_connected = false;
    int tries_left = 0;
    Clock::time_point deadline{};
  };
  enum class Outcome { pending, refused, not_refused };

  void run();
  void wait(const std::list<Probe>& probes) const;
  static bool proceed(Probe& probe);
  static Outcome connect(Probe& probe);
  static Outcome check(Probe& probe);

  std::mutex mutex_;
  std::list<Probe> new_;
  bool stopping_ = false;
  const UniqueFd wake_;
  std::thread thread_;
};

}  // namespace conclave::transport
