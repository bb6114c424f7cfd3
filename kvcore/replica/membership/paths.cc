#include "conclave/replica/membership/paths.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace conclave::replica {
namespace {

// If all paths are broken, each member gets at most one attempt to lead within this time.
constexpr Duration kShunTime = std::chrono::seconds(30);
constexpr std::size_t kLongProbeBytes = 10'000;                   // more than a jumbo frame
constexpr Duration kSlowestByte = std::chrono::microseconds(32);  // 250 kbit/s

bool is_heartbeat_or_response(const raft::Message& message) {
  return message.kind == raft::MessageKind::heartbeat ||
         message.kind == raft::MessageKind::heartbeat_response;
}

}  // namespace

// TCP's retransmissions need about a second, however short the election timeout is.
Duration Paths::timeout() const {
  return std::max<Duration>(core_.options.election_timeout(), std::chrono::seconds(1));
}

void Paths::follow_leader() {
  if (reign_.term != core_.raft.term() || reign_.leader != core_.raft.leader())
    reign_ = {.term = core_.raft.term(), .leader = core_.raft.leader()};
}

void Paths::sending(raft::NodeId to, PeerContent& content) {
  follow_leader();
  if (std::holds_alternative<Forward>(content) && to == reign_.leader) reign_.has_forwarded = true;
  auto* message = std::get_if<raft::Message>(&content);
  if (message == nullptr || !is_heartbeat_or_response(*message)) return;
  message->arrivals = peers_[to].arrivals;
  // A leader's last heartbeat is sent after it has stepped down, and must report it as stuck.
  message->is_stuck = message->kind == raft::MessageKind::heartbeat
                          ? reign_.is_stuck || !core_.leads()
                          : overdue(to) >= timeout();
  message->wants_probe = core_.leads() && reign_.wants_probe;
}

void Paths::received(raft::NodeId from, const PeerContent& content) {
  if (is_bulk(content)) return piece_arrived(from);
  const auto* message = std::get_if<raft::Message>(&content);
  if (message == nullptr || !is_heartbeat_or_response(*message)) return;
  follow_leader();
  if (message->term != reign_.term) return;
  Path& path = reign_.paths[from];
  path.silence = {};
  path.is_leaving = message->leaving;
  if (std::exchange(path.arrivals, message->arrivals) != message->arrivals) {
    path.wait = {};
    path.grace = {};
    reign_.has_forwarded = false;
  }
  if (message->kind == raft::MessageKind::heartbeat_response) {
    path.complaint = message->is_stuck ? std::max(path.complaint, timeout()) : Duration();
    return;
  }
  peers_[from].shunned_for = message->is_stuck ? kShunTime : Duration();
  reign_.wants_probe = message->wants_probe;
  reign_.committed = message->log_index;
  reign_.is_stuck = message->is_stuck;
}

void Paths::tick(std::uint64_t pending_bytes) {
  follow_leader();
  const std::uint64_t bytes = core_.leads() ? core_.raft.uncommitted_bytes() : pending_bytes;
  time_for_bytes_ =
      kSlowestByte * static_cast<std::int64_t>(std::min(bytes, core_.options.max_request_bytes));
  const auto count_down = [this](Duration& rest) { rest -= std::min(rest, core_.options.tick); };
  count_down(probe_pause_);
  for (auto& [id, peer] : peers_) count_down(peer.shunned_for);
  if (core_.has_leader() && core_.is_grouped()) core_.leads() ? tick_leader() : tick_follower();
  if (reign_.is_stuck) stuck_time_ += core_.options.tick;
  if (reign_.committed > stuck_at_ || (core_.is_ready() && !reign_.is_stuck)) stuck_time_ = {};
  stuck_at_ = std::max(stuck_at_, reign_.committed);
}

