#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>

#include "conclave/api/errors.h"
#include "conclave/raft/config.h"
#include "conclave/raft/message.h"
#include "conclave/replica/peer.pb.h"
#include "conclave/replica/storage/hash_checks.h"

namespace conclave::replica {

// A write that a follower forwards to the leader of `term`. No other leader appends it, so the
// follower knows that it is lost once an entry of a later term is applied first.
struct Forward {
  raft::Term term = 0;
  std::uint64_t incarnation = 0;
  std::uint64_t sequence = 0;
  std::string proposal;  // without the leader's timestamp
  // The oldest write that the sender still waits for: it may send that one again.
  std::uint64_t awaited = 0;

  friend bool operator==(const Forward&, const Forward&) = default;
};

// The receiver has not appended the write and never will, whether it leads or not.
struct ForwardRefused {
  std::uint64_t incarnation = 0;
  std::uint64_t sequence = 0;
  api::Refusal refusal{};

  friend bool operator==(const ForwardRefused&, const ForwardRefused&) = default;
};

// The sender has lost entries that it had acknowledged: they are neither in its log nor in its
// store.
struct LogLost {
  friend bool operator==(const LogLost&, const LogLost&) = default;
};

// The leader is about to remove the receiver from the cluster. The receiver answers once the keys
// of its waiting Lock and Campaign calls are gone, since it can propose nothing afterwards.
struct RemovalNotice {
  bool is_answer = false;

  friend bool operator==(const RemovalNotice&, const RemovalNotice&) = default;
};

// Asks with which members the receiver has a link, or answers that; see membership/readiness.h.
struct LinkReport {
  bool is_answer = false;
  std::set<raft::NodeId> linked{};

  friend bool operator==(const LinkReport&, const LinkReport&) = default;
};

using PeerContent = std::variant<raft::Message, Forward, ForwardRefused, LogLost, HashQuestion,
                                 HashAnswer, RemovalNotice, LinkReport>;

// Whether the message may be large or one of many, so that it must not delay votes and heartbeats.
bool is_bulk(const PeerContent& content);

std::string encode(const PeerContent& content);
// Returns nothing if encode() did not write the packet, or another version did.
std::optional<PeerContent> decode_peer_content(std::string_view packet);

void encode(const raft::ConfigState& config, GroupConfig& encoded);
raft::ConfigState decode(const GroupConfig& encoded);

}  // namespace conclave::replica
