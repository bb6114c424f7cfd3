#include "conclave/http/server.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <exception>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <sys/resource.h>
#include <sys/socket.h>

#include "conclave/base/os/acceptor.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/http/connection.h"

namespace conclave::http {
namespace {

// The file descriptors that are reserved for the store connection and for files.
constexpr int kReservedDescriptors = 64;
// Keep reading this long before closing. A close with unread input could lose the last response.
constexpr std::chrono::seconds kLinger(2);

// Returns a connection limit below the point at which the acceptor pauses, so that a new client can
// still evict an idle client.
std::size_t connections_that_fit(std::size_t wanted) {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  const rlim_t others = std::min<rlim_t>(rlim_t{3} * kReservedDescriptors, files.rlim_cur / 2);
  return std::min<rlim_t>(wanted, files.rlim_cur - others);
}

}  // namespace

// The state of one request, shared by all copies of its Reply.
struct Exchange {
  Exchange(std::weak_ptr<Loop> served_by, std::uint64_t number)
      : loop(std::move(served_by)), request(number) {}
  ~Exchange() {
    if (!is_answered) answer(text_response(500, "the request was dropped"));
  }

  void answer(Response response);
  // Runs `work` on the server's thread, with a null connection if the request has ended by then.
  void post(std::function<void(Loop&, Connection*)> work) const;

  const std::weak_ptr<Loop> loop;
  const std::uint64_t request;  // the request's number, which is never reused
  std::atomic<bool> is_answered = false;
};

// Owns the server's thread and its connections. Other threads submit work through post().
class Loop : public std::enable_shared_from_this<Loop> {
  using State = Connection::State;

 public:
  // `tls` may be nullptr.
  Loop(const Limits& limits, std::unique_ptr<tls::ServerContext> tls)
      : limits_(limits), tls_(std::move(tls)) {}

  void start(Handler handler, Refusal refusal) {
    refusal_ = refusal;
    handler_ = std::move(handler);
    thread_ = std::thread([this] {
      while (!io_.stopped()) contain_exceptions(nullptr, [this] { io_.run(); });
    });
  }

  void stop() {
    if (!thread_.joinable()) return;
    {
      const std::lock_guard lock(mutex_);
      is_stopped_ = true;
    }
    asio::post(io_, [this] {
      while (!connections_.empty()) {
        contain_exceptions(nullptr, [this] { close(*std::shared_ptr(*connections_.begin())); });
      }
      busy_.reset();
    });
    thread_.join();
    handler_ = nullptr;
  }

  void post(std::function<void()> work) {
    const std::lock_guard lock(mutex_);
    if (!is_stopped_) asio::post(io_, std::move(work));
  }

  void add_metrics(MetricsText& text) const {
    text.gauge("conclave_http_connections", "Open connections.", connection_count_.load());
    text.gauge("conclave_http_waiting_requests", "Requests without an answer yet.",
               waiting_count_.load());
    text.gauge("conclave_http_held_bytes", "Bytes of unfinished requests and unread answers.",
               static_cast<double>(held_bytes_));
    text.begin("conclave_http_responses_total", "counter", "Answers, by status.");
    for (std::size_t status = 0; status < by_status_.size(); ++status) {
      const auto count = static_cast<double>(by_status_[status]);
      if (count > 0) text.add({{"code", std::to_string(status)}}, count);
    }
    text.begin("conclave_http_ended_connections_total", "counter",
               "Connections that this server has ended, by cause.");
    for (std::size_t cause = 0; cause < kCauses.size(); ++cause) {
      text.add({{"cause", kCauses[cause]}}, static_cast<double>(by_cause_[cause]));
    }
  }

 private:
  friend Exchange;
  friend Reply;
  friend Server;

  // Runs `step`. If it throws, only `connection`, which may be null, is closed.
  void contain_exceptions(Connection* connection, const std::function<void()>& step) {
    try {
      step();
    } catch (const std::exception&) {
      ++by_cause_[static_cast<std::size_t>(Cause::error)];
      if (connection != nullptr && connection->state != State::closed) close(*connection);
    }
  }

  std::shared_ptr<Connection> find(std::uint64_t request) const {
    const auto found = waiting_.find(request);
    return found == waiting_.end() ? nullptr : found->second->shared_from_this();
  }

  // Starts serving a new connection, and takes ownership of `fd`.
  void open(int fd) {
    const auto connection = std::make_shared<Connection>(io_, fd, tls_.get(), limits_);
    boost::system::error_code error;
    connection->events.assign(fd, error);  // NOLINT(bugprone-unused-return-value)
    if (error) return;
    if (connections_.size() >= limits_.connections_max) {
      end_longest_idle(Cause::connections,
                       [](const Connection& each) { return each.state != State::waiting; });
    }
    connections_.insert(connection);
    ++connection_count_;
    set_timer(*connection, limits_.request_timeout);
    proceed(*connection);
  }

