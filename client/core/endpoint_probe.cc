#include "conclave/client/core/endpoint_probe.h"

#include <algorithm>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/core/verdict.h"

namespace conclave::client {
namespace {

// Every server asks its Raft leader about a lease, and every user may ask. The empty request names
// lease 0, which never exists.
constexpr std::string_view kViaLeaderMethod = "/etcdserverpb.Lease/LeaseTimeToLive";
constexpr std::string_view kMembersMethod = "/etcdserverpb.Cluster/MemberList";
constexpr Duration kProbeTimeout = std::chrono::seconds(2);

}  // namespace

EndpointProbe::EndpointProbe(Executor& executor, Endpoints& endpoints, Caller& caller,
                             std::function<void()> on_moved)
    : executor_(&executor),
      endpoints_(&endpoints),
      caller_(&caller),
      on_moved_(std::move(on_moved)),
      candidates_(endpoints.size()) {}

void EndpointProbe::note_write() {
  if (candidates_.size() == 1 || unfinished_ > 0) return;
  const Instant now = executor_->now();
  if (now - kBusyTime > counting_since_) {
    counting_since_ = now;
    writes_ = 0;
  }
  if (++writes_ < kBusyWrites || now < next_round_) return;
  next_round_ = now + kPause;
  unfinished_ = candidates_.size();
  for (Endpoints::Index index = 0; index < candidates_.size(); ++index) {
    candidates_[index].quickest = Duration::max();
    if (index != endpoints_->current()) candidates_[index].channel = endpoints_->open_spare(index);
    probe(index, 0);
  }
}

// A probe bypasses the Caller, because its failure is no failure of the user's.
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

void EndpointProbe::probe(Endpoints::Index index, int number) {
  const auto finish = [this, index, number, began = executor_->now()](const CallStatus& status,
                                                                      std::string_view bytes) {
    etcdserverpb::LeaseTimeToLiveResponse reply;
    // A member that was restored on its own is quick, but belongs to another cluster.
    const bool is_fit = status.code == 0 &&
                        reply.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
                        reply.header().cluster_id() == endpoints_->cluster_id();
    // A token expires on each member that it is not used on. The next round has a new one.
    if (judge(status).fate == Fate::token_rejected) caller_->log_in_spare();
    Duration& quickest = candidates_[index].quickest;
    quickest = is_fit ? std::min(quickest, executor_->now() - began) : Duration::max();
    if (is_fit && number + 1 < kProbes) return probe(index, number + 1);
    // conclude() destroys channels, which a channel's callback must not do.
    executor_->post([this, alive = std::weak_ptr(alive_)] {
      if (!alive.expired() && --unfinished_ == 0) conclude();
    });
  };
  // etcd answers both calls although its disk hangs. So the first probe also makes the member catch
  // up with the Raft leader.
  etcdserverpb::MemberListRequest list;
  list.set_linearizable(number == 0);
  ask(index, kMembersMethod, list.SerializeAsString(),
      [this, index, finish](const CallStatus& status, std::string_view) {
        status.code == 0 ? ask(index, kViaLeaderMethod, {}, finish) : finish(status, {});
      });
}

// Only a gain of a fifth counts, so that noise moves no client. If the current endpoint has failed
// its probe, nothing is known about its speed, and the Caller decides whether to leave it.
void EndpointProbe::conclude() {
  const Endpoints::Index current = endpoints_->current();
  const Duration usual = candidates_[current].quickest;
  Duration to_beat = usual == Duration::max() ? Duration::zero() : usual - usual / 5;
  for (Endpoints::Index index = 0; index < candidates_.size(); ++index) {
    Candidate& candidate = candidates_[index];
    candidate.channel.reset();
    if (endpoints_->take_failure(index)) candidate.avoid_until = executor_->now() + kAvoidTime;
    if (candidate.quickest >= to_beat || executor_->now() < candidate.avoid_until) continue;
    to_beat = candidate.quickest;
    endpoints_->use(index);
  }
  if (endpoints_->current() == current) return;
  // An idle connection can die unnoticed, so a later failover must not rely on this one.
  endpoints_->channel(current).abandon_connection();
  on_moved_();
}

}  // namespace conclave::client
