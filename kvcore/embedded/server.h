#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"

namespace conclave {

struct EmbeddedOptions {
  std::string name = "embedded";
  std::string data_dir;  // made if absent, with mode 0700; one process at a time
  // The URLs on which the server listens for clients, including those in this process. With port 0
  // the system chooses a free port.
  std::vector<std::string> listen_urls{"http://127.0.0.1:0"};
  // The server compacts revisions older than this, and younger ones when the store nears its quota.
  // Zero keeps all.
  std::chrono::seconds history_retention{3600};
  std::uint64_t quota_bytes = std::uint64_t{2} << 30;
  // While authentication is off, the server serves only this machine. With this option, whoever
  // reaches `listen_urls` may read and change everything.
  bool trust_network = false;
};

// A Conclave server inside your process: for a single node that needs no second daemon, and for
// tests that want a real store in a fresh directory.
//
// Caveats: it ends with the process. Locks that others hold there can then be neither released nor
// acquired until it runs again on the same directory; the time in between does not count for their
// leases. Other processes reach it as they reach any server.
//
// It does everything that a single `conclaved` without TLS does, with the same files, so a
// directory can be used by one and later by the other (but not the directory of a cluster's
// member). A failed write or sync stops the server, not the process: calls then fail, and failure()
// says why.
//
// Thread-safe. Destroy the clients that use it first, or their calls will wait until their
// deadlines. The server's threads block all signals.
//
//   #include <conclave/client/client.h>
//
//   Result<EmbeddedServer> server = EmbeddedServer::start({.data_dir = "/var/lib/app/locks"});
//   if (!server) return server.error();
//   Result<Client> client = Client::connect({.endpoints = server->endpoints()});
class EmbeddedServer {
 public:
  // Blocks until the stored state is loaded and the server listens. Errors: invalid_argument (a
  // malformed URL), io (the directory or the address cannot be used, or too few threads or file
  // descriptors are left), unavailable (another process has the directory), corrupt (stored bytes
  // are damaged; nothing was changed). Nothing runs or listens after an error.
  static Result<EmbeddedServer> start(EmbeddedOptions options);

  EmbeddedServer(EmbeddedServer&&) noexcept;
  EmbeddedServer& operator=(EmbeddedServer&&) noexcept;
  // stop().
  ~EmbeddedServer();

  // For ClientOptions::endpoints, with the ports that were taken.
  const std::vector<std::string>& endpoints() const CONCLAVE_LIFETIME_BOUND;

  // The error that has stopped the server; nullopt while it serves.
  std::optional<Error> failure() const;

  // Refuses new requests, answers those under way, and makes everything durable. Blocks for some
  // seconds at most. A second call does nothing.
  void stop();

 private:
  struct Impl;
  explicit EmbeddedServer(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace conclave
