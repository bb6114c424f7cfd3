#include "conclave/node/peer_links.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/replica/membership/forced_member.h"

namespace conclave::server {
namespace {

class SnapshotSource final : public transport::SnapshotSource {
 public:
  SnapshotSource(replica::SnapshotState state, std::shared_ptr<const mvcc::Storage> storage)
      : writer_(std::move(state), std::move(storage)) {}
  Result<std::optional<std::string>> next() override { return writer_.next(); }

 private:
  replica::SnapshotWriter writer_;
};

}  // namespace

// Writes an arriving snapshot into a store of its own, in the directory incoming/. First removes
// files that an earlier process has left there.
class PeerLinks::Arrival final : public transport::SnapshotSink {
 public:
  Arrival(PeerLinks& links, std::uint64_t data_incarnation)
      : links_(links), data_incarnation_(data_incarnation) {}
  // Removes an incomplete snapshot, since the log may need the disk space.
  ~Arrival() override {
    if (handed_on_) return;
    reader_.reset();
    store_.reset();
    if (Result<void> cleared = links_.directory_.clear_incoming(); !cleared) {
      links_.core_.notice(cleared.error().message);
    }
    links_.arrival_over();
  }

  Result<void> write(std::string_view chunk) override {
    if (store_ == nullptr) {
      if (Result<void> cleared = links_.directory_.clear_incoming(); !cleared) return cleared;
      auto opened = lmdb::Store::open(links_.directory_.incoming());
      if (!opened) return opened.error();
      store_ = *std::move(opened);
      reader_.emplace(store_.get());
    }
    return reader_->add(chunk);
  }

  Result<void> finish() override {
    if (!reader_) return Error{Errc::corrupt, "an empty snapshot"};
    if (Result<void> finished = reader_->finish(); !finished) return finished;
    auto arrived = std::make_shared<ArrivedSnapshot>();
    arrived->data_incarnation = data_incarnation_;
    arrived->head = *reader_->head();
    arrived->state = std::make_unique<replica::StateMachine>(*store_);
    if (Result<void> loaded = arrived->state->load(); !loaded) return loaded;
    links_.directory_.record_revision(arrived->head.revision());
    arrived->store = std::move(store_);
    handed_on_ = links_.core_.arrived(std::move(arrived));
    if (!handed_on_) return Error{Errc::cancelled, "the member stops"};
    return {};
  }

