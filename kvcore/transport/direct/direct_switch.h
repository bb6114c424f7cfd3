#pragma once

#include <functional>
#include <memory>
#include <string>

#include "conclave/transport/direct/direct_hub.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/link_writer.h"

namespace conclave::transport {

// Moves the packets of one link from its stream to a direct connection. The caller switches first,
// and the called member when it learns of that. Each marks the last message of its stream that may
// have packets, and reads the connection only after the other's mark, so that no packet overtakes
// another. If no direct connection can be opened, the packets stay on the stream.
//
// Used on the loop's thread. The link must call close() before it ends.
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

  // Each end calls one of these two.
  const Ticket& offer(bool has_tls);
  void dial(const SocketAddress& address, const Ticket& ticket, std::function<void()> gave_up);

  // The peer's mark has come, after all packets that it sent on the stream.
  void peer_switched();
  // Delivers the packets that have arrived. Nothing of the link is used afterwards. Returns
  // whether a direct connection had been opened.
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
