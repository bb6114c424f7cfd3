#include "conclave/replica/peer_message.h"

#include <limits>
#include <utility>

namespace conclave::replica {
namespace {

constexpr std::uint32_t kPacketVersion = 1;

void encode(const raft::Message& message, RaftMessage& out) {
  out.set_kind(static_cast<std::uint32_t>(message.kind));
  out.set_from(message.from);
  out.set_to(message.to);
  out.set_term(message.term);
  out.set_log_index(message.log_index);
  out.set_log_term(message.log_term);
  for (const raft::Entry& entry : message.entries) {
    LogEntry& encoded = *out.add_entries();
    encoded.set_term(entry.term);
    encoded.set_index(entry.index);
    encoded.set_kind(static_cast<std::uint32_t>(entry.kind));
    encoded.set_payload(entry.payload);
  }
  out.set_commit(message.commit);
  out.set_offer(message.offer);
  out.set_wants_offers(message.wants_offers);
  out.set_rejected(message.rejected);
  out.set_reject_hint(message.reject_hint);
  out.set_voteless(message.voteless);
  out.set_leaving(message.leaving);
  out.set_leadership_transfer(message.leadership_transfer);
  out.set_round(message.round);
  out.set_context(message.context);
  out.set_landmark(message.landmark);
  out.set_arrivals(message.arrivals);
  out.set_is_stuck(message.is_stuck);
  out.set_wants_probe(message.wants_probe);
  if (message.snapshot) {
    out.mutable_snapshot()->set_index(message.snapshot->index);
    out.mutable_snapshot()->set_term(message.snapshot->term);
    encode(message.snapshot->config, *out.mutable_snapshot()->mutable_config());
  }
}

std::optional<raft::Message> decode(RaftMessage& encoded) {
  if (encoded.kind() < static_cast<std::uint32_t>(raft::MessageKind::append) ||
      encoded.kind() > static_cast<std::uint32_t>(raft::MessageKind::read_index_response)) {
    return std::nullopt;
  }
  raft::Message message{.kind = static_cast<raft::MessageKind>(encoded.kind()),
                        .from = encoded.from(),
                        .to = encoded.to(),
                        .term = encoded.term(),
                        .log_index = encoded.log_index(),
                        .log_term = encoded.log_term(),
                        .commit = encoded.commit(),
                        .offer = encoded.offer(),
                        .wants_offers = encoded.wants_offers(),
                        .rejected = encoded.rejected(),
                        .reject_hint = encoded.reject_hint(),
                        .voteless = encoded.voteless(),
                        .leaving = encoded.leaving(),
                        .leadership_transfer = encoded.leadership_transfer(),
                        .round = encoded.round(),
                        .context = std::move(*encoded.mutable_context()),
                        .landmark = std::move(*encoded.mutable_landmark()),
                        .arrivals = encoded.arrivals(),
                        .is_stuck = encoded.is_stuck(),
                        .wants_probe = encoded.wants_probe()};
  message.entries.reserve(static_cast<std::size_t>(encoded.entries_size()));
  for (LogEntry& entry : *encoded.mutable_entries()) {
    if (entry.kind() > static_cast<std::uint32_t>(raft::EntryKind::config_change)) {
      return std::nullopt;
    }
    message.entries.push_back({entry.term(), entry.index(),
                               static_cast<raft::EntryKind>(entry.kind()),
                               std::move(*entry.mutable_payload())});
  }
  if (encoded.has_snapshot()) {
    const SnapshotPlace& place = encoded.snapshot();
    message.snapshot =
        raft::SnapshotMetadata{place.index(), place.term(), replica::decode(place.config())};
  }
  return message;
}

}  // namespace

void encode(const raft::ConfigState& config, GroupConfig& encoded) {
  encoded.mutable_voters()->Add(config.voters.begin(), config.voters.end());
  encoded.mutable_voters_outgoing()->Add(config.voters_outgoing.begin(),
                                         config.voters_outgoing.end());
  encoded.mutable_learners()->Add(config.learners.begin(), config.learners.end());
  encoded.mutable_learners_next()->Add(config.learners_next.begin(), config.learners_next.end());
  encoded.set_auto_leave(config.auto_leave);
}

raft::ConfigState decode(const GroupConfig& encoded) {
  raft::ConfigState config;
  config.voters.insert(encoded.voters().begin(), encoded.voters().end());
  config.voters_outgoing.insert(encoded.voters_outgoing().begin(), encoded.voters_outgoing().end());
  config.learners.insert(encoded.learners().begin(), encoded.learners().end());
  config.learners_next.insert(encoded.learners_next().begin(), encoded.learners_next().end());
  config.auto_leave = encoded.auto_leave();
  return config;
}

bool is_bulk(const PeerContent& content) {
  if (std::holds_alternative<Forward>(content)) return true;
  const auto* message = std::get_if<raft::Message>(&content);
  return message != nullptr && message->kind == raft::MessageKind::append;
}

std::string encode(const PeerContent& content) {
  PeerPacket packet;
  packet.set_version(kPacketVersion);
  if (const auto* message = std::get_if<raft::Message>(&content)) {
    encode(*message, *packet.mutable_raft());
  } else if (const auto* forward = std::get_if<Forward>(&content)) {
    packet.mutable_forward()->set_term(forward->term);
    packet.mutable_forward()->set_incarnation(forward->incarnation);
    packet.mutable_forward()->set_sequence(forward->sequence);
    packet.mutable_forward()->set_proposal(forward->proposal);
    packet.mutable_forward()->set_awaited(forward->awaited);
  } else if (const auto* refused = std::get_if<ForwardRefused>(&content)) {
    packet.mutable_refused()->set_incarnation(refused->incarnation);
    packet.mutable_refused()->set_sequence(refused->sequence);
    packet.mutable_refused()->set_refusal(static_cast<std::uint32_t>(refused->refusal));
  } else if (const auto* question = std::get_if<HashQuestion>(&content)) {
    packet.mutable_hash_question()->set_number(question->number);
    packet.mutable_hash_question()->set_revision(question->revision);
  } else if (const auto* answer = std::get_if<HashAnswer>(&content)) {
    packet.mutable_hash_answer()->set_number(answer->number);
    packet.mutable_hash_answer()->set_compact_revision(answer->compact_revision);
    packet.mutable_hash_answer()->set_hash(answer->hash);
  } else if (const auto* notice = std::get_if<RemovalNotice>(&content)) {
    packet.mutable_removal_notice()->set_is_answer(notice->is_answer);
  } else if (const auto* report = std::get_if<LinkReport>(&content)) {
    packet.mutable_link_report()->set_is_answer(report->is_answer);
    packet.mutable_link_report()->mutable_linked()->Add(report->linked.begin(),
                                                        report->linked.end());
  } else {
    CONCLAVE_CHECK(std::holds_alternative<LogLost>(content), "every kind of message is encoded");
    packet.mutable_log_lost();
  }
  return packet.SerializeAsString();
}

std::optional<PeerContent> decode_peer_content(std::string_view bytes) {
  PeerPacket packet;
  if (bytes.size() > static_cast<std::size_t>(std::numeric_limits<int>::max()) ||
      !packet.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      packet.version() != kPacketVersion) {
    return std::nullopt;
  }
  switch (packet.content_case()) {
    case PeerPacket::kRaft:
      if (auto message = decode(*packet.mutable_raft())) return *std::move(message);
      return std::nullopt;
    case PeerPacket::kForward: {
      ForwardPacket& forward = *packet.mutable_forward();
      return Forward{forward.term(), forward.incarnation(), forward.sequence(),
                     std::move(*forward.mutable_proposal()), forward.awaited()};
    }
    case PeerPacket::kRefused: {
      const ForwardRefusedPacket& refused = packet.refused();
      if (refused.refusal() > std::numeric_limits<std::uint8_t>::max()) return std::nullopt;
      return ForwardRefused{refused.incarnation(), refused.sequence(),
                            static_cast<api::Refusal>(refused.refusal())};
    }
    case PeerPacket::kLogLost:
      return LogLost{};
    case PeerPacket::kHashQuestion:
      return HashQuestion{packet.hash_question().number(), packet.hash_question().revision()};
    case PeerPacket::kHashAnswer:
      return HashAnswer{packet.hash_answer().number(), packet.hash_answer().compact_revision(),
                        packet.hash_answer().hash()};
    case PeerPacket::kRemovalNotice:
      return RemovalNotice{packet.removal_notice().is_answer()};
    case PeerPacket::kLinkReport: {
      const LinkReportPacket& report = packet.link_report();
      return LinkReport{report.is_answer(), {report.linked().begin(), report.linked().end()}};
    }
    case PeerPacket::CONTENT_NOT_SET:
      return std::nullopt;
  }
  return std::nullopt;
}

}  // namespace conclave::replica
