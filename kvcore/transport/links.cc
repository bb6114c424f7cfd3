#include "conclave/transport/links.h"

#include <algorithm>
#include <future>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/work_thread.h"
#include "conclave/base/text/url.h"
#include "conclave/listener/library.h"
#include "conclave/listener/listener.h"
#include "conclave/transport/channels.h"
#include "conclave/transport/direct/direct_hub.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/incoming_link.h"
#include "conclave/transport/peer_links.h"
#include "conclave/transport/prober.h"
#include "conclave/transport/reception.h"
#include "conclave/transport/snapshots/outgoing_snapshot.h"

namespace conclave::transport {
namespace {

// How long a member may take to fetch its snapshot, and each next chunk of it.
constexpr std::chrono::milliseconds kOfferIdleTimeout{10000};

// File descriptors that peer connections leave free for the log, since a member that cannot open a
// log file has to stop. Client connections leave more, so that peers can still connect when clients
// no longer can.
constexpr int kReservedDescriptors = 24;

// What the links need to start, with gRPC's share. A member that was alone starts them as it runs.
constexpr int kThreads = 12;
constexpr int kDescriptors = 12;

// Adds the bytes of an outgoing snapshot to the traffic with its receiver.
class CountedSource final : public SnapshotSource {
 public:
  CountedSource(std::unique_ptr<SnapshotSource> source, std::shared_ptr<PeerTraffic> traffic)
      : source_(std::move(source)), traffic_(std::move(traffic)) {}

  Result<std::optional<std::string>> next() override {
    Result<std::optional<std::string>> chunk = source_->next();
    if (!chunk) return chunk;
    if (const std::optional<std::string>& bytes = *chunk) traffic_->sent_bytes += bytes->size();
    return chunk;
  }

 private:
  const std::unique_ptr<SnapshotSource> source_;
  const std::shared_ptr<PeerTraffic> traffic_;
};

}  // namespace

struct Links::Parts {
  Parts(Options given, Events& events_to_tell, ChannelMaker channel_maker)
      : options(std::move(given)), events(events_to_tell), channels(std::move(channel_maker)) {}

  Result<void> listen();
  void stop();
  void watch_snapshots();
  void close_links();
  void set_peers(const std::vector<Peer>& wanted);
  template <class IsKept>
  void remove_peers(IsKept is_kept);
  void link_opened(IncomingLink& link);
  void link_broken(const IncomingLink& link);
  std::shared_ptr<PeerLinks> find(MemberId id);
  std::shared_ptr<PeerLinks> find_or_add(MemberId id);

  const Options options;
  Events& events;
  const ChannelMaker channels;
  std::vector<std::string> urls;
  std::once_flag stop_once;

  WorkThread disk;
  Prober prober;
  std::shared_ptr<DirectHub> hub;
  std::unique_ptr<listener::Listener> listener;
  std::unique_ptr<EventLoop> loop;
  std::unique_ptr<SnapshotOffers> offers;
  std::unique_ptr<Reception> reception;
  std::unique_ptr<grpc::Server> server;

  // The loop's thread only.
  bool takes_peers = true;