  // Advances the connection as far as possible without blocking, and schedules the next call.
  void proceed(Connection& connection) {
    if (connection.pass && connection.pass->is_revoked()) return close(connection);
    switch (connection.state) {
      case State::handshake:
        return shake_hands(connection);
      case State::idle:
      case State::reading:
        return read_request(connection);
      case State::waiting:
      case State::lingering:
        return notice_end(connection);
      case State::writing:
        return write_response(connection);
      case State::closed:
        return;
    }
  }

  auto continuation(Connection& connection) {
    return [this, held = connection.shared_from_this(), epoch = ++connection.wait_epoch](auto...) {
      if (held->wait_epoch == epoch) contain_exceptions(held.get(), [&] { proceed(*held); });
    };
  }
  void proceed_soon(Connection& connection) { asio::post(io_, continuation(connection)); }
  void proceed_when(Connection& connection, Descriptor::wait_type ready) {
    connection.events.async_wait(ready, continuation(connection));
  }

  void set_timer(Connection& connection, Duration time) {
    connection.timer.expires_after(time);
    connection.timer.async_wait([this, held = connection.shared_from_this(),
                                 epoch = ++connection.timer_epoch](boost::system::error_code) {
      if (held->timer_epoch == epoch) contain_exceptions(held.get(), [&] { time_out(*held); });
    });
  }

  void time_out(Connection& connection) {
    if (connection.state == State::waiting) return std::exchange(connection.expired, nullptr)();
    if (connection.state == State::handshake) return end(connection, Cause::handshake);
    if (connection.state == State::writing) {
      const Duration left = connection.progress_at + limits_.write_timeout - Steady::now();
      return left.count() > 0 ? set_timer(connection, left)
                              : end(connection, Cause::unread_response);
    }
    if (connection.state != State::reading || connection.reader.held_bytes() == 0) {
      return close(connection);
    }
    ++by_cause_[static_cast<std::size_t>(Cause::slow_request)];
    refuse(connection, 408, "the request has not arrived in time");
  }

  void shake_hands(Connection& connection) {
    switch (connection.continue_handshake()) {
      case SSL_ERROR_NONE:
        connection.pass = tls_->admit_client(*connection.ssl);
        connection.state = State::reading;
        return proceed_soon(connection);
      case SSL_ERROR_WANT_READ:
        return proceed_when(connection, Descriptor::wait_read);
      case SSL_ERROR_WANT_WRITE:
        return proceed_when(connection, Descriptor::wait_write);
      default:
        ++by_cause_[static_cast<std::size_t>(Cause::handshake)];
        return close(connection);
    }
  }

  void read_request(Connection& connection) {
    RequestReader::Step step = connection.reader.next();
    Socket::Received received;
    if (std::holds_alternative<RequestReader::NeedsMore>(step)) {
      received = connection.socket->receive(scratch_);
      connection.reader.add({scratch_.data(), received.bytes});
      if (received.bytes > 0) step = connection.reader.next();
    }
    charge_input(connection);
    if (auto* complete = std::get_if<RequestReader::Complete>(&step)) {
      complete->request.peer_ip = connection.peer_ip;
      return hand_over(connection, *complete);
    }
    if (const auto* refused = std::get_if<RequestReader::Refused>(&step)) {
      return refuse(connection, refused->status, refused->why);
    }
    if (received.is_end) return close(connection);
    constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
    if (std::get<RequestReader::NeedsMore>(step).awaits_continue &&
        connection.socket->send(kContinue) != kContinue.size()) {
      return close(connection);
    }
    if (connection.state == State::idle && connection.reader.held_bytes() > 0) {
      connection.state = State::reading;
      connection.progress_at = Steady::now();
      set_timer(connection, limits_.request_timeout);
    }
    received.is_more ? proceed_soon(connection) : proceed_when(connection, Descriptor::wait_read);
  }

  void hand_over(Connection& connection, const RequestReader::Complete& complete) {
    connection.state = State::waiting;
    connection.framing = complete.framing;
    connection.request = ++last_request_;
    connection.clear_timer();
    waiting_.emplace(connection.request, &connection);
    const auto exchange = std::make_shared<Exchange>(weak_from_this(), connection.request);
    try {
      handler_(complete.request, Reply(exchange));
    } catch (const std::exception& thrown) {
      exchange->answer(text_response(500, thrown.what()));
    }
    if (exchange->is_answered) return;
    waiting_count_ = static_cast<int>(waiting_.size());
    if (waiting_.size() <= limits_.connections_max - 1 - limits_.connections_max / 10) {
      return proceed_soon(connection);
    }
    // The handler's on_gone() is still queued, and will find that the request has ended.
    refuse(connection, 503, "too many requests are waiting; ask again later");
  }

