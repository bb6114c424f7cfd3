#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/metrics.h"
#include "conclave/lmdb/store.h"
#include "conclave/node/data_directory.h"
#include "conclave/replica/replica.h"
#include "conclave/transport/links.h"

namespace conclave::server {

// A snapshot that has arrived from another member: its store, and the state loaded from it.
struct ArrivedSnapshot {
  std::uint64_t data_incarnation = 0;
  replica::SnapshotHead head;
  std::shared_ptr<lmdb::Store> store;
  std::unique_ptr<replica::StateMachine> state;
};

// Connects the replica with the other members: sends them its messages and snapshots, and passes
// theirs to it.
//
// Threads: the links call the functions in Core on any thread. The thread that drives the
// replica calls the public members; any thread may call stop().
class PeerLinks final : private transport::Events {
 public:
  struct Core {
    // Runs the function on the thread that drives the replica. False: the core has ended, and the
    // function is dropped.
    std::function<bool(std::function<void(replica::Replica&)>)> post;
    std::function<bool(std::shared_ptr<ArrivedSnapshot>)> arrived;
    // Called with messages for the operator; must not block.
    std::function<void(const std::string&)> notice;
    std::function<void(const std::string&)> news;  // the same for routine events
  };

  PeerLinks(DataDirectory directory, Core core);
  ~PeerLinks();

  // `others`: the members to connect to while the replica itself knows none, because it waits for
  // its first snapshot. Errors: Errc::io, naming the URL.
  Result<void> start(transport::Options options, const replica::Membership& others);
  void stop();
  std::shared_ptr<transport::Inbox> inbox() const { return links_->inbox(); }
  void write_metrics(MetricsText& text) const;

  // Connects to the members that the replica knows, disconnects from others, and reports a change
  // of the leader. Does nothing if neither changed.
  void follow(const replica::Replica& replica);
  // Updates what description() says about this member. Call it before the replica's messages are
  // sent: a member that has asked for votes must not be described as one that is still founding.
  void note_standing(const replica::Replica& replica);
  // Tells the replica from whom pieces of long messages have arrived. Call it before each tick.
  void report_pieces(replica::Replica& replica) const;
  void send(std::vector<replica::Output::PeerMessage> messages);
  void send_snapshot(replica::Output::Snapshot snapshot,
                     std::shared_ptr<const mvcc::Storage> storage);
  // Call it when the snapshot that has arrived is installed or discarded: another one may then
  // arrive.
  void arrival_over() { arriving_.store(false); }

 private:
  class Arrival;

  void set_peers(const replica::Membership& membership);
  void notice_leader(const replica::Replica& replica);
  std::string name_of(transport::MemberId member);

  void received(const transport::Identity& from, std::string packet) override;
  void reached(transport::MemberId peer) override;
  void greeted(transport::MemberId peer, Level level) override;
  void parted(transport::MemberId peer) override;
  void unreachable(transport::MemberId peer) override;
  void gone(transport::MemberId peer) override;
  void not_reached(transport::MemberId peer, std::string reason) override;
  void fell_back(transport::MemberId peer, const std::string& reason) override;
  void refused(transport::MemberId peer, transport::LinkRefusal refusal) override;
  void copy_refused(transport::MemberId peer, const std::string& text) override;
  void accepted(transport::MemberId peer) override;
  transport::LinkCheck check_peer(const transport::Identity& from, transport::MemberId to) override;
  transport::LinkCheck check_level(transport::MemberId peer, Level level) override;
  std::unique_ptr<transport::SnapshotSink> snapshot_begins(
      const transport::Identity& from) override;
  std::string description() override;

  const DataDirectory directory_;
  const Core core_;
  transport::Identity self_;
  std::unique_ptr<transport::Links> links_;
  std::atomic<bool> arriving_{false};
  std::uint64_t followed_ = 0;  // version of the membership last passed to the links
  raft::NodeId leader_ = 0;
  Level level_ = kFirstLevel;  // of the cluster, as last reported

  std::atomic<replica::Phase> phase_{replica::Phase::without_leader};
  std::atomic<raft::Index> applied_{0};

  // Protected by mutex_.
  std::mutex mutex_;
  replica::Membership membership_;
  std::set<raft::NodeId> linked_;
};

using replica::ClusterDescription;
std::string encode(const ClusterDescription& description);
Result<ClusterDescription> decode_description(std::string_view bytes);

}  // namespace conclave::server
