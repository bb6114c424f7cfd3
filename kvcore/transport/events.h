#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/level.h"
#include "conclave/base/result.h"
#include "conclave/transport/snapshots/snapshot_stream.h"

namespace conclave::transport {

using MemberId = std::uint64_t;

// Packets of one lane never wait behind those of the other.
enum class Lane : std::uint8_t {
  control,  // heartbeats, votes, responses
  bulk,     // appended entries, forwarded requests
};

// A member's identity, which it sends when a link opens.
struct Identity {
  std::uint64_t cluster_id = 0;
  MemberId member = 0;
  std::uint64_t incarnation = 0;  // a random number drawn when the data directory was created
  std::uint64_t lineage = 0;      // only in a hello

  friend bool operator==(const Identity&, const Identity&) = default;
};

// The reason why a member refuses links from another one.
struct LinkRefusal {
  std::string reason;
  bool is_final = false;  // the refusal will stay for as long as the refusing member's cluster
                          // exists
  // The incarnation of the refusing member, if it knows that the caller must never serve again.
  // Events::refused() gets it only from a peer's advertised address.
  std::uint64_t witness = 0;

  friend bool operator==(const LinkRefusal&, const LinkRefusal&) = default;
};
using LinkCheck = Result<void, LinkRefusal>;

// The events that Links reports to its owner.
//
// Caveats: no call may block (meanwhile all links wait, and a peer may take this member for silent)
// or call Links::stop() or its destructor; Links::send() is allowed. An identity is only a claim of
// the other side; only TLS with client certificates keeps strangers out.
//
// Threads: received() is called on any thread, also beside other calls. All others come from one
// thread of the transport, so never two at a time. None comes after Links::stop() has returned;
// some may come before Links::start() has.
class Events {
 public:
  // A packet arrived. While a link lives, packets of one lane arrive in the order of their sending,
  // each at most once.
  virtual void received(const Identity& from, std::string packet) = 0;

  // A link to or from the peer was established.
  virtual void reached(MemberId peer) = 0;

  // The level that the peer has shown on such a link. Called before the link's first packet.
  virtual void greeted(MemberId /*peer*/, Level /*level*/) {}
  // The last link to or from the peer has closed.
  virtual void parted(MemberId /*peer*/) {}

  // Packets to the peer were certainly or probably lost. Called after every loss, but at most a few
  // times a second for each peer.
  virtual void unreachable(MemberId peer) = 0;

  // The peer's process has ended: an established link to or from it closed, and its machine refused
  // a new connection. Silence, resets and timeouts are not enough. Called once, until another link
  // to or from the peer is established.
  virtual void gone(MemberId peer) = 0;

  // Several tries to open a link to the peer have failed; `reason` is the error of the last one: a
  // refused connection, an untrusted certificate. Called once for each reason, until a link opens.
  virtual void not_reached(MemberId peer, std::string reason) = 0;

  // The packets of a link stay on its stream, although both members can use direct connections.
  // Called once, until the last link to or from the peer has closed.
  virtual void fell_back(MemberId /*peer*/, const std::string& /*reason*/) {}

  // The peer does not accept links from this member: another cluster, another data directory.
  // Called once for each reason, until the peer accepts; the links go on trying, slowly.
  virtual void refused(MemberId peer, LinkRefusal refusal) = 0;
  // A second process has called as this peer, and was refused. `text` names both addresses.
  virtual void copy_refused(MemberId /*peer*/, const std::string& /*text*/) {}
  // A peer that had refused accepts links again.
  virtual void accepted(MemberId peer) = 0;

  // Decides whether to accept a link or snapshot from `from` to `to`. The other side reports a
  // refusal by refused(). The transport has already checked that `from` is of this cluster and
  // that `to` is this member.
  virtual LinkCheck check_peer(const Identity& from, MemberId to) = 0;
  // The same for a link that check_peer() has accepted, by the level that the peer shows.
  virtual LinkCheck check_level(MemberId /*peer*/, Level /*level*/) { return {}; }

  // Returns the sink for a snapshot that `from` sends, or nullptr if none is wanted now.
  virtual std::unique_ptr<SnapshotSink> snapshot_begins(const Identity& from) = 0;

  // Describes the cluster for a member that is about to join: the answer to fetch_description().
  virtual std::string description() = 0;

 protected:
  ~Events() = default;
};

}  // namespace conclave::transport
