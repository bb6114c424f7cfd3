#include "conclave/client/core/endpoint_probe.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "conclave/api/rpc.pb.h"

namespace conclave::client {
namespace {

// Every server asks its Raft leader about a lease, and every user may ask. The empty request names
// lease 0, which never exists.
constexpr std::string_view kViaLeaderMethod = "/etcdserverpb.Lease/LeaseTimeToLive";
constexpr std::string_view kMemberAloneMethod = "/etcdserverpb.Cluster/MemberList";
constexpr Duration kProbeTimeout = std::chrono::seconds(2);

}  // namespace

EndpointProbe::EndpointProbe(Executor& executor, Endpoints& endpoints, const Caller& caller,
                             std::function<void()> on_moved)
    : executor_(&executor),
      endpoints_(&endpoints),
      caller_(&caller),
      on_moved_(std::move(on_moved)) {}

void EndpointProbe::note_write() {
  if (endpoints_->size() == 1 || unfinished_ > 0) return;
  const Instant now = executor_->now();
  if (now - kBusyTime > counting_since_) {
    counting_since_ = now;
    writes_ = 0;
  }
  if (++writes_ < kBusyWrites || now < next_round_) return;
  next_round_ = now + kPause;
  unfinished_ = endpoints_->size();
  quickest_.assign(unfinished_, Duration::max());
  for (Endpoints::Index endpoint = 0; endpoint < quickest_.size(); ++endpoint) {
    probe(endpoint, kProbes - 1);
  }
}

// A probe bypasses the Caller, because its failure is no failure of the user's.
void EndpointProbe::ask(Endpoints::Index endpoint, std::string_view method,
                        Channel::UnaryDone done) {
  endpoints_->channel(endpoint).unary(method, {}, caller_->token(),
                                      executor_->now() + kProbeTimeout,
                                      [alive = std::weak_ptr(alive_), done = std::move(done)](
                                          const CallStatus& status, std::string_view bytes) {
                                        if (!alive.expired()) done(status, bytes);
                                      });
}

void EndpointProbe::probe(Endpoints::Index endpoint, int remaining) {
  const auto finish = [this, endpoint, remaining, began = executor_->now()](
                          const CallStatus& status, std::string_view bytes) {
    etcdserverpb::LeaseTimeToLiveResponse reply;
    // A member that was restored on its own is quick, but belongs to another cluster.
    const bool is_fit = status.code == 0 &&
                        reply.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
                        reply.header().cluster_id() == endpoints_->cluster_id();
    Duration& quickest = quickest_[endpoint];
    quickest = is_fit ? std::min(quickest, executor_->now() - began) : Duration::max();
    if (is_fit && remaining > 0) return probe(endpoint, remaining - 1);
    if (--unfinished_ == 0) conclude();
  };
  ask(endpoint, kMemberAloneMethod,
      [this, endpoint, finish](const CallStatus& status, std::string_view) {
        status.code == 0 ? ask(endpoint, kViaLeaderMethod, finish) : finish(status, {});
      });
}

// Only a gain of a fifth counts, so that noise moves no client. If the current endpoint has failed
// its probe, nothing is known about its speed, and the Caller decides whether to leave it.
void EndpointProbe::conclude() {
  const Duration current = quickest_[endpoints_->current()];
  const auto best = std::ranges::min_element(quickest_);
  if (current == Duration::max() || *best >= current - current / 5) return;
  endpoints_->use(static_cast<Endpoints::Index>(best - quickest_.begin()));
  on_moved_();
}

}  // namespace conclave::client
