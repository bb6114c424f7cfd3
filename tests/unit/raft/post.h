#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/raft/node.h"

namespace conclave::raft {

// A group of nodes whose messages wait until the test delivers them, for schedules in which one
// message arrives much later than all others. Disks are instant, unless the test holds them.
class Post {
 public:
  using May = std::function<bool(const Message&)>;

  // All voters begin at index 1, term 1.
  explicit Post(const std::set<NodeId>& voters, std::function<void(Options&)> adjust = {});

  Node& operator[](NodeId id) { return *members_.at(id).node; }
  const std::vector<std::string>& applied(NodeId id) { return members_.at(id).applied; }
  const std::vector<ReadState>& reads(NodeId id) { return members_.at(id).reads; }
  void start(NodeId id, InitialState state);
  // Starts the node again with what its disk has synced.
  void restart(NodeId id) { start(id, members_.at(id).disk); }
  // While a disk is held, no write to it ends.
  void hold_disk(NodeId id, bool is_held = true) { members_.at(id).is_disk_held = is_held; }
  // Until its next start, the node behaves as one of release 0.11.
  void forget_offers(NodeId id) { members_.at(id).knows_offers = false; }
  // Returns the messages that were delivered since the last call.
  std::vector<Message> take_delivered() { return std::exchange(delivered_, {}); }
  // Stops a node. Its messages that were not delivered yet stay on their way.
  void stop(NodeId id) { members_.erase(id); }

  // Delivers the messages that `may` permits until nothing more happens; the others go on waiting.
  void settle(const May& may = [](const Message&) { return true; });
  void lose(const May& what);
  // Calls tick() on these nodes and then settle(), `times` times.
  void tick(const std::vector<NodeId>& ids, int times, const May& may);
  void tick(const std::vector<NodeId>& ids, int times = 1) {
    tick(ids, times, [](const Message&) { return true; });
  }

 private:
  struct Member {
    std::unique_ptr<Node> node;
    std::vector<std::string> applied;  // payloads; "" for a configuration change
    std::vector<ReadState> reads;
    InitialState disk;
    std::vector<Ready> writes;  // on their way to the disk
    bool is_disk_held = false;
    bool knows_offers = true;
  };
  void drive(Member& member);
  void sync(Member& member);
  void send(const Member& member, const std::vector<Message>& messages);

  std::function<void(Options&)> adjust_;
  std::map<NodeId, Member> members_;
  std::vector<Message> waiting_;
  std::vector<Message> delivered_;
};

}  // namespace conclave::raft
