#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave {

// How a call ended. `code` is gRPC's. `sent` is false only if the request surely never left this
// process.
struct CallStatus {
  int code = 0;
  std::string message;
  bool sent = true;
};

// One bidirectional stream. Destroying it cancels the call; nothing is delivered after that. It may
// be destroyed from within its own callbacks.
class Stream {
 public:
  virtual ~Stream() = default;
  virtual void send(std::string request) = 0;
  // Half-closes the stream: tells the server that no more requests will come. A server-streaming
  // method starts to respond only after this call.
  virtual void finish_sending() {}
  // Stops fetching replies until resume(), so that the server has to wait; some that are under way
  // may still come. A stream that cannot stop goes on delivering.
  virtual void pause() {}
  virtual void resume() {}
};

// The transport to one endpoint, as a port: the client uses gRPC's, a simulation has its own.
// Requests and replies are serialized protobuf messages; methods are full names
// ("/etcdserverpb.KV/Range").
//
// Threads: call it from the executor's tasks only. Every callback is a task of its own, which runs
// after the call has returned. Destroying a channel cancels its calls without a callback.
class Channel {
 public:
  virtual ~Channel() = default;

  // Whether there is a connection, as far as is known. A transport without connections always
  // answers true, and connect() is never called.
  virtual bool connected() const { return true; }
  // Connects if there is no connection, and makes a call to see whether the server answers. It
  // resolves the name again, and does not wait after earlier failures. If several calls overlap,
  // the channel keeps the first connection that answers.
  using ConnectDone = std::function<void(const CallStatus& status)>;
  virtual void connect(ConnectDone done) { static_cast<void>(done); }
  // Makes later calls and streams use a new connection, to another of the endpoint's addresses if
  // it has several. Open calls and streams go on, and the old connection closes after them. If no
  // new connection can be made, the channel may return to the old one.
  virtual void abandon_connection() {}
  // The same for an endpoint that is no longer wanted, so the channel keeps no old connection.
  virtual void close_connection() { abandon_connection(); }
  // Whether the server has refused a batch of transactions (api/txn_batch.h) as unknown.
  virtual bool lacks_batches() const { return false; }

  using UnaryDone = std::function<void(const CallStatus& status, std::string_view reply)>;
  virtual void unary(std::string_view method, std::string request, std::string_view auth_token,
                     Instant deadline, UnaryDone done) = 0;

  struct StreamSink {
    std::function<void(std::string_view reply)> message;
    std::function<void(const CallStatus& status)> closed;  // once, last
  };
  virtual std::unique_ptr<Stream> open(std::string_view method, std::string_view auth_token,
                                       StreamSink sink) = 0;
};

// Opens channels by endpoint ("host:port", "http://host:port", "https://host:port"). Opening
// connects nothing yet; a malformed endpoint is Errc::invalid_argument.
class ChannelFactory {
 public:
  virtual ~ChannelFactory() = default;
  virtual Result<std::unique_ptr<Channel>> open(const std::string& endpoint) = 0;
};

}  // namespace conclave
