#include "tests/unit/raft/post.h"

#include <utility>

#include "tests/support/without_offers.h"
#include "tests/unit/raft/test_group.h"

namespace conclave::raft {

Post::Post(const std::set<NodeId>& voters, std::function<void(Options&)> adjust)
    : adjust_(std::move(adjust)) {
  for (const NodeId id : voters) start(id, first_state(voters));
}

void Post::start(NodeId id, InitialState state) {
  Options options = test_options(id);
  if (adjust_) adjust_(options);
  Member& member = members_[id] = {};
  member.node = make_node(options, state);
  member.disk = std::move(state);
}

void Post::send(const Member& member, const std::vector<Message>& messages) {
  for (const Message& message : messages) {
    waiting_.push_back(member.knows_offers ? message : without_offers(message));
  }
}

void Post::sync(Member& member) {
  if (member.is_disk_held) return;
  InitialState& disk = member.disk;
  for (const Ready& ready : std::exchange(member.writes, {})) {
    if (ready.snapshot) {
      disk.compacted = {.term = ready.snapshot->term, .index = ready.snapshot->index};
      disk.applied = ready.snapshot->index;
      disk.config = ready.snapshot->config;
      disk.entries.clear();
    }
    for (const Entry& entry : ready.entries) {
      disk.entries.resize(entry.index - disk.compacted.index - 1);
      disk.entries.push_back(entry);
    }
    if (ready.hard_state) disk.hard_state = *ready.hard_state;
    member.node->persisted(ready.number);
    send(member, ready.messages_after_persist);
  }
}

void Post::drive(Member& member) {
  for (sync(member); member.node->has_ready(); sync(member)) {
    Ready ready = member.node->take_ready();
    send(member, ready.messages);
    member.reads.insert(member.reads.end(), ready.read_states.begin(), ready.read_states.end());
    for (const Entry& entry : ready.committed) {
      const bool is_change = entry.kind == EntryKind::config_change;
      if (is_change) {
        member.node->apply_config_change(entry.index, *decode_config_change(entry.payload));
      }
      member.applied.push_back(is_change ? "" : entry.payload);
    }
    if (!ready.committed.empty()) member.node->applied(ready.committed.back().index);
    member.writes.push_back(std::move(ready));
  }
}

void Post::settle(const May& may) {
  for (bool moved = true; moved;) {
    moved = false;
    for (auto& [id, member] : members_) drive(member);
    for (Message& message : std::exchange(waiting_, {})) {
      if (!may(message)) {
        waiting_.push_back(std::move(message));
      } else if (const auto to = members_.find(message.to); to != members_.end()) {
        delivered_.push_back(message);
        to->second.node->step(to->second.knows_offers ? message : without_offers(message));
        moved = true;
      }
    }
  }
}

void Post::lose(const May& what) {
  std::erase_if(waiting_, what);
}

void Post::tick(const std::vector<NodeId>& ids, int times, const May& may) {
  for (int i = 0; i < times; ++i) {
    for (const NodeId id : ids) (*this)[id].tick();
    settle(may);
  }
}

}  // namespace conclave::raft