  // Reads from the socket only to detect that the client has disconnected.
  void notice_end(Connection& connection) {
    const Socket::Received received = connection.socket->receive(scratch_);
    if (received.is_end && connection.half_closed) {
      return std::exchange(connection.half_closed, nullptr)();
    }
    if (received.is_end) return close(connection);
    if (connection.state == State::waiting) {
      connection.reader.add({scratch_.data(), received.bytes});
      if (connection.reader.held_bytes() > limits_.head_bytes_max + limits_.body_bytes_max) {
        return end(connection, Cause::memory);
      }
      charge_input(connection);
    }
    received.is_more ? proceed_soon(connection) : proceed_when(connection, Descriptor::wait_read);
  }

  // Clears the connection's request, and returns the request's on_gone() callback, if any.
  std::function<void()> forget_request(Connection& connection) {
    waiting_.erase(std::exchange(connection.request, 0));
    waiting_count_ = static_cast<int>(waiting_.size());
    connection.expired = nullptr;
    connection.half_closed = nullptr;
    return std::exchange(connection.gone, nullptr);
  }

  void refuse(Connection& connection, int status, std::string_view why) {
    connection.framing = {};
    connection.reader.clear();
    charge_input(connection);
    respond(connection, refusal_(status, why));
  }

  void respond(Connection& connection, const Response& response) {
    forget_request(connection);
    boost::system::error_code ignored;
    connection.events.cancel(ignored);  // NOLINT(bugprone-unused-return-value)
    ++by_status_[static_cast<std::size_t>(response.status) % by_status_.size()];
    connection.state = State::writing;
    connection.progress_at = Steady::now();
    if (response.closes_connection) connection.framing.keeps_alive = false;
    connection.unsent = head_of(response, connection.framing);
    connection.piece = connection.chunk_offset = 0;
    if (response.body && !connection.framing.is_head) {
      connection.body = response.body;
      if (++body_users_[connection.body.get()] == 1) held_bytes_ += connection.body->size();
    }
    set_timer(connection, limits_.write_timeout);
    write_response(connection);
    keep_memory_limit(connection);
  }

  void write_response(Connection& connection) {
    if (connection.body && connection.take_from_body()) release_body(connection);
    const auto sent = connection.socket->send(connection.unsent);
    if (!sent) return close(connection);
    connection.unsent.erase(0, *sent);
    if (*sent > 0) connection.progress_at = Steady::now();
    if (!connection.unsent.empty()) return proceed_when(connection, Descriptor::wait_write);
    if (connection.body) return proceed_soon(connection);
    connection.unsent.shrink_to_fit();
    if (!connection.framing.keeps_alive) connection.socket->finish();
    connection.state = connection.framing.keeps_alive ? State::idle : State::lingering;
    set_timer(connection, connection.framing.keeps_alive ? limits_.idle_timeout : kLinger);
    proceed_soon(connection);
  }

  void release_body(Connection& connection) {
    const std::shared_ptr<const Body> body = std::exchange(connection.body, nullptr);
    if (!body || --body_users_[body.get()] > 0) return;
    body_users_.erase(body.get());
    held_bytes_ -= body->size();
  }

  void charge_input(Connection& connection) {
    held_bytes_ -= std::exchange(connection.charged_bytes, connection.reader.held_bytes());
    held_bytes_ += connection.charged_bytes;
    keep_memory_limit(connection);
  }

  // Evicts connections other than `spared`, so that a single oversized response is still sent.
  void keep_memory_limit(const Connection& spared) {
    const auto holds_memory = [&spared](const Connection& each) {
      return &each != &spared &&
             (each.charged_bytes > 0 || (each.body && each.body != spared.body));
    };
    while (held_bytes_ > limits_.memory_bytes_max) {
      if (!end_longest_idle(Cause::memory, holds_memory)) return;
    }
  }

  bool end_longest_idle(Cause cause, const std::function<bool(const Connection&)>& may_end) {
    std::shared_ptr<Connection> found;
    for (const auto& each : connections_) {
      if ((!found || each->progress_at < found->progress_at) && may_end(*each)) found = each;
    }
    if (found) end(*found, cause);
    return found != nullptr;
  }

  void end(Connection& connection, Cause cause) {
    ++by_cause_[static_cast<std::size_t>(cause)];
    if (connection.state == State::writing) connection.reset_on_close();
    close(connection);
  }

