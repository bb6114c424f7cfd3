#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "conclave/base/clock.h"
#include "conclave/base/metrics.h"
#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/http/message.h"
#include "conclave/tls/files.h"

namespace conclave {
class Acceptor;
}

namespace conclave::http {

class Loop;
struct Exchange;

struct Limits {
  // The limit on open connections, which is lowered to fit the limit on open files. At the limit, a
  // new connection evicts the longest idle connection. Waiting requests may use only nine
  // tenths of the connections. Beyond that, a request that would have to wait gets status 503.
  std::size_t connections_max = 20'000;
  // The size limits for a request's headers and body. A larger request gets status 431 or 413.
  std::size_t head_bytes_max = std::size_t{16} << 10;
  std::size_t body_bytes_max = std::size_t{64} << 10;
  // The memory limit for incomplete requests and unsent responses. A shared body counts once. Above
  // the limit, the server closes connections that hold such memory, the longest idle first.
  std::size_t memory_bytes_max = std::size_t{256} << 20;
  // The time limit for receiving a request. A slower request gets status 408. For a connection's
  // first request, the time starts when the client connects.
  std::chrono::milliseconds request_timeout{10'000};
  std::chrono::milliseconds write_timeout{10'000};  // how long a client may stop reading a reply
  std::chrono::milliseconds idle_timeout{120'000};  // how long an idle connection stays open
};

struct ServerOptions {
  Url url{"http", "127.0.0.1", 0};  // where to listen; `tls`, not the scheme, selects HTTPS
  // The TLS files are reloaded when they change. With TLS, the process must ignore SIGPIPE.
  std::optional<tls::Files> tls{};
  Limits limits{};
  bool trusts_network = false;  // if true, is_stranger() is false for everybody
};

// Whether a client is on another host, and neither a certificate nor `trusts_network` admits it.
// The handler must check this. The server does not, so that /health and /metrics are open to all.
bool is_stranger(const ServerOptions& options, const std::string& peer_ip);
// The message with which a bridge refuses a client for which is_stranger() is true.
inline constexpr char kStrangerRefusal[] =
    "this adapter serves only its own machine. To let other machines in, demand certificates with "
    "--trusted-ca-file, or start it with --trust-network";

// A handle for sending the response to one request. All copies refer to the same request. If the
// last copy is destroyed before a response is sent, the client gets status 500.
//
// A Reply may be used on any thread, never blocks, and may outlive its server.
class Reply {
 public:
  explicit Reply(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}

  // Sends the response. Only the first call has an effect.
  void send(Response response) const;
  // Calls `expired` on the server's thread after `time`, unless the request has ended by then.
  void after(Duration time, std::function<void()> expired) const;
  // Calls `gone` later, on the server's thread, if the request ends without a response because the
  // client disconnected, too many requests are waiting, or the server stops.
  void on_gone(std::function<void()> gone) const;
  // By default, a client that half-closes its connection counts as disconnected. If the handler
  // calls this function, the connection stays open for the response, and `half_closed` is called on
  // the server's thread. Respond soon after that, because the client may really be gone.
  void on_half_close(std::function<void()> half_closed) const;

 private:
  std::shared_ptr<Exchange> exchange_;
};

// A handler runs on the server's thread, so it must not block. It may keep `reply` and respond
// later. If it throws, the client gets status 500. An exception from any other callback closes at
// most that connection, and never stops the server.
using Handler = std::function<void(const Request& request, const Reply& reply)>;

// Builds the error responses that the server sends without calling the handler, such as status 413.
using Refusal = Response (*)(int status, std::string_view why);

// The bridges' HTTP/1.1 server. One thread serves all connections, so a waiting request does not
// tie up a thread.
//
// Call bind(), start() and stop() on one thread. The other methods may be called on any thread.
//
//   auto server = Server::bind({.url = {"http", "127.0.0.1", 8500}});
//   if (!server) return server.error();
//   return (*server)->start([](const Request& request, const Reply& reply) {
//     reply.send(text_response(200, "you asked for " + request.path));
//   });
class Server {
 public:
  // Binds the address, but refuses connections until start(). Errors: io, also for a bad TLS file.
  static Result<std::unique_ptr<Server>> bind(ServerOptions options);
  ~Server();

  // Returns the server's URL. If port 0 was requested, the URL has the port that the system chose.
  const Url& url() const;
  // Starts accepting connections. Fails with io if another process took the port after bind().
  Result<void> start(Handler handler, Refusal refusal = text_response);
  // Runs `work` on the server's thread, in the order of the calls. After stop(), `work` is dropped.
  void post(std::function<void()> work) const;
  // Closes all connections. After it returns, no handler or callback is running or will run, so
  // call it before you destroy anything that they use. It may be called more than once.
  void stop();

  void add_metrics(MetricsText& text) const;

 private:
  Server(std::unique_ptr<Acceptor> acceptor, std::shared_ptr<Loop> loop);

  std::unique_ptr<Acceptor> acceptor_;
  std::shared_ptr<Loop> loop_;
};

}  // namespace conclave::http
