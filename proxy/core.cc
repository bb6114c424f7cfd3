#include "conclave/proxy/core.h"

#include <algorithm>
#include <concepts>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/api/stall.h"
#include "conclave/client/convert.h"
#include "conclave/client/core/refusals.h"
#include "conclave/client/core/verdict.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/grpc/packed_ranges.h"
#include "conclave/proxy/relayed.h"

namespace conclave::proxy {
namespace {

using namespace std::chrono_literals;
using api::Outcome;
using api::Refusal;
using client::Fate;

// While the store elects a leader or restarts, calls wait for this long. Then they are refused with
// a status that says that nothing was done, so that their clients may go to another server.
constexpr Duration kSendTimeout = 5s;
// A call that was sent ends when its client gives up. This limit is for calls whose client has
// vanished.
constexpr Duration kAnswerTimeout = 10min;
// How long a snapshot that was opened waits for its client to take it.
constexpr Duration kSnapshotIdleTimeout = 60s;
// A restored etcd neither accepts nor refuses a token from before: it lets the call wait. Below the
// second after which a silent member loses its streams.
constexpr Duration kTrialTimeout = 800ms;

template <class Type, class... Types>
concept AnyOf = (std::same_as<Type, Types> || ...);

// Calls that write no log entry, but must not be repeated at other members if one does not answer.
template <class ApiCall>
constexpr bool kIsSentOnce =
    AnyOf<ApiCall, api::DefragmentCall, api::MoveLeaderCall, api::AuthenticateCall>;

// The front's health checks ask the store without a user. A store that refuses them for that reason
// is healthy.
template <class Response>
bool answers_health(const Error& error, Response& response) {
  if (error.code != Errc::permission_denied) return false;
  if constexpr (std::same_as<Response, etcdserverpb::StatusResponse>) {
    response.set_leader(UINT64_MAX);  // any leader: the store names it only to users
  }
  return true;
}

// One stalled member of several does not make the proxy unhealthy. The health check's read shows
// whether another member serves.
template <class Response>
void drop_stall(Response& response) {
  if constexpr (std::same_as<Response, etcdserverpb::StatusResponse>) {
    for (std::string& error : *response.mutable_errors()) {
      if (error.starts_with(api::kStallPrefix)) error.clear();
    }
  }
}

// Whether a response proves that the store has gone back from the revision that the proxy had seen
// before the request. Other calls prove nothing, since a lagging member may answer them.
template <class ApiCall>
bool shows_restore(const ApiCall& call, std::int64_t seen_before) {
  const std::int64_t revision = call.response->header().revision();
  if (revision == 0) return false;
  if constexpr (std::same_as<ApiCall, api::PutCall>) {
    return revision <= seen_before;  // a put makes a new revision
  } else if constexpr (std::same_as<ApiCall, api::RangeCall>) {
    return !call.request->serializable() && revision < seen_before;
  } else {
    return call.writes(*call.request) && revision < seen_before;
  }
}

// Evicts cached responses that are older than the response the client is about to get.
template <class Request>
void invalidate_reads(const Request& request, std::int64_t revision, ReadCache& reads) {
  using namespace etcdserverpb;  // NOLINT: a list of this package's requests
  if constexpr (AnyOf<Request, RangeRequest, DeleteRangeRequest>) {
    reads.note(request.key(), request.range_end(), revision);
  } else if constexpr (std::same_as<Request, PutRequest>) {
    reads.note(request.key(), {}, revision);
  } else if constexpr (std::same_as<Request, TxnRequest>) {
    reads.note(request, revision);
  } else if constexpr (AnyOf<Request, LeaseRevokeRequest, CompactionRequest,
                             v3lockpb::UnlockRequest, v3electionpb::ProclaimRequest,
                             v3electionpb::ResignRequest>) {
    // These calls delete keys that the request does not name, and a compaction removes revisions.
    reads.clear();
  }
}

}  // namespace

Result<std::unique_ptr<Core>> Core::open(Executor& executor, ChannelFactory& factory,
                                         const CoreOptions& options,
                                         WatchStreams::Clients& clients) {
  auto endpoints = client::Endpoints::open(factory, options.endpoints);
  if (!endpoints) return std::move(endpoints).error();
  return std::unique_ptr<Core>(new Core(executor, *std::move(endpoints), options, clients));
}

Core::Core(Executor& executor, std::unique_ptr<client::Endpoints> endpoints,
           const CoreOptions& options, WatchStreams::Clients& clients)
    : random_(options.seed),
      endpoints_(std::move(endpoints)),
      dialer_(executor, *endpoints_, random_),
      upstream_{executor, *endpoints_, dialer_, random_},
      caches_(options.read_age_max, options.secret),
      on_tick_(options.on_tick),
      store_(upstream_,
             [this, on_store = options.on_store](bool is_reachable) {
               if (on_store) on_store(is_reachable);
               if (!is_reachable) refuse_waiting_calls();
             }),
      watches_(
          upstream_,
          [this](const std::string& token) {
            std::shared_ptr<TokenClient> token_client = token_clients_.get(token);
            client::Caller& caller = token_client->caller;
            return std::shared_ptr<client::Caller>(std::move(token_client), &caller);
          },
          options.shared, options.streams, caches_, clients),
      lists_(executor,
             {[this](const api::RangeCall& call, Done done) { submit(call, std::move(done)); },
              [this](const google::protobuf::Message* response) { abandon_call(response); }}) {
  tick();
}

Core::~Core() {
  upstream_.executor.cancel(tick_timer_);
}

Core::CallId Core::keep(const google::protobuf::Message* response,
                        std::shared_ptr<TokenClient> token_client, Done done) {
  const CallId id = ++last_call_;
  pending_.emplace(id, Pending{std::move(done), response, std::move(token_client)});
  by_response_[response] = id;
  return id;
}

void Core::finish(CallId id, const Outcome& outcome) {
  const auto found = pending_.find(id);
  if (found == pending_.end()) return;
  const Pending call = std::move(found->second);
  pending_.erase(found);
  by_response_.erase(call.response);
  // Lock and Campaign write keys, even if they fail in the end.
  if (call.waiting != nullptr) caches_.reads.clear();
  call.done(outcome);
}

void Core::judge_token(const std::string& token, const Outcome& outcome) {
  if (!outcome.is_refused()) return;
  if (client::judge_text(outcome.text()).fate == Fate::token_rejected) caches_.logins.forget(token);
}

void Core::abandon(const google::protobuf::Message* response) {
  lists_.abandon(response);
  abandon_call(response);
}

void Core::abandon_call(const google::protobuf::Message* response) {
  const auto found = by_response_.find(response);
  if (found == by_response_.end()) return;
  const CallId id = found->second;
  const std::shared_ptr<TokenClient> token_client = pending_.at(id).token_client;
  const client::Caller::CallId sent = pending_.at(id).sent;
  // The store may still answer; that answer is ignored.
  finish(id, Refusal::timeout);
  // Drop the request if it is still queued: a write sent late could overwrite a newer one.
  token_client->caller.give_up(sent);
  snapshots_.erase(id);
}

// Clients commonly give up after 5 s, and would then have to assume that a write may still happen.
// A write that is under way keeps waiting, since only its answer tells what became of it.
void Core::refuse_waiting_calls() {
  std::vector<CallId> ids;
  ids.reserve(pending_.size());
  for (const auto& [id, call] : pending_) ids.push_back(id);
  std::ranges::sort(ids);  // the same order in every run
  for (const CallId id : ids) {
    const auto found = pending_.find(id);
    if (found == pending_.end()) continue;
    const Pending& call = found->second;
    if (call.sent != 0) {
      const std::shared_ptr<TokenClient> token_client = call.token_client;  // outlives the call
      token_client->caller.give_up(call.sent);
    } else if (call.waiting == nullptr || !call.waiting->was_sent()) {
      finish(id, api::Refusal::no_leader);
      snapshots_.erase(id);
    }
  }
}

void Core::stop() {
  while (!pending_.empty()) finish(pending_.begin()->first, Refusal::stopped);
  lists_.stop();
}

void Core::submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done) {
  const auto* range = std::get_if<api::RangeCall>(&call);
  if (range != nullptr && PagedLists::may_be_long(*range->request)) {
    return lists_.begin(*range, room, std::move(done));
  }
  submit(call, std::move(done));
}