 private:
  PeerLinks& links_;
  const std::uint64_t data_incarnation_;
  std::shared_ptr<lmdb::Store> store_;
  std::optional<replica::SnapshotReader> reader_;
  bool handed_on_ = false;
};

PeerLinks::PeerLinks(DataDirectory directory, Core core)
    : directory_(std::move(directory)), core_(std::move(core)) {}

PeerLinks::~PeerLinks() {
  stop();
}

Result<void> PeerLinks::start(transport::Options options, const replica::Membership& others) {
  self_ = options.self;
  auto links = transport::Links::start(std::move(options), *this);
  if (!links) return links.error();
  links_ = *std::move(links);
  set_peers(others);
  return {};
}

void PeerLinks::stop() {
  if (links_ != nullptr) links_->stop();
}

void PeerLinks::write_metrics(MetricsText& text) const {
  const auto peers = links_->traffic();
  text.begin("etcd_network_peer_sent_bytes_total", "counter", "Bytes sent to other members.");
  for (const auto& [id, traffic] : peers) {
    text.add({{"To", hex(id)}}, static_cast<double>(traffic->sent_bytes));
  }
  text.begin("etcd_network_peer_received_bytes_total", "counter",
             "Bytes received from other members.");
  for (const auto& [id, traffic] : peers) {
    text.add({{"From", hex(id)}}, static_cast<double>(traffic->received_bytes));
  }
  text.begin("etcd_network_peer_sent_failures_total", "counter",
             "Messages that could not be sent to other members.");
  for (const auto& [id, traffic] : peers) {
    text.add({{"To", hex(id)}}, static_cast<double>(traffic->send_failures));
  }
  text.begin("etcd_network_peer_round_trip_time_seconds", "histogram",
             "Round-trip times to other members.");
  for (const auto& [id, traffic] : peers) text.add({{"To", hex(id)}}, traffic->round_trips);
}

void PeerLinks::follow(const replica::Replica& replica) {
  notice_leader(replica);
  const replica::Membership& membership = replica.state().membership();
  if (membership.version() == followed_) return;
  followed_ = membership.version();
  if (std::exchange(level_, membership.level()) != membership.level()) {
    core_.news("the cluster has level " + std::to_string(level_) +
               " of the data formats; a conclaved that lacks this level cannot join");
  }
  {
    const std::lock_guard guard(mutex_);
    membership_ = membership;
  }
  set_peers(membership);
}

void PeerLinks::note_standing(const replica::Replica& replica) {
  phase_.store(replica.phase(), std::memory_order_release);
  applied_.store(replica.state().applied_index(), std::memory_order_release);
}

void PeerLinks::report_pieces(replica::Replica& replica) const {
  for (const auto& [id, traffic] : links_->traffic()) {
    if (traffic->has_bulk_bytes.exchange(false)) replica.piece_arrived(id);
  }
}

void PeerLinks::set_peers(const replica::Membership& membership) {
  std::vector<transport::Peer> peers;
  for (const replica::Member& member : membership.all()) {
    if (member.id != self_.member) peers.push_back({member.id, member.peer_urls});
  }
  links_->set_peers(std::move(peers));
}

// Reports each change of the leader, which is what an operator first looks for when a cluster did
// not respond.
void PeerLinks::notice_leader(const replica::Replica& replica) {
  if (replica.raft().leader() == leader_) return;
  leader_ = replica.raft().leader();
  const std::string term = formatted(" in term {}", replica.raft().term());
  if (leader_ == 0) {
    core_.notice("there is no Raft leader" + term);
  } else {
    core_.news((leader_ == self_.member ? "this member" : name_of(leader_)) +
               " is the Raft leader" + term);
  }
}

std::string PeerLinks::name_of(transport::MemberId member) {
  const std::lock_guard guard(mutex_);
  const replica::Member* known = membership_.find(member);
  const std::string name = known == nullptr || known->name.empty() ? "" : " (" + known->name + ")";
  return "member " + hex(member) + name;
}

// The messages for one member and lane leave with one system call.
void PeerLinks::send(std::vector<replica::Output::PeerMessage> messages) {
  struct Group {
    raft::NodeId to;
    transport::Lane lane;
    std::vector<std::string> packets;
  };
  std::vector<Group> groups;
  for (const replica::Output::PeerMessage& message : messages) {
    const transport::Lane lane =
        replica::is_bulk(message.content) ? transport::Lane::bulk : transport::Lane::control;
    auto group = std::ranges::find_if(
        groups, [&](const Group& each) { return each.to == message.to && each.lane == lane; });
    if (group == groups.end()) group = groups.insert(group, {message.to, lane, {}});
    group->packets.push_back(replica::encode(message.content));
  }
  for (Group& group : groups) links_->send_all(group.to, group.lane, group.packets);
}

void PeerLinks::send_snapshot(replica::Output::Snapshot snapshot,
                              std::shared_ptr<const mvcc::Storage> storage) {
  const std::uint64_t number = snapshot.number;
  links_->send_snapshot(
      snapshot.to, std::make_unique<SnapshotSource>(std::move(snapshot.state), std::move(storage)),
      [this, number](const Result<void>& sent) {
        if (!sent) core_.notice("a snapshot could not be sent: " + sent.error().message);
        core_.post([number, done = sent.has_value()](replica::Replica& replica) {
          replica.snapshot_ended(number, done);
        });
      });
}

void PeerLinks::received(const transport::Identity& from, std::string packet) {
  auto content = replica::decode_peer_content(packet);
  if (!content) return;
  core_.post([from, content = std::make_shared<replica::PeerContent>(*std::move(content))](
                 replica::Replica& replica) {
    replica.receive(from.member, from.incarnation, std::move(*content), BootClock::now());
  });
}

void PeerLinks::reached(transport::MemberId peer) {
  core_.post([peer](replica::Replica& replica) { replica.peer_reached(peer, BootClock::now()); });
}

void PeerLinks::greeted(transport::MemberId peer, Level level) {
  core_.post([peer, level](replica::Replica& replica) { replica.peer_greeted(peer, level); });
  const std::lock_guard guard(mutex_);
  linked_.insert(peer);
}

void PeerLinks::parted(transport::MemberId peer) {
  core_.post([peer](replica::Replica& replica) { replica.peer_parted(peer); });
  const std::lock_guard guard(mutex_);
  linked_.erase(peer);
}

void PeerLinks::unreachable(transport::MemberId peer) {
  core_.post([peer](replica::Replica& replica) { replica.peer_unreachable(peer); });
}

void PeerLinks::gone(transport::MemberId peer) {
  core_.notice("the process of " + name_of(peer) + " is gone");
  core_.post([peer](replica::Replica& replica) { replica.peer_gone(peer, BootClock::now()); });
}

void PeerLinks::not_reached(transport::MemberId peer, std::string reason) {
  core_.notice(name_of(peer) + " cannot be reached: " + reason);
}

void PeerLinks::fell_back(transport::MemberId peer, const std::string& reason) {
  core_.notice("the link with " + name_of(peer) + " uses gRPC, which is slower than direct " +
               "connections, since " + reason + ": is a proxy or firewall between the members?");
  core_.post([peer](replica::Replica& replica) { replica.hide_pieces(peer); });
}

void PeerLinks::refused(transport::MemberId peer, transport::LinkRefusal refusal) {
  std::string text = name_of(peer) + " refuses this one: " + refusal.reason;
  core_.notice(text);
  if (!refusal.is_final) return;
  core_.post([peer, text = std::move(text), witness = refusal.witness](replica::Replica& replica) {
    replica.dismiss(peer, text, witness);
  });
}

void PeerLinks::copy_refused(transport::MemberId peer, const std::string& text) {
  core_.notice(formatted("a second process calls as {}, and is refused: {}", name_of(peer), text));
}

void PeerLinks::accepted(transport::MemberId peer) {
  core_.notice(name_of(peer) + " accepts this one again");
  core_.post([peer](replica::Replica& replica) { replica.accept(peer); });
}

transport::LinkCheck PeerLinks::check_peer(const transport::Identity& from, transport::MemberId) {
  const std::lock_guard guard(mutex_);
  const auto checked = replica::check_peer(membership_, self_.lineage,
                                           {from.member, from.incarnation, from.lineage});
  if (checked) return {};
  const auto& [reason, is_final, is_given_up] = checked.error();
  return transport::LinkRefusal{reason, is_final, is_given_up ? self_.incarnation : 0};
}

// The refusal is final, because the cluster's level never falls. The peer exits with this reason.
transport::LinkCheck PeerLinks::check_level(transport::MemberId peer, Level level) {
  const std::lock_guard guard(mutex_);
  if (level >= membership_.level()) return {};
  return transport::LinkRefusal{
      formatted("the cluster has level {}, and the program of member {} only level {}: upgrade it",
                membership_.level(), hex(peer), level),
      /*is_final=*/true};
}

std::unique_ptr<transport::SnapshotSink> PeerLinks::snapshot_begins(
    const transport::Identity& from) {
  if (arriving_.exchange(true)) return nullptr;
  return std::make_unique<Arrival>(*this, from.incarnation);
}

std::string PeerLinks::description() {
  const std::lock_guard guard(mutex_);
  return encode(ClusterDescription{self_.cluster_id, membership_,
                                   replica::Standing{self_.member, phase_, applied_, linked_}});
}

std::string encode(const ClusterDescription& description) {
  std::string bytes;
  append_le(bytes, description.cluster_id);
  replica::StandingRecord record;
  const replica::Standing& standing = description.standing;
  replica::StandingRecord::Fields& fields = *record.mutable_standing();
  fields.set_member(standing.member);
  fields.set_phase(static_cast<std::uint32_t>(standing.phase));
  fields.set_applied(standing.applied);
  fields.mutable_linked()->Add(standing.linked.begin(), standing.linked.end());
  return bytes + description.membership.encode() + record.SerializeAsString();
}

Result<ClusterDescription> decode_description(std::string_view bytes) {
  ByteReader reader(bytes);
  ClusterDescription description;
  const auto cluster_id = reader.le<std::uint64_t>();
  if (!cluster_id) return Error{Errc::corrupt, "a description of a cluster is cut short"};
  description.cluster_id = *cluster_id;
  const std::string records(reader.rest());
  if (Result<void> read = description.membership.restore(records); !read) return read.error();
  replica::StandingRecord record;
  if (!record.ParseFromString(records) || !record.has_standing()) {
    return Error{Errc::corrupt, "a description of a cluster lacks the member's standing"};
  }
  const replica::StandingRecord::Fields& fields = record.standing();
  const bool is_known = fields.phase() <= static_cast<std::uint32_t>(replica::Phase::empty);
  description.standing = replica::Standing{
      fields.member(),
      is_known ? static_cast<replica::Phase>(fields.phase()) : replica::Phase::without_leader,
      fields.applied(),
      {fields.linked().begin(), fields.linked().end()}};
  return description;
}

}  // namespace conclave::server
