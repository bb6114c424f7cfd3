#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/listener/accepted.h"
#include "conclave/tls/files.h"

namespace conclave::listener {

// Accepts connections and hands them to a gRPC server. gRPC's own listener stops accepting
// permanently when file descriptors run out, and does not report why it cannot listen.
//
// Threads: one at a time. Lifetime: build the server before start(), and shut it down with
// shut_down().
//
//   auto ports = Listener::open(urls, tls, builder);
//   if (!ports) return ports.error();
//   auto server = builder.BuildAndStart();
//   if (server == nullptr) return (*ports)->build_error();
//   if (auto started = (*ports)->start(); !started) return started.error();
class Listener {
 public:
  // Binds the ports; connections are refused until start(). `tls` is used only for https; changed
  // files are read again (see Certificates). Errors: Errc::io, naming the URL (the address is in
  // use, or not one of this machine) or the TLS file that cannot be used. `reserved_descriptors`:
  // see Acceptor.
  static Result<std::unique_ptr<Listener>> open(const std::vector<Url>& urls, const tls::Files& tls,
                                                grpc::ServerBuilder& builder,
                                                int reserved_descriptors = 0);

  // The listening URLs, with port 0 replaced by the port that the system chose.
  std::vector<Url> urls() const;

  // The error to return if BuildAndStart() fails, since gRPC gives no reason.
  Error build_error() const;

  // Gets each new connection before gRPC does, and must not block. It either closes the connection
  // or passes it on: later, on one other thread, but not once shut_down() has begun.
  using Sorter = std::function<void(int connection, std::function<void(int connection)> pass_on)>;
  // Errors: Errc::io, if another process listens on one of the ports by now.
  Result<void> start(const Sorter& sorter = {}, const Acceptor::OnShortage& on_shortage = {});
  // Closes the ports. May be called more than once.
  void stop();

  // Closes the ports and shuts the server down; open calls have `grace` to end. gRPC then waits for
  // every write to a connection, however slow its reader is, so the listener cuts connections that
  // are left half a second after `grace`. Blocks; meanwhile another thread must poll gRPC's
  // completion queues.
  void shut_down(grpc::Server& server, std::chrono::milliseconds grace);

 private:
  struct Port {
    // Used for each new connection, so it must live as long as the acceptor.
    std::shared_ptr<grpc::ServerCredentials> credentials;
    std::unique_ptr<Acceptor> acceptor;
    std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> server;
  };

  Accepted accepted_;
  std::vector<Port> ports_;
};

}  // namespace conclave::listener