void Core::submit(const api::AnyCall& call, Done done) {
  std::visit(
      [&](const auto& each) {
        using ApiCall = std::remove_cvref_t<decltype(each)>;
        if constexpr (std::same_as<ApiCall, api::RangeCall>) {
          const bool is_own = each.credentials != nullptr && each.credentials->is_member;
          if (each.request->serializable() && caches_.reads.is_used() && !is_own) {
            return read(each, std::move(done));
          }
        }
        // Without waiting: a client that gives up first would never learn that nothing was done,
        // and a probe makes several calls in turn.
        if (!store_.is_reachable()) return done(Refusal::no_leader);
        if constexpr (std::same_as<ApiCall, api::AuthenticateCall>) {
          log_in(each, std::move(done));
        } else if constexpr (AnyOf<ApiCall, api::LockCall, api::CampaignCall>) {
          wait(each, std::move(done));
        } else if constexpr (requires { ApiCall::kPath; }) {
          pass_on(each, std::move(done));
        } else if constexpr (std::same_as<ApiCall, api::LeaseKeepAliveCall>) {
          renew(each, std::move(done));
        } else {
          open_snapshot(each, std::move(done));
        }
      },
      call);
}

template <class ApiCall>
client::Caller::CallId Core::send(const ApiCall& call, TokenClient& token_client,
                                  Answered answered) {
  ++calls_;
  const bool is_write = kIsSentOnce<ApiCall> || call.writes(*call.request);
  const Instant now = upstream_.executor.now();
  const auto last = std::make_shared<CallStatus>();
  return token_client.caller.call(
      {.method = ApiCall::kPath,
       .message = call.request->SerializeAsString(),
       .kind = is_write ? CallKind::write : CallKind::read,
       .deadline = now + kAnswerTimeout,
       .send_until = now + kSendTimeout,
       .last_status = last},
      [this, token = token_client.token, last,
       answered = std::move(answered)](const Result<std::string>& reply) {
        if (!reply && client::judge(*last).fate == Fate::token_rejected) {
          caches_.logins.forget(token);
        }
        answered(reply, *last);
      });
}

