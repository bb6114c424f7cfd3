#include "conclave/transport/peer_links.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/transport/incoming_link.h"
#include "conclave/transport/prober.h"
#include "conclave/transport/snapshots/snapshot_fetch.h"

namespace conclave::transport {
namespace {

constexpr std::chrono::milliseconds kLossReportPause{250};
// At most this many different reasons are reported for an unreachable peer.
constexpr std::size_t kReasonsMax = 16;
// A refused caller tries again after a second.
constexpr std::chrono::milliseconds kEchoTimeout{900};

std::string host_in(const std::string& grpc_peer) {
  return socket_address(grpc_peer).value_or(SocketAddress()).ip();
}

LinkEnd end_of(const IncomingLink& link) {
  return {link.hello().run, host_in(link.address()), link.hello().lane};
}

}  // namespace

void PeerLinks::advertise(const std::vector<Url>& urls) {
  is_listed_ = true;
  if (urls.empty() || urls == advertised_) return;
  advertised_ = urls;
  {
    const std::lock_guard lock(mutex_);
    if (!url_) url_ = urls.front();
  }
  const Options& options = shared_.options;
  for (const Lane lane : {Lane::control, Lane::bulk}) {
    auto& dialled = lanes_.at(static_cast<std::size_t>(lane));
    if (dialled == nullptr) {
      const Hello hello{.from = options.self,
                        .to = id_,
                        .lane = lane,
                        .level = options.level,
                        .run = options.run};
      dialled = std::make_shared<OutgoingLane>(shared_, hello, traffic_, weak_from_this());
    }
    dialled->advertise(urls);
  }
}

void PeerLinks::close() {
  closed_ = true;
  for (const auto& lane : lanes_) {
    if (lane != nullptr) lane->close();
  }
  if (const auto fetch = fetch_.lock()) fetch->cancel();
  std::vector<OpenLink> open;
  {
    const std::lock_guard lock(mutex_);
    open.swap(open_);
  }
  for (const OpenLink& link : open) {
    if (link.incoming != nullptr) link.incoming->cancel();
  }
}

// A packet that is too long or finds no room is lost alone.
void PeerLinks::send(Lane lane, std::span<std::string> packets) {
  const std::shared_ptr<LinkWriter> writer = best_writer(lane);
  const auto is_too_long = [this](const std::string& packet) {
    return packet.size() > shared_.options.packet_bytes_max;
  };
  while (!packets.empty()) {
    const std::span allowed(packets.begin(), std::ranges::find_if(packets, is_too_long));
    const Taken taken = writer == nullptr ? Taken() : writer->send(allowed);
    traffic_->sent_bytes += taken.bytes;
    if (taken.packets == packets.size()) return;
    ++traffic_->send_failures;
    note_loss();
    packets = packets.subspan(taken.packets + 1);
  }
}

std::shared_ptr<LinkWriter> PeerLinks::best_writer(Lane lane) const {
  const std::lock_guard lock(mutex_);
  const OpenLink* best = nullptr;
  for (const OpenLink& link : open_) {
    const bool is_outranked = best != nullptr && best->end.is_dialled && !link.end.is_dialled &&
                              (link.end.run != best->end.run || link.end.host != best->end.host);
    if (link.end.lane == lane && !is_outranked) best = &link;
  }
  return best == nullptr ? nullptr : best->writer;
}

std::shared_ptr<grpc::Channel> PeerLinks::connect() const {
  const std::lock_guard lock(mutex_);
  return url_ ? shared_.channels.connect(*url_) : nullptr;
}

std::shared_ptr<LinkWriter> PeerLinks::writer_if_undialable() const {
  {
    const std::lock_guard lock(mutex_);
    const auto is_dialled = [](const OpenLink& link) { return link.incoming == nullptr; };
    if (std::ranges::any_of(open_, is_dialled)) return nullptr;
  }
  return best_writer(Lane::control);
}

bool PeerLinks::has_links() const {
  const std::lock_guard lock(mutex_);
  return !open_.empty();
}

void PeerLinks::add(OpenLink link, Level level) {
  {
    const std::lock_guard lock(mutex_);
    open_.push_back(std::move(link));
  }
  // A copy may have called first.
  for (const OpenLink& each : open_) {
    if (each.incoming != nullptr && !check_copy(*each.incoming)) each.incoming->cancel();
  }
  presence_.link_opened();
  if (!closed_) shared_.events.greeted(id_, level);
  if (!closed_) shared_.events.reached(id_);
  for (const auto& lane : lanes_) {
    if (lane != nullptr) lane->dial_now();
  }
}

// A link that is not in open_ any more was closed by close().
void PeerLinks::remove(const LinkWriter& writer) {
  std::optional<Lane> lane;
  {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(
        open_, [&writer](const OpenLink& link) { return link.writer.get() == &writer; });
    if (found == open_.end()) return;
    lane = found->end.lane;
    open_.erase(found);
  }
  if (lane) note_loss();
  if (!has_links()) {
    fallback_reported_ = false;
    shared_.offers.end_all(id_, {Errc::unavailable, "all links to it broke"});
    if (!closed_) shared_.events.parted(id_);
  }
  act_on(presence_.link_closed());
}

LinkCheck PeerLinks::check_copy(const IncomingLink& link) {
  using enum Copies::Verdict;
  const LinkEnd caller = end_of(link);
  std::vector<LinkEnd> ends;
  for (const OpenLink& each : open_) {
    if (each.incarnation == link.hello().from.incarnation) ends.push_back(each.end);
  }
  const Copies::Verdict verdict = copies_.judge(caller, ends, echo_clock());
  if (verdict == member) return {};
  const OpenLink& dialled = *std::ranges::find(open_, nullptr, &OpenLink::incoming);
  const Url url = url_.value_or(Url());
  LinkRefusal refusal{"member " + hex(id_) + " answers at " + url.text() + " (" + dialled.end.host +
                      "), so the process at " + caller.host};
  // The caller may be the member at its new address, while the former process still runs.
  if (is_advertised(url, dialled.end.host) && verdict == copy) {
    refusal = {refusal.reason + " is a copy of it", true, shared_.options.self.incarnation};
  } else {
    refusal.reason += " may be a copy of it";
  }
  if (verdict == other_process) {
    test_dialled_links();
  } else if (reported_copies_.size() < kReasonsMax &&
             reported_copies_.insert(refusal.reason).second) {
    shared_.events.copy_refused(id_, refusal.reason);
  }
  return refusal;
}

// Each call also has the name looked up again, for the next call.
bool PeerLinks::is_advertised(const Url& url, const std::string& host) const {
  if (std::ranges::count(advertised_, url) == 0) return false;
  const std::string target = ChannelMaker::target_of(url).value_or("");
  return target.starts_with("dns:") || lists_host(target, host);
}

// After a power cut, the links to the former process stay open, and would keep the new one out.
void PeerLinks::test_dialled_links() {
  const std::uint64_t asked_at = echo_clock();
  if (std::ranges::count(open_, nullptr, &OpenLink::incoming) == 0) return;
  for (const OpenLink& link : open_) {
    if (link.end.is_dialled) link.writer->ask(asked_at);
  }
  shared_.loop.after(kEchoTimeout, [weak = weak_from_this(), asked_at] {
    const auto self = weak.lock();
    if (self == nullptr || self->copies_.has_echoed(asked_at)) return;
    for (const auto& lane : self->lanes_) lane->hang_up();
  });
}

void PeerLinks::incoming_opened(IncomingLink& link) {
  link.count_in(traffic_);
  add({end_of(link), link.writer(), &link, link.hello().from.incarnation}, link.hello().level);
  if (link.has_fallen_back()) lane_fell_back("they keep breaking");
}

void PeerLinks::incoming_broken(const IncomingLink& link) {
  remove(link.own_writer());
}

void PeerLinks::close_refused() {
  const std::lock_guard lock(mutex_);
  for (const OpenLink& link : open_) {
    if (link.incoming == nullptr) continue;
    const Hello& hello = link.incoming->hello();
    if (!shared_.events.check_peer(hello.from, hello.to)) link.incoming->cancel();
  }
}

void PeerLinks::lane_opened(Lane lane, std::shared_ptr<LinkWriter> writer, const Url& url,
                            const std::string& address, const Greeting& greeting) {
  not_reached_.clear();
  reported_copies_.clear();
  copies_.dialled();
  if (std::exchange(refusal_, {}) != LinkRefusal{} && !closed_) shared_.events.accepted(id_);
  if (auto reached = socket_address(address)) address_ = reached;
  {
    const std::lock_guard lock(mutex_);
    url_ = url;
  }
  add({{greeting.run, host_in(address), lane, true},
       std::move(writer),
       nullptr,
       greeting.incarnation},
      greeting.level);
}

void PeerLinks::lane_broken(const LinkWriter& writer) {
  remove(writer);
}

void PeerLinks::lane_answered(const Identity& from, const LinkAnswer& answer) {
  if (const std::uint64_t asked_at = answer.asked_at(); asked_at != 0) {
    const auto took = static_cast<std::int64_t>(echo_clock() - asked_at);
    traffic_->round_trips.add(std::chrono::steady_clock::duration(took));
    copies_.echoed(asked_at);
  }
  if (answer.offered_snapshot() != 0) fetch_snapshot(from, answer.offered_snapshot());
}

void PeerLinks::fetch_snapshot(const Identity& from, std::uint64_t number) {
  const auto fetch =
      std::make_shared<SnapshotFetch>(shared_.loop, shared_.disk, connect(),
                                      Hello{.from = shared_.options.self, .to = id_}, number);
  fetch_ = fetch;
  fetch->start(shared_.events.snapshot_begins(from), traffic_);
}

void PeerLinks::lane_not_opened(const std::string& reason) {
  if (closed_ || not_reached_.size() >= kReasonsMax) return;
  if (!not_reached_.insert(reason).second) return;
  shared_.events.not_reached(id_, reason);
}

void PeerLinks::lane_fell_back(const std::string& reason) {
  if (!closed_ && !std::exchange(fallback_reported_, true)) shared_.events.fell_back(id_, reason);
}

void PeerLinks::lane_refused(const LinkRefusal& refusal, const std::string& address) {
  if (auto reached = socket_address(address)) address_ = reached;
  if (refusal == refusal_) return;
  refusal_ = refusal;
  shared_.events.refused(id_, refusal);
}

void PeerLinks::act_on(Presence::Next next) {
  if (next == Presence::Next::probe) probe();
  if (next == Presence::Next::gone && !closed_) shared_.events.gone(id_);
}

void PeerLinks::probe() {
  const auto ended = [weak = weak_from_this(), &loop = shared_.loop](bool refused) {
    loop.post([weak, refused] {
      if (const auto self = weak.lock()) self->act_on(self->presence_.probe_ended(refused));
    });
  };
  // Without an address the prober has nothing to try.
  if (!address_) return ended(false);
  shared_.prober.probe(*address_, ended);
}

void PeerLinks::note_loss() {
  if (loss_noted_.exchange(true)) return;
  shared_.loop.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->report_loss();
  });
}

// Reports losses, but only once within each kLossReportPause.
void PeerLinks::report_loss() {
  if (loss_just_reported_ || closed_) return;
  loss_noted_ = false;
  loss_just_reported_ = true;
  shared_.events.unreachable(id_);
  shared_.loop.after(kLossReportPause, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->loss_just_reported_ = false;
    if (self->loss_noted_) self->report_loss();
  });
}

}  // namespace conclave::transport
