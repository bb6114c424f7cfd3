#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/tls/files.h"
#include "conclave/transport/events.h"
#include "conclave/transport/inbox.h"
#include "conclave/transport/peer_traffic.h"
#include "conclave/transport/snapshots/snapshot_stream.h"

namespace conclave::transport {

struct Peer {
  MemberId id = 0;
  std::vector<std::string> urls;  // http://host:port or https://host:port; tried in turn

  friend bool operator==(const Peer&, const Peer&) = default;
};

struct Options {
  Identity self;
  std::uint64_t run = 0;                 // tells this process from a copy; start() draws it
  Level level = kOwnLevel;               // stated in the handshake
  std::vector<std::string> listen_urls;  // https needs `tls`; port 0 takes a free one
  tls::Files tls;  // for the links that a member accepts and for those that it dials
  std::uint64_t packet_bytes_max = 16 * 1024 * 1024;  // the same for all members
  std::uint64_t control_bytes_max = 4 * 1024 * 1024;  // of waiting packets, for each peer
  std::uint64_t bulk_bytes_max = 64 * 1024 * 1024;

  // The timeout of one attempt to open a link.
  std::chrono::milliseconds dial_timeout{2000};
  // The backoff after a refused connection. gRPC raises it to at least 100 ms and adds 20% jitter.
  std::chrono::milliseconds redial_pause_min{100};
  std::chrono::milliseconds redial_pause_max{200};
  // The backoff after the peer has refused this member.
  std::chrono::milliseconds refused_pause{1000};
  // A connection without traffic for this long is pinged, and closed if no answer comes in time.
  std::chrono::milliseconds ping_interval{2000};
  std::chrono::milliseconds ping_timeout{2000};
  // The sender cancels a snapshot if the peer accepts no chunk for this long, or has not finished
  // loading it after ten times as long.
  std::chrono::milliseconds snapshot_idle_timeout{60000};

  std::uint64_t waiting_bytes_max(Lane lane) const {
    return lane == Lane::bulk ? bulk_bytes_max : control_bytes_max;
  }
};

// The links between the members of a cluster: for each peer and lane there is a stream that this
// member dials, and one that the peer dials. Packets go both ways on each, so it is enough that one
// of the two can dial the other. Broken streams are dialled again for as long as the peer is in the
// list. Where both members can, a link's packets move from its stream to a direct connection.
//
// Caveats: packets may be lost when a stream breaks, and then Events::unreachable() is called; none
// is sent twice. Packets to a peer without a link are dropped. The transport does not interpret
// packets.
//
// Threads: call any member function from any thread. One thread runs the streams, and one the
// direct connections (but see Inbox); one more writes incoming snapshots; each outgoing snapshot
// has its own.
//
// Lifetime: `events` must live until stop() has returned.
//
//   auto links = Links::start({.self = self, .listen_urls = {"http://10.0.0.1:2380"}}, events);
//   if (!links) return links.error();
//   (*links)->set_peers({{2, {"http://10.0.0.2:2380"}}});
//   (*links)->send(2, Lane::control, packet);
class Links {
 public:
  // Listens at once. Errors: Errc::io, naming the URL or file; Errc::invalid_argument for a
  // malformed URL.
  static Result<std::unique_ptr<Links>> start(Options options, Events& events);

  ~Links();  // see stop()
  Links(const Links&) = delete;
  Links& operator=(const Links&) = delete;

  // Closes the ports and all links, and ends snapshots under way. It blocks only briefly, whatever
  // the peers do, except that it waits for a call of a snapshot's source or sink to end. A second
  // call does nothing.
  void stop();

  // The listening URLs, with the ports that the system chose for port 0.
  const std::vector<std::string>& urls() const;

  // Sets the peers to have links with; this member itself is ignored. Links with peers that are no
  // longer in the list close; the others stay, even if a peer has new URLs: these are dialled when
  // a link breaks, in turn with the address where the peer was last reached, until one of them
  // answers. Malformed URLs are ignored. Incoming links close if Events::refuse() rejects them.
  void set_peers(std::vector<Peer> peers);

  // Sends a packet; never blocks. The packet is dropped, and Events::unreachable() called, if there
  // is no link to `to`, if too much waits on the lane already, or if the packet is larger than
  // packet_bytes_max. It is dropped silently if `to` neither is in the list nor has dialled this
  // member.
  void send(MemberId to, Lane lane, std::string packet) { send_all(to, lane, {&packet, 1}); }
  // The same for several packets, which leave together. Moves from them.
  void send_all(MemberId to, Lane lane, std::span<std::string> packets);

  std::shared_ptr<Inbox> inbox() const;

  // The traffic with each peer, without snapshots.
  std::map<MemberId, std::shared_ptr<const PeerTraffic>> traffic() const;

  // Streams a snapshot over a separate connection, as fast as the peer takes it. A peer that cannot
  // be dialled is told to fetch it. `done` is called once, on a thread of the transport, with the
  // result, which includes that of the receiver's finish(). It must not call stop(). After stop(),
  // `done` is called before this function returns.
  //
  // Errors: unavailable (no connection, or it broke), not_found (no such peer), refused (by the
  // peer, also if it wants no snapshot now), io (the receiver failed), cancelled (stop()), or the
  // source's own.
  void send_snapshot(MemberId to, std::unique_ptr<SnapshotSource> source,
                     std::function<void(Result<void>)> done);

 private:
  struct Parts;
  explicit Links(std::unique_ptr<Parts> parts);

  const std::unique_ptr<Parts> parts_;
};

// Asks all of these URLs for Events::description(). Passes each answer or failure to `is_enough`,
// with the index of its URL and on this thread, until that returns true. Blocks until then, or
// until all have answered, failed or timed out. Meanwhile calls `keeps_waiting`, if there is one,
// many times a second.
//
// Errors: cancelled, if `keeps_waiting` returns false; invalid_argument for a malformed URL; io for
// TLS files.
Result<void> ask_for_descriptions(
    const std::vector<std::string>& urls, const tls::Files& tls, std::chrono::milliseconds timeout,
    const std::function<bool(std::size_t url, Result<std::string> answer)>& is_enough,
    const std::function<bool()>& keeps_waiting);

// The same for a caller that wants only the answers. Errors: also unavailable, with the last
// member's error, if there was no answer.
Result<void> fetch_description(const std::vector<std::string>& urls, const tls::Files& tls,
                               std::chrono::milliseconds timeout,
                               const std::function<bool(std::string answer)>& is_enough,
                               const std::function<bool()>& keeps_waiting = {});

}  // namespace conclave::transport
