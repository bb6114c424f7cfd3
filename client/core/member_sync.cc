#include "conclave/client/core/member_sync.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/url.h"
#include "conclave/client/core/learned_channel.h"
#include "conclave/client/core/verdict.h"
#include "conclave/client/endpoint.h"

namespace conclave::client {
namespace {

bool is_on_this_host(const Endpoint& endpoint) {
  const std::string host = lower_cased(endpoint.host);
  return host.empty() || is_loopback(host) || is_wildcard_host(host);
}

// Returns the members' addresses that the client may use, except its configured endpoints.
std::vector<std::string> usable_addresses(const etcdserverpb::MemberListResponse& list,
                                          const Endpoints& endpoints, bool has_tls_files) {
  const std::vector<std::string> in_use = endpoints.names(endpoints.rotation());
  std::vector<Endpoint> known;
  for (const std::string& name : endpoints.names(endpoints.given())) {
    if (Result<Endpoint> parsed = parse_endpoint(name)) known.push_back(*std::move(parsed));
  }
  const bool needs_tls = std::ranges::any_of(known, [has_tls_files](const Endpoint& one) {
    return one.scheme == Endpoint::Scheme::https ||
           (one.scheme == Endpoint::Scheme::none && has_tls_files);
  });
  // To a client on another host, a member's "localhost" is the wrong address. A local endpoint may
  // also be a tunnel to a remote single server. With default settings, that server has the same
  // cluster id as any single server on this host, so the id check would not tell them apart.
  const bool learns_local = list.members_size() > 1 && std::ranges::any_of(known, is_on_this_host);
  std::vector<std::string> addresses;
  for (const etcdserverpb::Member& member : list.members()) {
    // A learner serves almost no call. A member that has not started has no address yet.
    if (member.islearner()) continue;
    for (const std::string& url : member.clienturls()) {
      const Result<Endpoint> parsed = parse_endpoint(url);
      if (!parsed || (needs_tls && parsed->scheme != Endpoint::Scheme::https)) continue;
      const auto is_same = [&parsed](const Endpoint& one) {
        return one.host == parsed->host && one.port == parsed->port &&
               one.socket_path == parsed->socket_path;
      };
      if (std::ranges::any_of(known, is_same)) continue;
      if (is_on_this_host(*parsed) && !learns_local && std::ranges::count(in_use, url) == 0)
        continue;
      known.push_back(*parsed);
      addresses.push_back(url);
    }
  }
  return addresses;
}

std::optional<etcdserverpb::MemberListResponse> list_in(const CallStatus& status,
                                                        std::string_view bytes) {
  etcdserverpb::MemberListResponse list;
  if (status.code != 0 || !list.ParseFromString(std::string(bytes))) return std::nullopt;
  // `etcd grpc-proxy` lists itself, and names no cluster.
  if (list.header().cluster_id() == 0) return std::nullopt;
  return list;
}

}  // namespace

MemberSync::MemberSync(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller,
                       Options options, std::function<void()> changed)
    : executor_(&executor),
      endpoints_(&endpoints),
      dialer_(&dialer),
      caller_(&caller),
      options_(options),
      changed_(std::move(changed)),
      retry_pauses_(kFirstDelay, std::max(kFirstDelay, options.interval)) {
  begin_in(kFirstDelay);
}

MemberSync::~MemberSync() {
  dialer_->cancel(connecting_);
}

void MemberSync::note_grant() {
  if (!has_response_ && !is_asking_) begin();
}

void MemberSync::begin_in(Duration pause) {
  timer_.set(*executor_, executor_->now() + pause, [this] { begin(); });
}

// An idle client must also track the member list, so each refresh connects if necessary.
void MemberSync::begin() {
  timer_.cancel();
  dialer_->cancel(std::exchange(connecting_, 0));
  if (dialer_->connected()) return ask();
  connecting_ = dialer_->wait([this] {
    connecting_ = 0;
    ask();
  });
}

// The request bypasses the Caller, so that its failure is not reported as a failed call. It is
// linearizable, because a partitioned member may list members that were removed long ago.
void MemberSync::list_members(Endpoints::Index endpoint, Channel::UnaryDone done) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  endpoints_->channel(endpoint).unary(
      "/etcdserverpb.Cluster/MemberList", request.SerializeAsString(), caller_->token(),
      executor_->now() + kTimeout,
      [this, token = caller_->token(), done = std::move(done), alive = std::weak_ptr(alive_)](
          const CallStatus& status, std::string_view bytes) {
        if (alive.expired()) return;
        if (judge(status).fate == Fate::token_rejected) {
          // The user's calls keep the old token meanwhile, since other members may accept it.
          caller_->log_in_spare();
          if (token.empty()) caller_->forget_token(token);
          caller_->with_token([](const Result<std::string>&) {});
        }
        done(status, bytes);
      });
}

void MemberSync::ask() {
  is_asking_ = true;
  const Endpoints::Index endpoint = endpoints_->current();
  list_members(endpoint, std::bind_front(&MemberSync::answered, this, endpoint));
}

void MemberSync::answered(Endpoints::Index endpoint, const CallStatus& status,
                          std::string_view bytes) {
  is_asking_ = false;
  if (!std::exchange(is_visit_due_, true)) {
    visit_timer_.set(*executor_, executor_->now() + kVisitDelay, [this] { visit(); });
  }
  if (const Fate fate = judge(status).fate; fate != Fate::succeeded && fate != Fate::refused) {
    if (fate != Fate::token_rejected && ++failures_ >= kFailuresUntilMove)
      endpoints_->failed(endpoint);
    return begin_in(retry_pauses_.next());
  }
  has_response_ = true;
  failures_ = 0;
  retry_pauses_.reset();
  begin_in(options_.interval);
  const std::optional<etcdserverpb::MemberListResponse> list = list_in(status, bytes);
  if (!list) return;
  endpoints_->answered_by(list->header().cluster_id());
  const auto open = [this](const std::string& address) {
    return std::make_unique<LearnedChannel>(*executor_, *endpoints_, address);
  };
  if (endpoints_->set_learned(usable_addresses(*list, *endpoints_, options_.has_tls_files), open)) {
    changed_();
  }
}

void MemberSync::visit() {
  is_visit_due_ = false;
  visits_.clear();
  for (const Endpoints::Index index : endpoints_->rotation()) {
    if (!endpoints_->is_learned(index)) try_return(index);
    if (!endpoints_->is_unproven(index)) continue;
    visits_.push_back(
        std::make_unique<LearnedChannel>(*executor_, *endpoints_, endpoints_->name(index)));
    visits_.back()->connect([this, index](const CallStatus& status) {
      if (status.code == 0) endpoints_->note_dial(index, /*has_connected=*/true);
    });
  }
  visit_timer_.set(*executor_, executor_->now() + kTimeout, [this] { visits_.clear(); });
}

void MemberSync::try_return(Endpoints::Index given) {
  if (!endpoints_->is_learned(endpoints_->current())) return;
  // Close the connection, because it could die unnoticed while idle.
  dialer_->connections().leave(given);
  list_members(given, [this, given](const CallStatus& status, std::string_view bytes) {
    const std::optional<etcdserverpb::MemberListResponse> list = list_in(status, bytes);
    if (!list || list->header().cluster_id() != endpoints_->cluster_id() ||
        !endpoints_->is_learned(endpoints_->current())) {
      return;
    }
    endpoints_->use(given);
    changed_();
  });
}

}  // namespace conclave::client
