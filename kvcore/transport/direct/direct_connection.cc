#include "conclave/transport/direct/direct_connection.h"

#include <cerrno>
#include <string_view>
#include <utility>

#include <sys/epoll.h>
#include <sys/socket.h>

namespace conclave::transport {
namespace {

// One call reads or writes at most a few chunks, since the thread also serves clients.
constexpr std::size_t kDirectChunkBytes = 128 << 10;
constexpr int kDirectChunksAtOnce = 8;
// Together these chunks exceed a socket's buffer, so close() reads all that has arrived.
constexpr int kDirectChunksAtClose = 128;

}  // namespace

DirectConnection::DirectConnection(DirectSocket socket, Settings settings,
                                   std::shared_ptr<const UniqueFd> epoll, std::uint64_t number)
    : settings_(std::move(settings)),
      epoll_(std::move(epoll)),
      number_(number),
      socket_(std::move(socket)),
      reader_(settings_.packet_bytes_max),
      queue_(settings_.waiting_bytes_max) {}

Taken DirectConnection::send(std::span<std::string> packets) {
  const std::lock_guard lock(mutex_);
  if (is_broken_) return {};
  const Taken taken = queue_.push_all(packets);
  if (!is_blocked_) write_some();
  return taken;
}

void DirectConnection::begin_reading() {
  const std::lock_guard lock(mutex_);
  is_reading_ = true;
  await_what_is_due();
}

void DirectConnection::on_ready(std::uint32_t events) {
  if ((events & ~std::uint32_t{EPOLLIN}) != 0) {
    const std::lock_guard lock(mutex_);
    write_some();
  }
  if ((events & ~std::uint32_t{EPOLLOUT}) == 0) return;
  const std::lock_guard delivering(delivery_mutex_);
  for (int i = 0; i < kDirectChunksAtOnce && read_some(); ++i) continue;
}

// The peer's ping may be queued behind many packets, or this end may not be reading yet. In both
// cases, this sends a pong without waiting for the ping.
void DirectConnection::check_liveness(std::chrono::milliseconds passed,
                                      const KeepAlive& keep_alive) {
  const std::lock_guard lock(mutex_);
  if (silence_ >= keep_alive.ping_interval + keep_alive.ping_timeout) return fail();
  if (is_reading_) silence_ += passed;
  if (silence_ > keep_alive.ping_interval) return send_control_frame(kPingFrame);
  if (owes_frame_ || !is_reading_) send_control_frame(kPongFrame);
}

void DirectConnection::close() {
  const std::lock_guard delivering(delivery_mutex_);
  for (int i = 0; i < kDirectChunksAtClose && read_some(); ++i) continue;
  const std::lock_guard lock(mutex_);
  is_broken_ = true;
  is_reading_ = false;
  await(0);
  socket_ = {};
}

// Returns true if more input may be waiting in the socket.
bool DirectConnection::read_some() {
  FrameReader::Found found;
  bool has_more = false;
  {
    const std::lock_guard lock(mutex_);
    if (!is_reading_) return false;
    has_more = receive(found);
    owes_frame_ = owes_frame_ || found.has_data;
    if (found.has_ping) send_control_frame(kPongFrame);
  }
  if (found.has_data && found.packets.empty() && settings_.progressed) settings_.progressed();
  for (std::string& packet : found.packets) settings_.deliver(std::move(packet));
  return has_more;
}

bool DirectConnection::receive(FrameReader::Found& found) {
  static thread_local std::string buffer(kDirectChunkBytes, '\0');
  const ssize_t size = recv(socket_.fd.get(), buffer.data(), buffer.size(), 0);
  if (size < 0 && errno == EAGAIN) return false;
  if (size > 0) {
    silence_ = {};
    const std::string_view bytes(buffer.data(), static_cast<std::size_t>(size));
    std::string plain;
    const bool is_sound = socket_.tls == nullptr
                              ? reader_.add(bytes, found)
                              : socket_.tls->decrypt(bytes, plain) && reader_.add(plain, found);
    // On a slow link, one TLS record can take seconds, so a partial record counts as progress.
    found.has_data |= socket_.tls != nullptr && plain.empty();
    if (is_sound) return bytes.size() == buffer.size();
  }
  is_reading_ = false;
  fail();
  return false;
}

void DirectConnection::send_control_frame(std::uint32_t frame) {
  if (is_broken_) return;
  if (frame == kPingFrame) control_frame_.clear();
  if (control_frame_.empty()) append_le(control_frame_, frame);
  if (!is_blocked_) write_some();
}

// Returns whether there is something to send.
bool DirectConnection::prepare_output() {
  if (sent_ < output_.size()) return true;
  sent_ = 0;
  if (output_.capacity() > 2 * kDirectChunkBytes) std::string().swap(output_);
  output_ = control_frame_;
  control_frame_.clear();
  for (const std::string& packet : queue_.take(kDirectChunkBytes)) append_frame(output_, packet);
  if (output_.empty() || socket_.tls == nullptr) return !output_.empty();
  const bool is_encrypted = socket_.tls->encrypt(output_);
  output_.clear();
  socket_.tls->take_output(output_);
  if (!is_encrypted) fail();
  return is_encrypted;
}

void DirectConnection::write_some() {
  for (int i = 0; i < kDirectChunksAtOnce; ++i) {
    is_blocked_ = !is_broken_ && prepare_output();
    if (!is_blocked_) break;
    const ssize_t size =
        ::send(socket_.fd.get(), output_.data() + sent_, output_.size() - sent_, MSG_NOSIGNAL);
    if (size < 0 && errno != EAGAIN) return fail();
    owes_frame_ = false;
    if (size > 0) sent_ += static_cast<std::size_t>(size);
    if (sent_ < output_.size()) break;
  }
  await_what_is_due();
}

void DirectConnection::await_what_is_due() {
  if (is_broken_) return;
  await((is_reading_ ? std::uint32_t{EPOLLIN} : 0) | (is_blocked_ ? std::uint32_t{EPOLLOUT} : 0));
}

// With no events, the socket is removed from epoll, which would otherwise still report its errors.
void DirectConnection::await(std::uint32_t events) {
  if (events == awaited_) return;
  const int change = events == 0 ? EPOLL_CTL_DEL : awaited_ == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  epoll_event event{};
  event.events = events;
  event.data.u64 = number_;
  // If epoll lacks memory, the connection stays silent until check_liveness() ends it.
  if (epoll_ctl(epoll_->get(), change, socket_.fd.get(), &event) == 0) awaited_ = events;
}

// Packets that have already arrived are delivered by close().
void DirectConnection::fail() {
  await(0);
  queue_.clear();
  if (!std::exchange(is_broken_, true)) settings_.broken();
}

}  // namespace conclave::transport
