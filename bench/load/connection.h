#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/os/socket.h"
#include "conclave/base/result.h"
#include "conclave/bench/load/event_loop.h"
#include "conclave/bench/load/grpc_frame.h"

struct nghttp2_session;

namespace conclave::bench {

// How a call ended: gRPC's status, 0 for success; -1 if the connection ended first.
struct Status {
  int code = -1;
  std::string_view message;
};

// The TLS and authentication settings of a connection.
struct Access {
  bool has_tls = false;
  std::string token;  // empty: authentication is off
};

// Connects to a port of this machine. Blocks until connected.
Result<std::unique_ptr<Socket>> connect_to(std::uint16_t port, bool has_tls);

// Receives the answers to a call. Both functions may begin new calls on the same connection.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void on_message(std::string_view message) = 0;
  // The last call: the stream is gone afterwards.
  virtual void on_end(const Status& status) = 0;
};

// gRPC over one HTTP/2 connection, on nghttp2. It leaves out what comparing servers
// does not need, so that the generator takes little processor time: no deadlines, no retries, and
// flow control windows so wide that the server never waits for this reader.
class Connection : private Pollable {
 public:
  class Stream;

  // Connects to a port of this machine. Blocks until connected.
  static Result<std::unique_ptr<Connection>> open(EventLoop& loop, std::uint16_t port,
                                                  const Access& access = {});
  ~Connection() override;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // A call with one request, already framed. `path` must outlive the call.
  Stream* unary(std::string_view path, std::string_view framed_request, StreamHandler& handler);
  // A call with many requests.
  Stream* stream(std::string_view path, StreamHandler& handler);
  // Both kinds of streams are valid until the handler's on_end().
  void send(Stream* stream, std::string_view framed_request);
  // The connection calls the handler's on_end() after it has sent the cancellation.
  void cancel(Stream* stream);

  // From now on it only sends, like a client that hangs.
  void stop_reading() { reads_ = false; }

  bool is_broken() const { return broken_; }

 private:
  struct Callbacks;

  Connection(EventLoop& loop, std::unique_ptr<Socket> socket, std::string authority,
             std::string token);

  void on_ready(std::uint32_t events) override;
  void flush() override;
  void wake();
  void read_some();
  bool write_held();
  void fail(std::string_view why);
  Stream* take_stream(StreamHandler& handler);
  void submit(std::string_view path, Stream* stream);
  void end(Stream* stream, const Status& status);

  EventLoop& loop_;
  const std::unique_ptr<Socket> socket_;
  const std::string authority_;
  const std::string token_;
  nghttp2_session* session_ = nullptr;
  std::string held_;  // bytes of the session that the socket has not taken yet
  std::size_t held_sent_ = 0;
  bool marked_ = false;
  bool broken_ = false;
  bool reads_ = true;
  std::vector<std::unique_ptr<Stream>> streams_;  // those that have ended are used again
  std::vector<Stream*> idle_;
};

}  // namespace conclave::bench