  // The caller must hold a reference to the connection.
  void close(Connection& connection) {
    connection.state = State::closed;
    ++connection.wait_epoch;
    connection.clear_timer();
    connection.events.release();
    connection.pass.reset();
    connection.socket.reset();
    release_body(connection);
    held_bytes_ -= std::exchange(connection.charged_bytes, 0);
    connections_.erase(connection.shared_from_this());
    --connection_count_;
    if (const std::function<void()> gone = forget_request(connection)) gone();
  }

  const Limits limits_;
  const std::unique_ptr<tls::ServerContext> tls_;
  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> busy_{io_.get_executor()};
  std::mutex mutex_;
  bool is_stopped_ = false;  // protected by mutex_
  std::thread thread_;

  // The following members, up to the atomics, are used only on the loop's thread.
  Handler handler_;
  Refusal refusal_ = text_response;
  std::unordered_set<std::shared_ptr<Connection>> connections_;
  std::unordered_map<std::uint64_t, Connection*> waiting_;  // by request
  std::unordered_map<const Body*, std::size_t> body_users_;
  std::uint64_t last_request_ = 0;
  std::array<char, std::size_t{16} << 10> scratch_{};

  std::atomic<std::size_t> held_bytes_ = 0;
  std::atomic<int> connection_count_ = 0;
  std::atomic<int> waiting_count_ = 0;
  std::array<std::atomic<std::uint64_t>, 600> by_status_{};
  std::array<std::atomic<std::uint64_t>, kCauses.size()> by_cause_{};
};

void Exchange::post(std::function<void(Loop&, Connection*)> work) const {
  const std::shared_ptr<Loop> alive = loop.lock();
  if (!alive) return;
  alive->post([&self = *alive, number = request, work = std::move(work)] {
    work(self, self.find(number).get());
  });
}

void Exchange::answer(Response response) {
  if (is_answered.exchange(true)) return;
  post([response = std::move(response)](Loop& server, Connection* connection) {
    if (connection != nullptr) server.respond(*connection, response);
  });
}

void Reply::send(Response response) const {
  exchange_->answer(std::move(response));
}

void Reply::after(Duration time, std::function<void()> expired) const {
  exchange_->post([time, expired = std::move(expired)](Loop& loop, Connection* connection) {
    if (connection == nullptr) return;
    connection->expired = expired;
    loop.set_timer(*connection, time);
  });
}

void Reply::on_gone(std::function<void()> gone) const {
  exchange_->post([exchange = exchange_, gone = std::move(gone)](Loop&, Connection* connection) {
    if (connection != nullptr) {
      connection->gone = gone;
    } else if (!exchange->is_answered) {
      gone();
    }
  });
}

void Reply::on_half_close(std::function<void()> half_closed) const {
  exchange_->post([half_closed = std::move(half_closed)](Loop&, Connection* connection) {
    if (connection != nullptr) connection->half_closed = half_closed;
  });
}

Result<std::unique_ptr<Server>> Server::bind(ServerOptions options) {
  std::unique_ptr<tls::ServerContext> context;
  if (options.tls) {
    auto made = tls::ServerContext::make(*options.tls);
    if (!made) return made.error();
    context = *std::move(made);
  }
  options.url.scheme = context ? "https" : "http";
  auto acceptor = Acceptor::bind(options.url, kReservedDescriptors);
  if (!acceptor) return acceptor.error();
  options.limits.connections_max = connections_that_fit(options.limits.connections_max);
  return std::unique_ptr<Server>(
      new Server(*std::move(acceptor), std::make_shared<Loop>(options.limits, std::move(context))));
}

Server::Server(std::unique_ptr<Acceptor> acceptor, std::shared_ptr<Loop> loop)
    : acceptor_(std::move(acceptor)), loop_(std::move(loop)) {}

Server::~Server() {
  stop();
}

const Url& Server::url() const {
  return acceptor_->url();
}

Result<void> Server::start(Handler handler, Refusal refusal) {
  loop_->start(std::move(handler), refusal);
  return acceptor_->start(
      [this](int /*listener*/, int fd) { post([this, fd] { loop_->open(fd); }); });
}

void Server::post(std::function<void()> work) const {
  loop_->post(std::move(work));
}

void Server::stop() {
  acceptor_->stop();
  loop_->stop();
}

void Server::add_metrics(MetricsText& text) const {
  loop_->add_metrics(text);
}

bool is_stranger(const ServerOptions& options, const std::string& peer_ip) {
  const bool demands_certificate = options.tls && options.tls->require_client_certificate;
  return !options.trusts_network && !demands_certificate && !is_this_machine(peer_ip);
}

}  // namespace conclave::http