template <class ApiCall>
void Core::pass_on(const ApiCall& call, Done done) {
  const bool asks_for_health = call.credentials != nullptr && call.credentials->is_member;
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  pending_.at(id).sent =
      send(call, *token_client,
           [this, id, call, asks_for_health, seen_before = caches_.header().revision()](
               const Result<std::string>& reply, const CallStatus& last) {
             // The call may have changed keys, even if its client has left or the answer was lost.
             const bool is_kept = is_pending(id);
             if (!is_kept) return caches_.reads.clear();
             if (!reply) {
               invalidate_reads(*call.request, INT64_MAX, caches_.reads);
               const bool serves = asks_for_health && answers_health(reply.error(), *call.response);
               return finish(id, serves ? Outcome() : relayed(reply.error(), last));
             }
             if (!front::decode_response(*reply, *call.response)) {
               return finish(id, relayed({Errc::unknown_outcome, "a malformed reply"}, {}));
             }
             // After a change of users or roles, no client may use answers or tokens from before.
             const bool concerns_users =
                 std::string_view(ApiCall::kPath).starts_with("/etcdserverpb.Auth/");
             if (concerns_users && call.writes(*call.request)) {
               caches_.reads.clear();
               caches_.logins.clear();
             }
             if (asks_for_health && upstream_.endpoints.size() > 1) drop_stall(*call.response);
             const auto& header = call.response->header();
             if (shows_restore(call, seen_before)) caches_.reset(header);
             caches_.note(header);
             invalidate_reads(*call.request, header.revision(), caches_.reads);
             finish(id, {});
           });
}

