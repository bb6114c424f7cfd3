#include "conclave/front/connections/connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include <sys/epoll.h>

#include "conclave/tls/client_check.h"

namespace conclave::front {
namespace {

constexpr std::size_t kReadBytes = 64 << 10;
constexpr std::size_t kLateReadBytes = 2 << 10;  // see Loop::is_late()
constexpr std::size_t kWriteBytes = 64 << 10;
// Otherwise a client that reads quickly would keep the loop until its long response is sent.
constexpr int kWritesPerTurn = 32;
constexpr std::chrono::seconds kClosePatience{1};
// How long a half-closed connection waits for its response. Most such clients are already gone.
constexpr std::chrono::seconds kAnswerPatience{5};
constexpr double kResetBurst_s = 10;
// A session frees its buffers after 20 idle checks (ten seconds). Clients that renew leases usually
// send more often, so their sessions keep the buffers.
constexpr int kIdleChecksMax = 20;
// Connections with HTTP/2 begin with these bytes; no request of HTTP/1.1 does.
constexpr std::string_view kHttp2Begins = "PRI ";

}  // namespace

Connection::Connection(Loop& loop, std::unique_ptr<Socket> socket, const Service& service,
                       FrontCounts& counts, CutLog& log, std::shared_ptr<MemoryBudget> budget)
    : loop_(loop),
      socket_(std::move(socket)),
      service_(service),
      certificate_name_(service.certificates_name_users ? socket_->certificate_name() : ""),
      counts_(counts),
      log_(log),
      client_(std::make_shared<Client>(std::move(budget))),
      retained_(client_->share, MemoryKind::retained),
      unsent_(client_->share, MemoryKind::unsent),
      liveness_(service.liveness, loop.timers().now()),
      resets_(service.resets_per_second, kResetBurst_s * service.resets_per_second,
              loop.timers().now()),
      head_began_at_(loop.timers().now()) {
  ++counts_.opened;
}

// The session, which is destroyed after this, still closes its calls. With is_over_ set, the
// connection ignores what they send.
Connection::~Connection() {
  is_over_ = true;
  ++counts_.closed;
}

void Connection::output_is_due() {
  if (is_over_ || std::exchange(is_to_be_flushed_, true)) return;
  loop_.flush_soon(*this);
}

void Connection::on_ping() {
  if (!liveness_.allows_ping(loop_.timers().now(), session_->answers())) {
    note_cut(Cut::pings, "it pings more often than --grpc-keepalive-min-time allows");
    session_->refuse("too_many_pings");  // clients recognise this text and ping less often
  }
}

void Connection::on_reset() {
  if (resets_.allows(loop_.timers().now())) return;
  note_cut(Cut::resets, "it cancels more requests than --max-resets-per-second allows");
  session_->refuse("too_many_resets");
}

// Counts and logs why the server ends this connection. Only the first reason counts.
void Connection::note_cut(Cut why, std::string_view explanation) {
  if (std::exchange(is_cut_noted_, true)) return;
  counts_.cut(why);
  log_.write(why, loop_.timers().now(), tls::peer_address_of(socket_->fd()), explanation);
}

void Connection::cut(Cut why, std::string_view explanation) {
  note_cut(why, explanation);
  end();
}

// A client of HTTP/1.1 is told nothing: it would take an error for the refusal of a request that
// may have been carried out.
void Connection::evict() {
  note_cut(Cut::memory, "it holds too much of --max-client-memory");
  if (is_http2_ && session_ != nullptr) {
    session_->refuse("this connection holds too much of --max-client-memory");
    write_some();
  }
  end();
}

void Connection::recount() {
  if (session_ != nullptr) session_->recount();
  count_holdings();
}

void Connection::count_holdings() {
  const Session::Holdings holdings =
      session_ != nullptr ? session_->holdings() : Session::Holdings();
  retained_.set(holdings.retained_bytes);
  unsent_.set(holdings.unsent_bytes + held_.size());
  client_->share.note_sending();
}

// Without this limit, a client could hold a connection at almost no cost by sending a head byte by
// byte.
bool Connection::is_head_overdue() {
  const Time now = loop_.timers().now();
  if (session_ != nullptr && !session_->is_within_head()) {
    head_began_at_ = Time::max();
  } else if (head_began_at_ == Time::max()) {
    head_began_at_ = now;
  }
  return head_began_at_ < now - service_.head_time_max;
}

void Connection::look_after() {
  const Time now = loop_.timers().now();
  if (finished_at_ < now - kClosePatience) return end();
  if (is_over_ || finished_at_ != Time::max()) return;
  if (input_ended_at_ < now - kAnswerPatience) return end();
  if (is_head_overdue())
    return cut(Cut::slow_head, "it has not sent a request's head within --header-timeout");
  rest_if_idle();
  recount();
  slow_detector_.sample(client_->share.held(), bytes_);
  switch (liveness_.judge(now)) {
    case Liveness::Verdict::fine:
      return;
    case Liveness::Verdict::ping:
      return session_ != nullptr ? session_->ping() : end();
    case Liveness::Verdict::gone:
      return cut(Cut::silence, "it has not answered a ping within --grpc-keepalive-timeout");
  }
}

void Connection::rest_if_idle() {
  if (std::exchange(bytes_before_, bytes_) != bytes_) {
    idle_looks_ = 0;
  } else if (++idle_looks_ == kIdleChecksMax && session_ != nullptr) {
    session_->rest();
  }
}

void Connection::send_away() {
  is_sent_away_ = true;
  if (session_ != nullptr) session_->send_away();
}

void Connection::go_away() {
  if (finished_at_ == Time::max()) session_ != nullptr ? session_->go_away() : end();
}

// gRPC drops the status of a stream that is still half open when it finds the connection closed.
void Connection::stop_answered() {
  if (session_ == nullptr) return;
  session_->stop_answered();
  write_some();
}

void Connection::on_ready(std::uint32_t events) {
  if (is_over_) return;
  if ((events & EPOLLOUT) != 0 && !held_.empty()) output_is_due();
  if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) has_hung_up_ = true;
  if ((events & EPOLLIN) != 0 || has_hung_up_) read_some();
}