void Paths::tick_leader() {
  const raft::Log& log = core_.raft.log();
  const Duration tick = core_.options.tick;
  const bool waits = std::exchange(reign_.committed, log.committed()) == log.committed() &&
                     log.committed() < log.last_index();
  reign_.commit_wait = waits ? reign_.commit_wait + tick : Duration();
  reign_.wants_probe = false;
  Duration longest{};
  const auto progress = core_.raft.progress();
  for (auto& [id, path] : reign_.paths) {
    const auto follower = progress.find(id);
    path.silence += tick;
    if (follower == progress.end() || path.silence > timeout()) path = {.silence = path.silence};
    if (path.arrivals == 0) continue;
    // Raft sends a follower that lacks entries an append after each heartbeat, or a snapshot.
    path.wait = follower->second.match < log.last_index() ? path.wait + tick : Duration();
    // Use the entries that this follower lacks, even if another follower has helped commit them.
    if (peers_[id].hides_chunks) path.grace = time_for_entries_after(follower->second.match);
    // Creating and loading a snapshot take time, so this wait does not prove a broken path.
    if (follower->second.state != raft::ProgressState::snapshot)
      longest = std::max({longest, overdue(id), path.complaint + tick});
    if (path.complaint == Duration()) continue;
    path.complaint += tick;
    // Probes from the other followers show whether the fault is at the leader or at this follower.
    reign_.wants_probe = true;
  }
  const auto lacks_quorum_for = [this, longest](Duration length) {
    raft::Votes sound{{core_.raft.id(), true}};
    for (const auto& [id, path] : reign_.paths)
      sound[id] = path.silence <= timeout() && std::max(overdue(id), path.complaint) < length;
    return longest >= length &&
           raft::quorum_vote(core_.raft.config(), sound) != raft::VoteResult::won;
  };
  reign_.is_stuck =
      reign_.commit_wait >= timeout() + time_for_bytes_ || lacks_quorum_for(timeout());
  // The more terms have passed without a commit, the less likely another election is to help.
  const raft::Term barren_terms = reign_.term - log.term_at(log.committed()).value_or(0);
  const int factor = 1 << (std::clamp<raft::Term>(barren_terms, 2, 7) - 1);
  if (lacks_quorum_for(factor * timeout())) step_down(progress);
}

// Steps down only if the others can elect a leader without this member, whose log is the longest.
void Paths::step_down(const std::map<raft::NodeId, raft::ProgressView>& progress) {
  raft::Votes others;
  raft::NodeId successor = 0;
  for (const auto& [id, follower] : progress) {
    const auto path = reign_.paths.find(id);
    if (path == reign_.paths.end() || path->second.silence > timeout()) continue;
    if (follower.learner || follower.voteless || path->second.is_leaving) continue;
    others[id] = true;
    if (peers_[id].shunned_for > Duration()) continue;
    if (successor == 0 || follower.match > progress.at(successor).match) successor = id;
  }
  if (successor == 0 || raft::quorum_vote(core_.raft.config(), others) != raft::VoteResult::won)
    return;
  peers_[successor].shunned_for = kShunTime;
  ++abdications_;
  core_.raft.abdicate(successor);
}

// A probe is a forwarded write with term 0, which the leader counts and ignores. Short probes show
// when the path works again. Long probes are rare, because they can block a slow path for seconds.
void Paths::tick_follower() {
  Path& path = reign_.paths[reign_.leader];
  if (path.arrivals == 0) return;
  if (reign_.has_forwarded) path.wait += core_.options.tick;
  // Never shrink the grace time, because a write stays in flight even if its caller gives up.
  path.grace = std::max(path.grace, time_for_bytes_);
  const bool is_waiting = 2 * path.wait >= timeout();
  // A blocked link reconnects within seconds, and then works until the next long write. So
  // blocked_time accumulates across such episodes, and decays slowly.
  const Duration step =
      2 * overdue(reign_.leader) >= timeout() ? core_.options.tick : -core_.options.tick / 3;
  reign_.blocked_time =
      std::clamp<Duration>(reign_.blocked_time + step, {}, kStallTimeout + timeout());
  // The leader's message count may have risen for one write while a later write is stuck.
  const bool is_unsure = !reign_.has_forwarded && time_for_bytes_ > Duration();
  if (!is_waiting && !is_unsure && !reign_.wants_probe) return;
  const bool is_long = reign_.wants_probe && !is_waiting && probe_pause_ == Duration();
  if (is_long) probe_pause_ = kShunTime;
  core_.send(reign_.leader, Forward{.proposal = std::string(is_long ? kLongProbeBytes : 0, ' ')});
}

Duration Paths::time_for_entries_after(raft::Index index) const {
  const raft::Log& log = core_.raft.log();
  const std::uint64_t bytes_max = core_.options.max_request_bytes;
  std::uint64_t bytes = 0;
  for (index = std::max(index + 1, log.first_index());
       index <= log.last_index() && bytes < bytes_max; ++index) {
    bytes += log.at(index).payload.size();
  }
  return kSlowestByte * static_cast<std::int64_t>(std::min(bytes, bytes_max));
}

Duration Paths::overdue(raft::NodeId peer) const {
  const auto path = reign_.paths.find(peer);
  if (path == reign_.paths.end()) return {};
  const auto known = peers_.find(peer);
  if (known == peers_.end() || !known->second.hides_chunks) return path->second.wait;
  return path->second.wait - path->second.grace;
}

}  // namespace conclave::replica
