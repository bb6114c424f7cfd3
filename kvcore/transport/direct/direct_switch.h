#pragma once

#include <functional>
#include <memory>
#include <string>

#include "conclave/transport/direct/direct_hub.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/link_writer.h"

namespace conclave::transport {

// Moves one link's traffic from its gRPC stream to a direct connection. The caller switches first,
// and the called member follows. Each end marks its last stream message that may carry packets. It
// reads the direct connection only after it has seen the peer's mark, so packets stay in order. If
// no direct connection can be opened, the packets stay on the stream.
//
// Use this class only on the event loop's thread. The link must call close() before it ends.
class DirectSwitch final : public std::enable_shared_from_this<DirectSwitch> {
 public:
  struct Link {
    LinkWriter& writer;
    std::uint64_t waiting_bytes_max = 0;
    std::uint64_t packet_bytes_max = 0;
    std::function<void(std::string packet)> deliver;  // called on any thread
    std::function<void()> cancel;
    std::function<void()> progressed;  // see DirectConnection::Settings
  };

  DirectSwitch(EventLoop& loop, DirectHub& hub, Link link)
      : loop_(loop), hub_(hub), link_(std::move(link)) {}

  // The called member calls offer(), and the caller passes the offered ticket to dial().
  const Ticket& offer(bool has_tls);
  void dial(const SocketAddress& address, const Ticket& ticket, std::function<void()> gave_up);

  // Call this when the peer's mark arrives, which means that its stream has no more packets.
  void peer_switched();
  // Delivers the packets that have arrived, and never uses the Link afterwards. Returns true if a
  // direct connection had been opened.
  bool close();

 private:
  void try_dialling();
  void dialled(DirectSocket socket);
  void switch_to(DirectSocket socket);

  EventLoop& loop_;
  DirectHub& hub_;
  const Link link_;
  Ticket ticket_;
  SocketAddress address_;
  std::function<void()> gave_up_;
  int tries_ = 0;
  bool is_closed_ = false;
  std::shared_ptr<DirectConnection> connection_;
};

}  // namespace conclave::transport
