#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/ledger.h"
#include "tests/sim/cluster/member/node.h"
#include "tests/sim/cluster/network.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/trace.h"

namespace conclave::sim {

// The members of a run, including those that were added later.
class Cluster {
 public:
  Cluster(World& world, Trace& trace, const Plan& plan);
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  void start();
  SimNode* find(raft::NodeId id);
  // Makes a process for a member that was added to the running cluster.
  SimNode& add(raft::NodeId id);
  // All members that are not removed, by id.
  std::vector<SimNode*> nodes();
  SimNode& any_node();
  SimNode* leader();  // the one with the highest term; null: there is none
  void heal();

  World& world() { return world_; }
  Trace& trace() { return trace_; }
  SimNetwork& network() { return network_; }
  Ledger& ledger() { return ledger_; }
  const Plan& plan() const { return plan_; }
  bool healthy() const { return healthy_; }
  // Called at the end of each drain.
  std::function<void(const DrainEnd&)> on_drained;
  // Called for each renewal that arrives at a member.
  std::function<std::shared_ptr<void>(std::int64_t lease)> on_renewal_asked;
  void on_amid_entry(std::function<void(SimNode&)> call) { site_.amid_entry = std::move(call); }

 private:
  static std::vector<replica::Member> first_members(int count);
  void tell_of_start(raft::NodeId id);
  void tell_of_end(raft::NodeId id);

  World& world_;
  Trace& trace_;
  const Plan& plan_;
  const std::vector<replica::Member> first_members_;
  SimNetwork network_;
  Ledger ledger_;
  Site site_;
  std::map<raft::NodeId, std::unique_ptr<SimNode>> nodes_;
  bool healthy_ = false;
};

// How a client's call ended. `refusal` is absent if there was no answer: then the call may have
// been carried out or not.
template <class Response>
struct Reply {
  bool ok = false;
  bool surely_not_done = false;
  std::optional<api::Refusal> refusal{};
  Response response{};
};

// Whether a write with this refusal has surely changed nothing, and never will.
bool surely_not_done(api::Refusal refusal);

// The network between clients and members. Unary calls take time, and may get lost in both
// directions. `done` runs once, after `timeout` at the latest.
class ClientNetwork {
 public:
  explicit ClientNetwork(Cluster& cluster) : cluster_(cluster) {}

  template <class Request, class Response>
  void call(SimNode& node, Request request, Duration timeout,
            std::function<void(const Reply<Response>&)> done,
            api::Credentials credentials = SimNode::as_root()) {
    World& world = cluster_.world();
    auto once = std::make_shared<std::function<void(const Reply<Response>&)>>(std::move(done));
    const auto finish = [once](const Reply<Response>& reply) {
      if (const auto call = std::exchange(*once, nullptr)) call(reply);
    };
    const auto refuse_connection = [this, &world, finish] {
      world.after(delay(), [finish] { finish({false, true, {}, {}}); });
    };
    if (node.state() == SimNode::State::stopped) return refuse_connection();
    world.after(timeout, [finish] { finish({}); });
    if (lost()) return;
    world.after(delay(), [this, &node, finish, refuse_connection, request = std::move(request),
                          credentials = std::move(credentials)] {
      if (node.state() == SimNode::State::stopped) return refuse_connection();
      node.call<Request, Response>(
          request,
          [this, finish](std::optional<api::Refusal> refusal, const Response& response) {
            if (lost()) return;
            Reply<Response> reply{!refusal, refusal && surely_not_done(*refusal), refusal, {}};
            if (!refusal) reply.response = response;
            cluster_.world().after(delay(), [finish, reply = std::move(reply)] { finish(reply); });
          },
          credentials);
    });
  }

 private:
  Duration delay() { return cluster_.network().usual_delay(); }
  bool lost() {
    const bool bad = !cluster_.healthy() && cluster_.plan().has(Fault::loss);
    return bad && cluster_.world().chance(3, 100);
  }

  Cluster& cluster_;
};

}  // namespace conclave::sim
