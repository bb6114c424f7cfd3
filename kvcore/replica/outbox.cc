#include "conclave/replica/outbox.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>

namespace conclave::replica {
namespace {

// Merges two appends to one follower into one message. False if `next` does not continue `first`,
// or if the two would be too long.
bool merge(raft::Message& first, raft::Message& next, std::uint64_t bytes_max) {
  if (first.kind != raft::MessageKind::append || next.kind != first.kind) return false;
  if (first.term != next.term || first.log_index + first.entries.size() != next.log_index) {
    return false;
  }
  std::uint64_t bytes = 0;
  for (const auto* message : {&first, &next}) {
    for (const raft::Entry& entry : message->entries) bytes += entry.payload.size();
  }
  if (!next.entries.empty() && bytes > bytes_max) return false;
  std::ranges::move(next.entries, std::back_inserter(first.entries));
  first.commit = next.commit;
  first.offer = next.offer;
  return true;
}

}  // namespace

void Outbox::send(std::vector<raft::Message> messages) {
  std::map<raft::NodeId, raft::Message*> last_append;
  std::vector<raft::Message*> kept;
  for (raft::Message& message : messages) {
    if (message.kind == raft::MessageKind::snapshot) {
      snapshots_.begin(message.to, message.term);
      continue;
    }
    if (message.kind == raft::MessageKind::append) {
      raft::Message*& last = last_append[message.to];
      if (last != nullptr && merge(*last, message, raft::Options().max_bytes_per_append)) continue;
      last = &message;
    }
    // The follower that becomes the next leader goes on from this time; see LeaseDriver.
    if (message.kind == raft::MessageKind::heartbeat && core_.state.lessor().size() > 0) {
      message.context = std::to_string(core_.clock.now_ms());
    }
    // Raft tells a follower only how much of its own log is committed. To notice that it is
    // stalled, the follower has to know how far the cluster is.
    if (message.kind == raft::MessageKind::heartbeat)
      message.log_index = core_.raft.log().settled();
    message.leaving = core_.draining;
    histories_.stamp(message);
    kept.push_back(&message);
  }
  core_.output.to_peers.reserve(core_.output.to_peers.size() + kept.size());
  for (raft::Message* message : kept) {
    const raft::NodeId to = message->to;
    core_.send(to, std::move(*message));
  }
}

void Outbox::send_when_synced(std::uint64_t ready_number, std::vector<raft::Message> messages) {
  held_.push_back({ready_number, std::move(messages)});
  send_held();
}

void Outbox::synced(std::uint64_t ready_number) {
  while (!unsynced_.empty() && unsynced_.front() <= ready_number) unsynced_.pop_front();
  send_held();
}

void Outbox::send_held() {
  while (!held_.empty() && (unsynced_.empty() || unsynced_.front() > held_.front().ready_number)) {
    send(std::move(held_.front().messages));
    held_.pop_front();
  }
}

}  // namespace conclave::replica