// Reads one buffer at a time, so that a busy client does not delay the others. Does not read from a
// client that does not read its answers: further requests would fill the memory with more of them.
void Connection::read_some() {
  const bool is_ahead = !held_.empty() || (session_ != nullptr && session_->is_full());
  if (is_ahead && !has_hung_up_) {
    is_reading_paused_ = true;
    return;
  }
  static thread_local std::array<char, kReadBytes> buffer;
  const Socket::Received received =
      socket_->receive(std::span(buffer).first(loop_.is_late() ? kLateReadBytes : kReadBytes));
  if (received.bytes > 0 && finished_at_ == Time::max()) {
    liveness_.on_received(loop_.timers().now());
    counts_.received_bytes += received.bytes;
    bytes_ += received.bytes;
    if (!take({buffer.data(), received.bytes})) return cut(Cut::protocol, session_->fault());
    output_is_due();
  }
  if (received.is_end) {
    if (session_ == nullptr || !session_->end_input()) return end();
    input_ended_at_ = std::min(input_ended_at_, loop_.timers().now());
    return;
  }
  if (received.is_more || (has_hung_up_ && received.bytes > 0)) loop_.look_again(*this);
}

bool Connection::take(std::string_view bytes) {
  if (session_ != nullptr) return session_->receive(bytes);
  opening_.append(bytes);
  Session::Host& host = *this;
  const std::string_view begin = std::string_view(opening_).substr(0, kHttp2Begins.size());
  if (begin == kHttp2Begins) {
    is_http2_ = true;
    session_ = std::make_unique<Http2Session>(service_.http2, host);
  } else if (!kHttp2Begins.starts_with(begin)) {
    session_ = std::make_unique<Http1Session>(service_.http1, host);
  } else {
    return true;
  }
  if (is_sent_away_) session_->send_away();
  return session_->receive(std::exchange(opening_, {}));
}

void Connection::flush() {
  is_to_be_flushed_ = false;
  write_some();
  count_holdings();
}

void Connection::write_some() {
  if (is_over_ || finished_at_ != Time::max() || session_ == nullptr || !send(held_)) return;
  if (std::exchange(is_reading_paused_, false)) loop_.look_again(*this);
  static thread_local std::string out;
  out.clear();
  session_->write(out, kWriteBytes);
  const bool is_more = out.size() >= kWriteBytes;
  if (!send(out)) {
    held_.swap(out);
  } else if (session_->is_over()) {
    finish();
  } else if (is_more) {
    if (std::exchange(written_in_turn_, loop_.turn()) != loop_.turn()) writes_ = 0;
    if (++writes_ < kWritesPerTurn) return output_is_due();
    if (!std::exchange(is_to_be_flushed_, true)) loop_.flush_next_turn(*this);
  }
}

// False if the socket has not taken all; the loop reports when it has room again.
bool Connection::send(std::string& bytes) {
  if (bytes.empty()) return true;
  const auto taken = socket_->send(bytes);
  if (!taken) {
    end();
    return false;
  }
  counts_.sent_bytes += *taken;
  bytes_ += *taken;
  bytes.erase(0, *taken);
  return bytes.empty();
}

// Leaves it to the client to close the connection, and drops what it still sends. If the server
// closed first, the client could lose answers that it has not read yet.
void Connection::finish() {
  if (!session_->fault().empty()) note_cut(Cut::protocol, session_->fault());
  if (input_ended_at_ != Time::max()) return end();
  finished_at_ = loop_.timers().now();
  socket_->finish();
  session_.reset();  // calls that are left would go on without their client
}

void Connection::end() {
  if (std::exchange(is_over_, true)) return;
  // The node learns now that the calls are gone, before it can give one of them a lock.
  session_.reset();
  held_.clear();
  count_holdings();
  loop_.forget(socket_->fd(), *this);
}

}  // namespace conclave::front
