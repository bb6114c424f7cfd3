#include "conclave/http/loop.h"

#include <algorithm>
#include <array>
#include <exception>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "conclave/base/os/resolver.h"
#include "conclave/http/connection.h"
#include "conclave/http/request_reader.h"
#include "conclave/tls/tls_socket.h"

namespace conclave::http {
namespace detail {

// What a connection reads or writes before the others have their turn.
constexpr std::size_t kTurnBytes = std::size_t{64} << 10;
// Closing a socket with unread input would make the client lose the last answer.
constexpr std::chrono::seconds kLinger(2);

// Why this server has ended a connection.
enum class Cause : std::uint8_t {
  slow_request,
  unread_answer,
  connections,
  memory,
  handshake,
  error
};
constexpr std::array<std::string_view, 6> kCauses = {"slow_request", "unread_answer", "connections",
                                                     "memory",       "handshake",     "error"};

// Empty if the client has left already.
std::string peer_ip_of(int fd) {
  SocketAddress peer{.size = sizeof(sockaddr_storage)};
  std::array<char, NI_MAXHOST> text{};
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer.storage), &peer.size) != 0 ||
      ::getnameinfo(peer.get(), peer.size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) !=
          0) {
    return "";
  }
  // A socket for both families shows an IPv4 client as ::ffff:10.0.0.7.
  const std::string ip = text.data();
  return ip.find('.') == std::string::npos ? ip : ip.substr(ip.rfind(':') + 1);
}

class AsioLoop final : public Loop, public std::enable_shared_from_this<AsioLoop> {
  using State = Connection::State;

 public:
  AsioLoop(const Limits& limits, std::unique_ptr<tls::ServerContext> tls)
      : limits_(limits), tls_(std::move(tls)) {}

  void start(Handler handler, Refusal refusal) override {
    refusal_ = refusal;
    handler_ = std::move(handler);
    thread_ = std::thread([this] {
      while (!io_.stopped()) contain_exceptions(nullptr, [this] { io_.run(); });
    });
  }

