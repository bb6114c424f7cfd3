#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "conclave/client/call_kind.h"
#include "conclave/client/client.h"

namespace conclave {

// One bidirectional stream at one endpoint. When it ends, its user has to open another. The client
// then uses another endpoint if this one has failed. Destroying it cancels the call.
//
// Up to about 4 MiB of replies wait in memory for next(); beyond that the server has to wait.
//
// Threads: any, but next() from one at a time.
class RawStream {
 public:
  RawStream(RawStream&& other) noexcept;
  RawStream& operator=(RawStream&& other) noexcept;
  ~RawStream();

  // Does not block. It does nothing once the stream has ended; next() says why it has.
  void send(std::string request);
  // Half-closes the stream: tells the server that no more requests will come. A server-streaming
  // method starts to respond only after this call.
  void finish_sending();

  // Blocks for the next reply; nullopt: the server has ended the stream without an error. Errors:
  // timed_out and cancelled, after which the stream goes on. Any other has ended the stream, and
  // every further call returns it.
  Result<std::optional<std::string>> next(
      const std::stop_token& stop = {},
      std::optional<std::chrono::milliseconds> timeout = std::nullopt);

 private:
  friend class RawClient;
  struct State;
  explicit RawStream(std::shared_ptr<State> state);

  std::shared_ptr<State> state_;
};

// Sends and returns serialized messages of etcd's API, by full method name
// ("/etcdserverpb.KV/Range"): for programs that print or pass on whole replies. Generate the
// messages from etcd's own .proto files; they do not collide with the library's.
//
// Failover, authentication, errors, threads, blocking and lifetime are those of Client. `kind` says
// whether a call may be sent again when the store may have carried it out already.
//
// The client's namespace applies to the keys in the messages of the services KV, Watch, Lease, Lock
// and Election. All other messages pass unchanged, so a role's ranges have their full names, and a
// snapshot holds the whole store. In a namespace, a request with keys that cannot be parsed is not
// sent, and neither is an unknown method of those services: that is Errc::invalid_argument.
//
//   RawClient raw(client);
//   Result<std::string> reply = raw.call("/etcdserverpb.KV/Range", request.SerializeAsString(),
//                                        CallKind::read);
class RawClient {
 public:
  explicit RawClient(Client& client) : client_(&client) {}

  Result<std::string> call(std::string method, std::string request, CallKind kind,
                           const CallOptions& options = {});
  // Sends the call to this endpoint only, and once; it need not be one of the client's. If the
  // server cannot be reached, it fails with Errc::unavailable at once and not at the timeout.
  Result<std::string> call_at(std::string endpoint, std::string method, std::string request,
                              CallKind kind, const CallOptions& options = {});

  // Opens a stream at `endpoint`, or, if none is given, at the endpoint in use or the first other
  // one that can be reached. Blocks while it authenticates and, without `endpoint`, connects.
  Result<RawStream> open(std::string method, const CallOptions& options = {});
  Result<RawStream> open_at(std::string endpoint, std::string method,
                            const CallOptions& options = {});

 private:
  struct Opening;

  Client* client_;
};

}  // namespace conclave