  std::mutex mutex;
  // Includes peers that are not in the list but have dialled this member. Changed only by the
  // loop's thread.
  std::map<MemberId, std::shared_ptr<PeerLinks>> peers;
  std::list<OutgoingSnapshot> snapshots;
  bool takes_snapshots = true;
};

Result<void> Links::Parts::listen() {
  std::vector<Url> parsed;
  for (const std::string& text : options.listen_urls) {
    Result<Url> url = parse_url(text);
    if (!url) return std::move(url).error();
    parsed.push_back(*std::move(url));
  }
  grpc::ServerBuilder builder;
  set_server_arguments(options, builder);
  auto opened = listener::Listener::open(parsed, options.tls, builder, kReservedDescriptors);
  if (!opened) return std::move(opened).error();
  listener = *std::move(opened);
  loop = std::make_unique<EventLoop>(builder.AddCompletionQueue());
  hub = std::make_shared<DirectHub>(
      DirectConnection::KeepAlive{options.ping_interval, options.ping_timeout},
      options.dial_timeout);
  offers = std::make_unique<SnapshotOffers>(*loop, disk, kOfferIdleTimeout);
  reception = std::make_unique<Reception>(
      Context{options, channels, events, *loop, *hub, disk, prober, *offers});
  reception->link_opened = [this](IncomingLink& link) { link_opened(link); };
  reception->link_broken = [this](const IncomingLink& link) { link_broken(link); };
  reception->check_copy = [this](const IncomingLink& link) {
    const std::shared_ptr<PeerLinks> peer = find(link.hello().from.member);
    return peer != nullptr ? peer->check_copy(link) : LinkCheck();
  };
  reception->traffic_with = [this](MemberId id) {
    const std::shared_ptr<PeerLinks> peer = find(id);
    return peer != nullptr ? peer->traffic() : nullptr;
  };
  builder.RegisterService(&reception->service);
  server = builder.BuildAndStart();
  if (server == nullptr) return listener->build_error();
  for (const Url& url : listener->urls()) urls.push_back(url.text());
  IncomingLink::await(*reception);
  await_snapshots(*reception);
  await_unary_calls(*reception);
  loop->start();
  loop->post([this] { watch_snapshots(); });
  Result<void> started = listener->start([this](int connection, DirectHub::PassOn pass_on) {
    hub->answer(UniqueFd(connection), std::move(pass_on));
  });
  if (!started) stop();
  return started;
}

void Links::Parts::watch_snapshots() {
  {
    const std::lock_guard lock(mutex);
    for (OutgoingSnapshot& snapshot : snapshots) snapshot.cancel_if_stuck();
  }
  loop->after(options.snapshot_idle_timeout, [this] { watch_snapshots(); });
}

// Closes the ports first: a peer that sees its link break must find that nobody listens any more.
void Links::Parts::stop() {
  offers->stop();
  listener->stop();
  hub->stop();
  listener->shut_down(*server, std::chrono::milliseconds(0));
  std::promise<void> closed;
  loop->post([&] {
    close_links();
    closed.set_value();
  });
  closed.get_future().wait();
  std::list<OutgoingSnapshot> under_way;
  {
    const std::lock_guard lock(mutex);
    takes_snapshots = false;
    under_way.swap(snapshots);
  }
  for (OutgoingSnapshot& snapshot : under_way) snapshot.cancel();
  under_way.clear();
  prober.stop();
  disk.cancel();
  server->Wait();
  loop->shutdown();
}

void Links::Parts::close_links() {
  takes_peers = false;
  remove_peers([](const PeerLinks&) { return false; });
}

void Links::Parts::set_peers(const std::vector<Peer>& wanted) {
  if (!takes_peers) return;
  std::map<MemberId, std::vector<Url>> others;
  for (const Peer& peer : wanted) {
    if (peer.id == options.self.member) continue;
    std::vector<Url>& urls = others[peer.id];
    for (const std::string& text : peer.urls) {
      if (Result<Url> url = parse_url(text)) urls.push_back(*std::move(url));
    }
  }
  remove_peers(
      [&others](const PeerLinks& peer) { return others.contains(peer.id()) || !peer.is_listed(); });
  for (const auto& [id, peer] : peers) peer->close_refused();
  for (const auto& [id, urls] : others) find_or_add(id)->advertise(urls);
}

template <class IsKept>
void Links::Parts::remove_peers(IsKept is_kept) {
  std::vector<std::shared_ptr<PeerLinks>> removed;
  {
    const std::lock_guard lock(mutex);
    std::erase_if(peers, [&](const auto& entry) {
      if (is_kept(*entry.second)) return false;
      removed.push_back(entry.second);
      return true;
    });
  }
  for (const auto& peer : removed) peer->close();
}

// A peer that is not in the list is answered, too: it may be a member, even the leader, that this
// member has not learned of yet.
void Links::Parts::link_opened(IncomingLink& link) {
  if (!takes_peers) return;
  find_or_add(link.hello().from.member)->incoming_opened(link);
}

void Links::Parts::link_broken(const IncomingLink& link) {
  const MemberId id = link.hello().from.member;
  const std::shared_ptr<PeerLinks> peer = find(id);
  if (peer == nullptr) return;
  peer->incoming_broken(link);
  if (peer->is_listed() || peer->has_links()) return;
  const std::lock_guard lock(mutex);
  peers.erase(id);
}

std::shared_ptr<PeerLinks> Links::Parts::find(MemberId id) {
  const std::lock_guard lock(mutex);
  const auto found = peers.find(id);
  return found == peers.end() ? nullptr : found->second;
}

std::shared_ptr<PeerLinks> Links::Parts::find_or_add(MemberId id) {
  if (std::shared_ptr<PeerLinks> known = find(id)) return known;
  const auto made = std::make_shared<PeerLinks>(*reception, id);
  const std::lock_guard lock(mutex);
  peers.emplace(id, made);
  return made;
}

Result<std::unique_ptr<Links>> Links::start(Options options, Events& events) {
  if (Result<void> spare = check_spare(kThreads, kDescriptors); !spare) return spare.error();
  listener::keep_grpc_initialised();
  options.run = random_seed() | 1;
  Result<ChannelMaker> channels = ChannelMaker::create(options);
  if (!channels) return std::move(channels).error();
  auto parts = std::make_unique<Parts>(std::move(options), events, *std::move(channels));
  const Result<void> listening = parts->listen();
  if (!listening) return listening.error();
  return std::unique_ptr<Links>(new Links(std::move(parts)));
}

Links::Links(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Links::~Links() {
  stop();
}

void Links::stop() {
  std::call_once(parts_->stop_once, [this] { parts_->stop(); });
}

const std::vector<std::string>& Links::urls() const {
  return parts_->urls;
}

std::map<MemberId, std::shared_ptr<const PeerTraffic>> Links::traffic() const {
  std::map<MemberId, std::shared_ptr<const PeerTraffic>> all;
  const std::lock_guard lock(parts_->mutex);
  for (const auto& [id, peer] : parts_->peers) all.emplace(id, peer->traffic());
  return all;
}

void Links::set_peers(std::vector<Peer> peers) {
  parts_->loop->post([parts = parts_.get(), peers = std::move(peers)] { parts->set_peers(peers); });
}

void Links::send_all(MemberId to, Lane lane, std::span<std::string> packets) {
  if (const auto peer = parts_->find(to)) peer->send(lane, packets);
}

std::shared_ptr<Inbox> Links::inbox() const {
  return parts_->hub;
}

void Links::send_snapshot(MemberId to, std::unique_ptr<SnapshotSource> source,
                          std::function<void(Result<void>)> done) {
  const std::shared_ptr<PeerLinks> peer = parts_->find(to);
  if (peer != nullptr) source = std::make_unique<CountedSource>(std::move(source), peer->traffic());
  if (const auto writer = peer == nullptr ? nullptr : peer->writer_if_undialable()) {
    const std::uint64_t number = parts_->offers->offer(to, std::move(source), std::move(done));
    if (number != 0) writer->offer_snapshot(number);
    return;
  }
  std::shared_ptr<grpc::Channel> channel = peer == nullptr ? nullptr : peer->connect();
  const Hello hello{.from = parts_->options.self, .to = to};
  Result<void> started = Error{Errc::cancelled, "the links were stopped"};
  {
    const std::lock_guard lock(parts_->mutex);
    parts_->snapshots.remove_if([](const auto& snapshot) { return snapshot.has_ended(); });
    if (parts_->takes_snapshots) {
      started = try_to_start([&] {
        parts_->snapshots.emplace_back(std::move(channel), hello, std::move(source), done);
      });
    }
  }
  if (!started) done(started);
}

}  // namespace conclave::transport