  void stop() override {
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

  void post(std::function<void()> work) override {
    const std::lock_guard lock(mutex_);
    if (!is_stopped_) asio::post(io_, std::move(work));
  }

  void adopt(int fd) override {
    post([this, fd] { open(fd); });
  }

  void answer(std::uint64_t request, Response response) override {
    post([this, request, response = std::move(response)] {
      if (const auto connection = find(request)) respond(*connection, response);
    });
  }

  void after(std::uint64_t request, Duration time, std::function<void()> expired) override {
    post([this, request, time, expired = std::move(expired)] {
      if (const auto connection = find(request)) {
        connection->expired = expired;
        set_timer(*connection, time);
      }
    });
  }

  void on_gone(const std::shared_ptr<Exchange>& exchange, std::function<void()> gone) override {
    post([this, exchange, gone = std::move(gone)] {
      if (const auto connection = find(exchange->request)) {
        connection->gone = gone;
      } else if (!exchange->is_answered) {
        gone();
      }
    });
  }

  void on_half_close(std::uint64_t request, std::function<void()> half_closed) override {
    post([this, request, half_closed = std::move(half_closed)] {
      if (const auto connection = find(request)) connection->half_closed = half_closed;
    });
  }

  void add_metrics(MetricsText& text) const override {
    text.gauge("conclave_http_connections", "Open connections.", connection_count_);
    text.gauge("conclave_http_waiting_requests", "Requests without an answer yet.", waiting_count_);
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
  // An exception ends the connection whose step has thrown it, if there is one, and nothing else.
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

  void open(int fd) {
    const auto connection = std::make_shared<Connection>(io_, limits_);
    connection->peer_ip = peer_ip_of(fd);
    if (tls_) {
      tls::Ssl ssl = tls_->accept(fd);
      // The context would agree to HTTP/2. Without an agreement, clients speak HTTP/1.1.
      SSL_CTX_set_alpn_select_cb(SSL_get_SSL_CTX(ssl.get()), nullptr, nullptr);
      connection->ssl = ssl.get();
      connection->socket = std::make_unique<tls::TlsSocket>(fd, std::move(ssl));
      connection->state = State::handshake;
    } else {
      connection->socket = std::make_unique<Socket>(fd);
    }
    // Otherwise the kernel would hold megabytes for each client that does not read.
    const int unsent_max = 2 * kTurnBytes;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof(unsent_max));
    boost::system::error_code error;
    connection->events.assign(fd, error);  // NOLINT(bugprone-unused-return-value)
    if (error) return;
    if (connections_.size() >= limits_.connections_max) {
      end_most_silent(Cause::connections,
                      [](const Connection& each) { return each.state != State::waiting; });
    }
    connections_.insert(connection);
    ++connection_count_;
    set_timer(*connection, limits_.request_timeout);
    proceed(*connection);
  }

  // Does what the connection's state allows without blocking, and arranges for the next call.
  void proceed(Connection& connection) {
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
        return write_answer(connection);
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
  static void clear_timer(Connection& connection) {
    ++connection.timer_epoch;
    connection.timer.cancel();
  }

  void time_out(Connection& connection) {
    if (connection.state == State::waiting) return std::exchange(connection.expired, nullptr)();
    if (connection.state == State::handshake) return end(connection, Cause::handshake);
    if (connection.state == State::writing) {
      const Duration left = connection.progress_at + limits_.write_timeout - Steady::now();
      return left.count() > 0 ? set_timer(connection, left) : end(connection, Cause::unread_answer);
    }
    if (connection.state != State::reading || connection.reader.held_bytes() == 0) {
      return close(connection);
    }
    ++by_cause_[static_cast<std::size_t>(Cause::slow_request)];
    refuse(connection, 408, "the request has not arrived in time");
  }

  void shake_hands(Connection& connection) {
    ERR_clear_error();
    switch (SSL_get_error(connection.ssl, SSL_do_handshake(connection.ssl))) {
      case SSL_ERROR_NONE:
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
    clear_timer(connection);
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
    // The handler's on_gone() is still in the queue, and will find the request over.
    refuse(connection, 503, "too many requests are waiting; ask again later");
  }

  // Reads only to learn when the client leaves.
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

  // Returns what is to be called if the request gets no answer from its handler.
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
    connection.unsent = head_of(response, connection.framing);
    connection.piece = connection.piece_offset = 0;
    if (response.body && !connection.framing.is_head) {
      connection.body = response.body;
      if (++body_users_[connection.body.get()] == 1) held_bytes_ += connection.body->size();
    }
    set_timer(connection, limits_.write_timeout);
    write_answer(connection);
    keep_memory_limit(connection);
  }

  void write_answer(Connection& connection) {
    take_from_body(connection);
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

  void take_from_body(Connection& connection) {
    if (!connection.body) return;
    const auto& pieces = connection.body->pieces();
    while (connection.piece < pieces.size() && connection.unsent.size() < kTurnBytes) {
      const std::string_view part = pieces[connection.piece].substr(
          connection.piece_offset, kTurnBytes - connection.unsent.size());
      connection.unsent += part;
      connection.piece_offset += part.size();
      if (connection.piece_offset == pieces[connection.piece].size()) {
        ++connection.piece;
        connection.piece_offset = 0;
      }
    }
    if (connection.piece == pieces.size()) release_body(connection);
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

  // Spares the connection that has just got its turn, so that one answer above the limit is sent.
  void keep_memory_limit(const Connection& spared) {
    const auto holds_memory = [&spared](const Connection& each) {
      return &each != &spared &&
             (each.charged_bytes > 0 || (each.body && each.body != spared.body));
    };
    while (held_bytes_ > limits_.memory_bytes_max) {
      if (!end_most_silent(Cause::memory, holds_memory)) return;
    }
  }

  bool end_most_silent(Cause cause, const std::function<bool(const Connection&)>& may_end) {
    std::shared_ptr<Connection> found;
    for (const auto& each : connections_) {
      if ((!found || each->progress_at < found->progress_at) && may_end(*each)) found = each;
    }
    if (found) end(*found, cause);
    return found != nullptr;
  }

  // With a reset, by which the kernel drops what it still holds for this client.
  void end(Connection& connection, Cause cause) {
    ++by_cause_[static_cast<std::size_t>(cause)];
    if (connection.state == State::writing) {
      const linger none{1, 0};
      ::setsockopt(connection.socket->fd(), SOL_SOCKET, SO_LINGER, &none, sizeof(none));
    }
    close(connection);
  }

  // The caller must hold a reference to the connection.
  void close(Connection& connection) {
    connection.state = State::closed;
    ++connection.wait_epoch;
    clear_timer(connection);
    connection.events.release();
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

  // For the loop's thread alone.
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

}  // namespace detail

std::shared_ptr<Loop> Loop::make(const Limits& limits, std::unique_ptr<tls::ServerContext> tls) {
  return std::make_shared<detail::AsioLoop>(limits, std::move(tls));
}

}  // namespace conclave::http
