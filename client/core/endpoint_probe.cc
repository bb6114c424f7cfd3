#include "conclave/client/core/endpoint_probe.h"

#include <algorithm>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/core/verdict.h"

namespace conclave::client {
namespace {

constexpr std::string_view kLeaderMethod = "/etcdserverpb.Maintenance/Status";
constexpr std::string_view kMembersMethod = "/etcdserverpb.Cluster/MemberList";
constexpr Duration kProbeTimeout = std::chrono::seconds(2);

}  // namespace

EndpointProbe::EndpointProbe(Executor& executor, Endpoints& endpoints, Connections& connections,
                             Caller& caller, Renewer& renewer, WatchHub& watches)
    : executor_(&executor),
      endpoints_(&endpoints),
      connections_(&connections),
      caller_(&caller),
      renewer_(&renewer),
      watches_(&watches) {
  for (const Endpoints::Index index : endpoints.given()) candidates_.try_emplace(index);
}

void EndpointProbe::note_write() {
  if (candidates_.size() == 1 || unfinished_ > 0) return;
  const Instant now = executor_->now();
  if (now - kBusyTime > counting_since_) {
    counting_since_ = now;
    writes_ = 0;
  }
  if (++writes_ < kBusyWrites || now < next_round_) return;
  if (endpoints_->is_learned(endpoints_->current())) return;
  next_round_ = now + kPause;
  watches_->prepare_move();
  unfinished_ = candidates_.size();
  for (auto& [index, candidate] : candidates_) {
    candidate.cost = Duration::max();
    if (index != endpoints_->current()) {
      candidate.channel = endpoints_->open_spare(endpoints_->name(index));
    }
    probe(index, 0);
  }
}

// A probe bypasses the Caller, so that its failure is not reported as a failed call.
void EndpointProbe::ask(Endpoints::Index index, std::string_view method, std::string request,
                        Channel::UnaryDone done) {
  Channel* spare = candidates_[index].channel.get();
  (spare != nullptr ? *spare : endpoints_->channel(index))
      .unary(method, std::move(request), caller_->token(), executor_->now() + kProbeTimeout,
             [alive = std::weak_ptr(alive_), done = std::move(done)](const CallStatus& status,
                                                                     std::string_view bytes) {
               if (!alive.expired()) done(status, bytes);
             });
}

// The first probe is linearizable, so that a member fails it if it lags or its disk hangs.
void EndpointProbe::probe(Endpoints::Index index, int number) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(number == 0);
  ask(index, kMembersMethod, request.SerializeAsString(),
      [this, index, number, began = executor_->now()](const CallStatus& status,
                                                      std::string_view bytes) {
        // A token expires on members that do not see it used. Get a new token for the next round.
        if (judge(status).fate == Fate::token_rejected) caller_->log_in_spare();
        etcdserverpb::MemberListResponse reply;
        // A member that was restored on its own is quick, but belongs to another cluster.
        if (status.code != 0 || !reply.ParseFromString(std::string(bytes)) ||
            reply.header().cluster_id() != endpoints_->cluster_id()) {
          return finish(index, Duration::max());
        }
        Duration& round_trip = candidates_[index].cost;
        round_trip = std::min(round_trip, executor_->now() - began);
        number + 1 < kProbes ? probe(index, number + 1) : ask_for_leader(index);
      });
}

void EndpointProbe::ask_for_leader(Endpoints::Index index) {
  ask(index, kLeaderMethod, {}, [this, index](const CallStatus& status, std::string_view bytes) {
    const Duration round_trip = candidates_[index].cost;
    // Some etcd releases answer Status only for root. In that case, choose the nearest member.
    if (judge(status).code == Errc::permission_denied) return finish(index, 2 * round_trip);
    etcdserverpb::StatusResponse reply;
    if (status.code != 0 || !reply.ParseFromString(std::string(bytes)) || reply.leader() == 0) {
      return finish(index, Duration::max());
    }
    finish(index, reply.leader() == reply.header().member_id() ? round_trip : 2 * round_trip);
  });
}

void EndpointProbe::finish(Endpoints::Index index, Duration cost) {
  candidates_[index].cost = cost;
  // conclude() destroys channels, which a channel's callback must not do.
  executor_->post([this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired() && --unfinished_ == 0) conclude();
  });
}

// Moves only if another endpoint is 20% faster, so that noise moves no client. If the current
// endpoint has failed its probe, its speed is unknown, and the Caller decides whether to leave it.
void EndpointProbe::conclude() {
  const Endpoints::Index current = endpoints_->current();
  const Duration usual =
      candidates_.contains(current) ? candidates_[current].cost : Duration::max();
  const bool stays = usual == Duration::max() || !watches_->can_move();
  Duration to_beat = stays ? Duration::zero() : usual - usual / 5;
  for (auto& [index, candidate] : candidates_) {
    candidate.channel.reset();
    if (endpoints_->take_failure(index)) candidate.avoid_until = executor_->now() + kAvoidTime;
    if (candidate.cost >= to_beat || executor_->now() < candidate.avoid_until) continue;
    to_beat = candidate.cost;
    endpoints_->use(index);
  }
  if (endpoints_->current() == current) return;
  // Close the old connection: it could die unnoticed while idle, and then delay a failover.
  connections_->leave(current);
  renewer_->move_to_current_endpoint();
  watches_->move_to_current_endpoint();
}

}  // namespace conclave::client
