#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "conclave/http/server.h"
#include "conclave/tls/server_context.h"

namespace conclave::http {

// The server's thread and its connections. All calls but start() and stop() may come from any
// thread; they only leave work for this one.
class Loop {
 public:
  // `tls` may be nullptr.
  static std::shared_ptr<Loop> make(const Limits& limits, std::unique_ptr<tls::ServerContext> tls);
  virtual ~Loop() = default;

  virtual void start(Handler handler, Refusal refusal) = 0;
  virtual void stop() = 0;
  virtual void post(std::function<void()> work) = 0;
  // Takes the descriptor of a new connection.
  virtual void adopt(int fd) = 0;
  virtual void add_metrics(MetricsText& text) const = 0;

  // For Reply. Requests are named by numbers that never repeat.
  virtual void answer(std::uint64_t request, Response response) = 0;
  virtual void after(std::uint64_t request, Duration time, std::function<void()> expired) = 0;
  virtual void on_gone(const std::shared_ptr<Exchange>& exchange, std::function<void()> gone) = 0;
  virtual void on_half_close(std::uint64_t request, std::function<void()> half_closed) = 0;
};

// What the copies of a Reply share.
struct Exchange {
  Exchange(std::weak_ptr<Loop> served_by, std::uint64_t number)
      : loop(std::move(served_by)), request(number) {}
  ~Exchange();
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  void answer(Response response);

  const std::weak_ptr<Loop> loop;
  const std::uint64_t request;
  std::atomic<bool> is_answered = false;
};

}  // namespace conclave::http