template <class ApiCall>
void Core::wait(const ApiCall& call, Done done) {
  ++calls_;
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  pending_.at(id).waiting = std::make_unique<WaitingCall>(
      upstream_, token_client->token, ApiCall::kPath, call.request->SerializeAsString(),
      [this, id, token = token_client->token, response = call.response](const Outcome& outcome,
                                                                        const std::string& reply) {
        judge_token(token, outcome);
        const bool is_readable = outcome.is_refused() || front::decode(reply, *response);
        if (!is_readable) return finish(id, relayed({Errc::unknown_outcome, ""}, {}));
        if (!outcome.is_refused()) caches_.note(response->header());
        finish(id, outcome);
      });
}

void Core::read(const api::RangeCall& call, Done done) {
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const ReadCache::Waiter waiter = [this, id, response = call.response](const Outcome& outcome,
                                                                        const std::string& bytes) {
    if (!is_pending(id)) return;
    const bool is_readable = outcome.is_refused() || front::decode_response(bytes, *response);
    finish(id, is_readable ? outcome : relayed({Errc::unavailable, "a malformed reply"}, {}));
  };
  const std::string token = call.credentials == nullptr ? "" : call.credentials->token;
  const auto found = caches_.reads.find(token, *call.request, upstream_.executor.now(), waiter);
  if (found.response != nullptr) return waiter({}, *found.response);
  // Not left to submit(): the cache serves during an outage, too.
  if (!store_.is_reachable()) {
    if (!found.waits) caches_.reads.end(found.read, Refusal::no_leader, {}, 0);
    return finish(id, Refusal::no_leader);
  }
  if (found.waits) return;
  send(call, *token_client,
       [this, waiter, read = found.read](const Result<std::string>& reply, const CallStatus& last) {
         const Outcome outcome = reply ? Outcome() : relayed(reply.error(), last);
         const std::string none;
         const std::string& bytes = reply ? *reply : none;
         const etcdserverpb::ResponseHeader header = front::header_in(bytes);
         caches_.note(header);
         waiter(outcome, bytes);
         caches_.reads.end(read, outcome, bytes, header.revision());
       });
}

void Core::log_in(const api::AuthenticateCall& call, Done done) {
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(nullptr);
  const CallId id = keep(call.response, token_client, std::move(done));
  const std::string key = caches_.logins.key_of(call.request->name(), call.request->password());
  const Logins::Waiter waiter = [this, id, response = call.response](const Outcome& outcome,
                                                                     const std::string& token) {
    if (!is_pending(id)) return;
    *response->mutable_header() = caches_.header();
    response->set_token(token);
    finish(id, outcome);
  };
  if (caches_.logins.wait(key, *call.request, waiter)) log_in_at_store(key, *call.request);
}

void Core::log_in_at_store(const std::string& key,
                           const etcdserverpb::AuthenticateRequest& request) {
  send(
      api::AuthenticateCall{{&request}}, *token_clients_.get(nullptr),
      [this, key](const Result<std::string>& reply, const CallStatus& last) {
        etcdserverpb::AuthenticateResponse response;
        if (!reply || !response.ParseFromString(*reply)) {
          const Error error = reply ? Error{Errc::unavailable, "a malformed reply"} : reply.error();
          return end_login(key, relayed(error, last), {});
        }
        caches_.note(response.header());
        choose_token(key, response.token());
      });
}

// Prefers the token that other clients use already. That may have ended although the password is
// right, for example if the user was deleted and added again, so it is tried first. The store
// checks the token before the rights: a refusal for lack of those shows that it is valid.
void Core::choose_token(const std::string& key, const std::string& fresh) {
  const std::optional<std::string> shared = caches_.logins.token_of(key);
  if (!shared || *shared == fresh || !token_clients_.was_used_lately(*shared))
    return end_login(key, {}, fresh);
  etcdserverpb::RangeRequest trial;
  trial.set_key(std::string(1, '\0'));
  trial.set_count_only(true);
  ++calls_;
  token_clients_.get(*shared)->caller.call(
      {.method = api::RangeCall::kPath,
       .message = trial.SerializeAsString(),
       .deadline = upstream_.executor.now() + kTrialTimeout},
      [this, key, fresh, shared = *shared](const Result<std::string>& reply) {
        const bool is_valid = reply || reply.error().reason == ErrorReason::missing_right;
        end_login(key, {}, is_valid ? shared : fresh);
      });
}

