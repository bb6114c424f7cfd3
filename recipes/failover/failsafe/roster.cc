#include "conclave/failover/failsafe/roster.h"

#include <algorithm>
#include <chrono>

#include "conclave/base/digest.h"
#include "conclave/session/fields.h"

namespace conclave::election {
namespace {

void describe_peer(session::FieldCodec codec, Peer& peer) {
  codec.always("candidate", peer.candidate);
  codec.always("address", peer.address);
  codec.always_unbounded("run", peer.run);
}

void describe_roster(session::Fields& fields, session::FieldCodec::Direction direction,
                     Roster& roster) {
  // No lease lasts longer than this. The limit keeps sums of times from overflowing.
  constexpr std::chrono::milliseconds kTtlMax = std::chrono::hours(24 * 365 * 10);
  session::FieldCodec codec(fields, direction);
  auto ttl = std::chrono::ceil<std::chrono::milliseconds>(roster.ttl);
  auto fault = static_cast<std::int64_t>(roster.fault);
  codec.always_unbounded("term", roster.term);
  codec.always("secret", roster.secret);
  codec.always("ttl_ms", ttl);
  codec.if_set("re_elections", roster.re_elections);
  codec.if_set("fault", fault);
  codec.if_set("subject", roster.subject);
  roster.ttl = std::min(ttl, kTtlMax);
  roster.fault = static_cast<FailsafeFault>(fault);
  describe_peer({fields, direction, "leader."}, roster.leader);
  for (std::size_t i = 0;; ++i) {
    const std::string prefix = "peer." + std::to_string(i) + ".";
    if (fields.has(prefix + "run")) roster.peers.emplace_back();
    if (i >= roster.peers.size()) return;
    describe_peer({fields, direction, prefix}, roster.peers[i]);
  }
}

}  // namespace

std::int64_t Roster::id() const {
  return static_cast<std::int64_t>(
      (digest_of(secret) + 4 * static_cast<std::uint64_t>(re_elections)) >> 1 | 1);
}

bool Roster::lists(const Peer& candidate) const {
  const auto is_it = [&](const Peer& peer) { return peer.is_same_candidate(candidate); };
  return is_it(leader) || std::ranges::any_of(peers, is_it);
}

bool Roster::lists_process(const Peer& process) const {
  return leader == process || std::ranges::count(peers, process) != 0;
}

std::string Roster::encode() const {
  Roster roster = *this;
  session::Fields fields;
  describe_roster(fields, session::FieldCodec::Direction::write, roster);
  return fields.encode();
}

std::optional<Roster> Roster::decode(std::string_view value) {
  Roster roster;
  session::Fields fields = session::Fields::of(value);
  describe_roster(fields, session::FieldCodec::Direction::read, roster);
  if (roster.term == 0 || roster.secret.empty()) return std::nullopt;
  return roster;
}

}  // namespace conclave::election
