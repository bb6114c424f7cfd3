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
  // Fewer if the process may not open so many files. One more ends the connection that has been
  // silent longest. A tenth of them is kept for requests that are answered at once: a request that
  // would wait beyond that gets 503.
  std::size_t connections_max = 20'000;
  std::size_t head_bytes_max = std::size_t{16} << 10;  // beyond it: 431
  std::size_t body_bytes_max = std::size_t{64} << 10;  // beyond it: 413
  // For unfinished requests and unread answers; a shared body counts once. Beyond it, those of
  // their connections that have been silent longest are ended.
  std::size_t memory_bytes_max = std::size_t{256} << 20;
  // For a whole request, from its first byte; for the first one, from the connection: 408.
  std::chrono::milliseconds request_timeout{10'000};
  std::chrono::milliseconds write_timeout{10'000};  // in which the client reads nothing
  std::chrono::milliseconds idle_timeout{120'000};  // between requests
};

struct ServerOptions {
  Url url{"http", "127.0.0.1", 0};  // its scheme follows from `tls`
  // The files are read again when they change. Caveat: the process must ignore SIGPIPE.
  std::optional<tls::Files> tls{};
  Limits limits{};
};

// The way back to the client of one request. Copies are the same reply. If the last copy is
// destroyed without an answer, the client gets 500.
//
// Threads: any; nothing blocks. It may outlive its server.
class Reply {
 public:
  explicit Reply(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}

  // Only the first answer counts.
  void send(Response response) const;
  // Calls `expired` on the server's thread after this time, unless the request is over by then.
  void after(Duration time, std::function<void()> expired) const;
  // Calls `gone` on the server's thread if the request ends without its answer: the client has
  // left, or too many wait, or the server stops. Never from within this call.
  void on_gone(std::function<void()> gone) const;
  // A client that has closed only its sending half looks like one that has left. After this call,
  // from within the handler, such a connection stays open for the answer, and `half_closed` is
  // called on the server's thread. Answer soon then, because nobody may be there any more.
  void on_half_close(std::function<void()> half_closed) const;

 private:
  std::shared_ptr<Exchange> exchange_;
};

// Called on the server's thread, so it must not block. It may keep the reply and answer later.
// If it throws, the client gets 500. An exception from any other callback ends its connection at
// most, never the server.
using Handler = std::function<void(const Request& request, const Reply& reply)>;

// Makes the answers that the server gives by itself, such as 413.
using Refusal = Response (*)(int status, std::string_view why);

// The HTTP/1.1 server of the bridges. One thread serves all connections; a request that waits for
// its answer costs no thread.
//
// Threads: bind(), start() and stop() from one thread; the rest from any.
//
//   auto server = Server::bind({.url = {"http", "127.0.0.1", 8500}});
//   if (!server) return server.error();
//   return (*server)->start([](const Request& request, const Reply& reply) {
//     reply.send(text_response(200, "you asked for " + request.path));
//   });
class Server {
 public:
  // Connections are refused until start(). Errors: io, naming the address or the TLS file.
  static Result<std::unique_ptr<Server>> bind(ServerOptions options);
  ~Server();

  // With the port that the system chose, if 0 was asked for.
  const Url& url() const;
  // Errors: io, if another process listens on the port by now.
  Result<void> start(Handler handler, Refusal refusal = text_response);
  // Runs `work` on the server's thread, in the order of the calls; after stop(), not at all.
  void post(std::function<void()> work) const;
  // Closes all connections. Once it returns, no handler or callback runs or will run: call it
  // before destroying what they use. May be called more than once.
  void stop();

  // conclave_http_…: connections, waiting requests, answers by status, ended connections by cause.
  void add_metrics(MetricsText& text) const;

 private:
  Server(std::unique_ptr<Acceptor> acceptor, std::shared_ptr<Loop> loop);

  std::unique_ptr<Acceptor> acceptor_;
  std::shared_ptr<Loop> loop_;
};

}  // namespace conclave::http