void Core::end_login(const std::string& key, const Outcome& outcome, const std::string& token) {
  if (!outcome.is_refused()) token_clients_.get(token);  // marks the token as used
  if (const auto next = caches_.logins.end(key, outcome, token)) log_in_at_store(key, *next);
}

// The store's first piece, or its refusal, tells whether the client may read a snapshot.
void Core::open_snapshot(const api::SnapshotRightCall& call, Done done) {
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const std::string token = call.credentials == nullptr ? "" : call.credentials->token;
  auto stream = std::make_unique<SnapshotStream>(
      upstream_, token, [this, id, token, alive = std::weak_ptr(alive_)](const Outcome& outcome) {
        if (alive.expired()) return;
        judge_token(token, outcome);
        if (outcome.is_refused() || !is_pending(id)) snapshots_.erase(id);
        finish(id, outcome);
      });
  snapshots_[id] = {call.credentials, std::move(stream), upstream_.executor.now()};
}

// Takes the newest one: a client that has left may have opened an older one, which lacks later
// writes.
std::unique_ptr<SnapshotStream> Core::take_snapshot(const api::Credentials* credentials) {
  auto newest = snapshots_.end();
  for (auto at = snapshots_.begin(); at != snapshots_.end(); ++at) {
    if (at->second.credentials == credentials && !is_pending(at->first)) newest = at;
  }
  if (newest == snapshots_.end()) return nullptr;
  return std::move(snapshots_.extract(newest).mapped().stream);
}

void Core::renew(const api::LeaseKeepAliveCall& call, Done done) {
  ++renewals_;
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const LeaseId lease = call.request->id();
  token_client->renewals.renew(lease, [this, id, lease, token = token_client->token,
                                       response = call.response](const Result<Renewal>& renewal) {
    if (!is_pending(id)) return;
    response->set_id(lease);
    if (!renewal && renewal.error().code != Errc::not_found) {
      if (client::is_token_rejected(renewal.error())) caches_.logins.forget(token);
      return finish(id, refusal_with(renewal.error().message));
    }
    etcdserverpb::ResponseHeader& header = *response->mutable_header();
    header = caches_.header();
    if (renewal) {
      header.set_cluster_id(renewal->header.cluster_id);
      header.set_member_id(renewal->header.member_id);
      header.set_revision(renewal->header.revision);
      header.set_raft_term(renewal->header.raft_term);
      caches_.note(header);
      response->set_ttl(std::chrono::duration_cast<std::chrono::seconds>(renewal->ttl).count());
    }
    finish(id, {});
  });
}

// Runs once a second.
void Core::tick() {
  const Instant now = upstream_.executor.now();
  tick_timer_ = upstream_.executor.run_at(now + 1s, [this] { tick(); });
  token_clients_.drop_idle();
  std::erase_if(snapshots_, [&](const auto& entry) {
    return !is_pending(entry.first) && now - entry.second.begun > kSnapshotIdleTimeout;
  });
  watches_.tick();
  if (on_tick_) on_tick_(watches_.is_cut_off());
  store_.tick();
}

void Core::write_metrics(MetricsText& text) const {
  text.gauge("conclave_proxy_watchers", "Watchers that clients have created.",
             static_cast<double>(watches_.watchers()));
  text.gauge("conclave_proxy_store_watches", "Watches at the store that serve these.",
             static_cast<double>(watches_.store_watches()));
  text.counter("conclave_proxy_calls_total", "Calls that were passed on to the store.",
               static_cast<double>(calls_));
  text.counter("conclave_proxy_cached_reads_total",
               "Serializable reads that were answered from the cache.",
               static_cast<double>(caches_.reads.hits()));
  text.counter("conclave_proxy_renewals_total", "Lease renewals that were passed on.",
               static_cast<double>(renewals_));
  text.gauge("conclave_proxy_has_store", "Whether the store can be reached.",
             store_.is_reachable() ? 1 : 0);
}

}  // namespace conclave::proxy
