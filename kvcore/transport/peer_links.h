#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "conclave/transport/context.h"
#include "conclave/transport/copies.h"
#include "conclave/transport/outgoing_lane.h"
#include "conclave/transport/peer_traffic.h"
#include "conclave/transport/presence.h"
#include "conclave/transport/prober.h"
#include "conclave/transport/snapshots/snapshot_offers.h"

namespace conclave::transport {

class IncomingLink;
class SnapshotFetch;

// This member's view of one peer: the links to and from it, where it is dialled, and whether its
// process is alive. A packet takes the last opened link of its lane, whichever side dialled it. But
// a dialled link comes first unless the caller is known to be the same process.
//
// Threads: send(), connect() and writer_if_undialable() from any thread, everything else on the
// loop's thread.
class PeerLinks final : public OutgoingLane::Owner, public std::enable_shared_from_this<PeerLinks> {
 public:
  PeerLinks(const Context& shared, MemberId id) : shared_(shared), id_(id) {}

  MemberId id() const { return id_; }
  const std::shared_ptr<PeerTraffic>& traffic() const { return traffic_; }

  // Sets the URLs where the peer listens, as the cluster knows them. Without a URL it is not
  // dialled.
  void advertise(const std::vector<Url>& urls);
  // Whether the owner has the peer in its list. If not, the peer has only dialled this member.
  bool is_listed() const { return is_listed_; }
  // Closes all links, also those that the peer dialled.
  void close();

  // Refuses a caller that is not the process which answers at the peer's address.
  LinkCheck check_copy(const IncomingLink& link);
  void incoming_opened(IncomingLink& link);
  void incoming_broken(const IncomingLink& link);
  // Closes incoming links that the owner does not accept any more.
  void close_refused();
  bool has_links() const;

  void send(Lane lane, std::span<std::string> packets);

  // A further connection to where the peer was last reached; nullptr if its address is unknown.
  std::shared_ptr<grpc::Channel> connect() const;
  // The writer of a link that the peer dialled, if the peer itself cannot be dialled; otherwise
  // nullptr.
  std::shared_ptr<LinkWriter> writer_if_undialable() const;

 private:
  // One of the open links, which are kept in the order of their opening.
  struct OpenLink {
    LinkEnd end;
    std::shared_ptr<LinkWriter> writer;
    IncomingLink* incoming = nullptr;  // set if the peer dialled it
    std::uint64_t incarnation = 0;
  };

  void lane_opened(Lane lane, std::shared_ptr<LinkWriter> writer, const Url& url,
                   const std::string& address, const Greeting& greeting) override;
  void lane_broken(const LinkWriter& writer) override;
  void lane_answered(const Identity& from, const LinkAnswer& answer) override;
  void lane_not_opened(const std::string& reason) override;
  void lane_fell_back(const std::string& reason) override;
  void lane_refused(const LinkRefusal& refusal, const std::string& address) override;

  void add(OpenLink link, Level level);
  void remove(const LinkWriter& writer);
  std::shared_ptr<LinkWriter> best_writer(Lane lane) const;
  void fetch_snapshot(const Identity& from, std::uint64_t number);
  bool is_advertised(const Url& url, const std::string& host) const;
  void test_dialled_links();
  void act_on(Presence::Next next);
  void probe();
  void note_loss();  // any thread
  void report_loss();

  const Context shared_;
  const MemberId id_;
  const std::shared_ptr<PeerTraffic> traffic_ = std::make_shared<PeerTraffic>();

  std::atomic<bool> loss_noted_{false};

  mutable std::mutex mutex_;  // guards what follows; changed by the loop's thread only
  std::vector<OpenLink> open_;
  std::optional<Url> url_;

  // The loop's thread only.
  std::array<std::shared_ptr<OutgoingLane>, 2> lanes_;  // null until there is a URL
  std::vector<Url> advertised_;
  bool is_listed_ = false;
  bool closed_ = false;
  bool loss_just_reported_ = false;
  bool fallback_reported_ = false;
  // The reasons reported since a lane last opened.
  std::set<std::string> not_reached_;
  LinkRefusal refusal_;
  Copies copies_;
  std::set<std::string> reported_copies_;
  Presence presence_;
  std::optional<SocketAddress> address_;  // where this peer last answered
  std::weak_ptr<SnapshotFetch> fetch_;
};

}  // namespace conclave::transport
