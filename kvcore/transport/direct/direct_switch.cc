#include "conclave/transport/direct/direct_switch.h"

#include <chrono>
#include <utility>

namespace conclave::transport {
namespace {

// The tries are limited, since no direct connection can pass an HTTP/2 or TLS-terminating proxy.
constexpr int kDirectTriesMax = 5;
constexpr std::chrono::milliseconds kDirectFirstPause{500};

}  // namespace

const Ticket& DirectSwitch::offer(bool has_tls) {
  ticket_ = hub_.issue_ticket(has_tls);
  return ticket_;
}

void DirectSwitch::dial(const SocketAddress& address, const Ticket& ticket,
                        std::function<void()> gave_up) {
  gave_up_ = std::move(gave_up);
  address_ = address;
  ticket_ = ticket;
  try_dialling();
}

void DirectSwitch::try_dialling() {
  if (is_closed_) return;
  hub_.dial(address_, ticket_, [weak = weak_from_this(), &loop = loop_](DirectSocket socket) {
    loop.post([weak, shared = std::make_shared<DirectSocket>(std::move(socket))] {
      if (const auto self = weak.lock()) self->dialled(std::move(*shared));
    });
  });
}

void DirectSwitch::dialled(DirectSocket socket) {
  if (is_closed_) return;
  if (socket.fd) return switch_to(std::move(socket));
  if (++tries_ == kDirectTriesMax) return gave_up_();
  loop_.after(kDirectFirstPause * (1 << (tries_ - 1)), [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->try_dialling();
  });
}

void DirectSwitch::switch_to(DirectSocket socket) {
  const auto broken = [weak = weak_from_this(), &loop = loop_] {
    loop.post([weak] {
      const auto self = weak.lock();
      if (self != nullptr && !self->is_closed_) self->link_.cancel();
    });
  };
  connection_ = hub_.add(std::move(socket), {link_.waiting_bytes_max, link_.packet_bytes_max,
                                             link_.deliver, broken, link_.progressed});
  link_.writer.switch_to(connection_);
}

void DirectSwitch::peer_switched() {
  if (connection_ == nullptr) {
    DirectSocket accepted = hub_.redeem(ticket_);
    if (!accepted.fd) return link_.cancel();
    switch_to(std::move(accepted));
  }
  connection_->begin_reading();
}

bool DirectSwitch::close() {
  is_closed_ = true;
  const DirectSocket unused = hub_.redeem(ticket_);
  if (connection_ != nullptr) hub_.close(*connection_);
  return connection_ != nullptr || unused.fd.valid();
}

}  // namespace conclave::transport
