#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/client/core/channel.h"

#include "tests/sim/cluster/cluster.h"
#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// Connects the real client with the simulated members, in place of gRPC. Connections keep the order
// of their messages, are refused at once if there is no process, break when it ends, and fall
// silent when it is paused or the client is cut off.
//
// An endpoint is the id of a member, such as "7:2379". If that member was removed, the endpoint
// leads to another one, like a name that an operator keeps up to date. The endpoint kBalancer
// leads each new connection to a random member, healthy or not.
class SimChannels final : public ChannelFactory {
 public:
  static constexpr char kBalancer[] = "0:2379";

  SimChannels(Cluster& cluster, SimExecutor& executor) : cluster_(cluster), executor_(executor) {}

  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override;

  static std::string endpoint_of(raft::NodeId id) { return std::to_string(id) + ":2379"; }
  // For this long, requests and answers of unary calls are lost, and streams break.
  void cut_off(Duration length) { cut_until_ = cluster_.world().now() + length; }

 private:
  class MemberChannel;
  class MemberStream;
  class WatchOnMember;
  class KeepAliveOnMember;
  struct Answer;

  World& world() { return cluster_.world(); }
  bool is_cut() { return world().now() < cut_until_; }
  Duration delay() { return cluster_.network().usual_delay(); }
  raft::NodeId resolve(raft::NodeId member);

  Cluster& cluster_;
  SimExecutor& executor_;
  Instant cut_until_{};
};

}  // namespace conclave::sim
