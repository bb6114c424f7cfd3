#include "conclave/proxy/core.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/api/stall.h"
#include "conclave/base/check.h"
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

template <class... ApiCalls>
bool is_any_of(const api::AnyCall& call) {
  return (std::holds_alternative<ApiCalls>(call) || ...);
}

// The front's health checks ask the store without a user. A store that refuses them for that reason
// is healthy.
bool answers_health(const Error& error, const api::AnyCall& call) {
  if (error.code != Errc::permission_denied) return false;
  if (const auto* status = std::get_if<api::StatusCall>(&call)) {
    status->response->set_leader(UINT64_MAX);  // any leader: the store names it only to users
  }
  return true;
}

// One stalled member of several does not make the proxy unhealthy. The health check's read shows
// whether another member serves.
void drop_stall(const api::AnyCall& call) {
  const auto* status = std::get_if<api::StatusCall>(&call);
  if (status == nullptr) return;
  for (std::string& error : *status->response->mutable_errors()) {
    if (error.starts_with(api::kStallPrefix)) error.clear();
  }
}

// Whether a response proves that the store has gone back from the revision that the proxy had seen
// before the request. Other calls prove nothing, since a lagging member may answer them.
bool shows_restore(const api::AnyCall& call, bool writes, std::int64_t revision,
                   std::int64_t seen_before) {
  if (revision == 0) return false;
  if (is_any_of<api::PutCall>(call)) return revision <= seen_before;  // a put makes a new revision
  const auto* range = std::get_if<api::RangeCall>(&call);
  return (range != nullptr ? !range->request->serializable() : writes) && revision < seen_before;
}

// A read that costs the store next to nothing, and shows whether it accepts a token.
std::string trial_read() {
  etcdserverpb::RangeRequest trial;
  trial.set_key(std::string(1, '\0'));
  trial.set_count_only(true);
  return trial.SerializeAsString();
}

}  // namespace

// What every call has, so that one function can pass on all of them.
struct Core::Unary {
  template <class ApiCall>
  explicit Unary(const ApiCall& call)
      : typed(call),
        request(call.request),
        response(call.response),
        credentials(call.credentials),
        writes(call.writes(*call.request)),
        header_of([](const google::protobuf::Message& message) {
          return &static_cast<const typename ApiCall::Response&>(message).header();
        }) {
    if constexpr (requires { ApiCall::kPath; }) method = ApiCall::kPath;
  }

  api::AnyCall typed;
  const char* method = nullptr;
  const google::protobuf::Message* request;
  google::protobuf::Message* response;
  const api::Credentials* credentials;
  bool writes;
  const etcdserverpb::ResponseHeader* (*header_of)(const google::protobuf::Message& response);
};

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
      on_login_(options.on_login),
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
  if (outcome) return;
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
    } else if (call.waiting == nullptr || call.waiting->stream() == nullptr) {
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
  if (const auto* range = std::get_if<api::RangeCall>(&call)) {
    const bool is_own = range->credentials != nullptr && range->credentials->is_member;
    if (range->request->serializable() && caches_.reads.is_used() && !is_own) {
      return read(*range, std::move(done));
    }
  }
  // Without waiting: a client that gives up first would never learn that nothing was done,
  // and a probe makes several calls in turn.
  if (!store_.is_reachable()) return done(Refusal::no_leader);
  if (const auto* login = std::get_if<api::AuthenticateCall>(&call)) {
    return log_in(*login, std::move(done));
  }
  if (const auto* renewal = std::get_if<api::LeaseKeepAliveCall>(&call)) {
    return renew(*renewal, std::move(done));
  }
  if (const auto* snapshot = std::get_if<api::SnapshotRightCall>(&call)) {
    return open_snapshot(*snapshot, std::move(done));
  }
  const Unary unary = std::visit([](const auto& each) { return Unary(each); }, call);
  CONCLAVE_CHECK(unary.method != nullptr, "a call that the proxy cannot pass on");
  if (is_any_of<api::LockCall, api::CampaignCall>(call)) return wait(unary, std::move(done));
  pass_on(unary, std::move(done));
}

client::Caller::CallId Core::send(const char* method, const google::protobuf::Message& request,
                                  CallKind kind, TokenClient& token_client, Answered answered) {
  ++calls_;
  const Instant now = upstream_.executor.now();
  const auto last = std::make_shared<CallStatus>();
  return token_client.caller.call(
      {.method = method,
       .message = request.SerializeAsString(),
       .kind = kind,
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

void Core::pass_on(const Unary& call, Done done) {
  const bool asks_for_health = call.credentials != nullptr && call.credentials->is_member;
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  // These calls write no log entry, but must not be repeated at other members if one does not
  // answer.
  const bool is_sent_once = is_any_of<api::DefragmentCall, api::MoveLeaderCall>(call.typed);
  const CallKind kind = call.writes || is_sent_once ? CallKind::write : CallKind::read;
  pending_.at(id).sent =
      send(call.method, *call.request, kind, *token_client,
           [this, id, call, asks_for_health, seen_before = caches_.header().revision()](
               const Result<std::string>& reply, const CallStatus& last) {
             // The call may have changed keys, even if its client has left or the answer was lost.
             const bool is_kept = is_pending(id);
             if (!is_kept) return caches_.reads.clear();
             if (!reply) {
               caches_.reads.note(call.typed, INT64_MAX);
               const bool serves = asks_for_health && answers_health(reply.error(), call.typed);
               return finish(id, serves ? Outcome() : relayed(reply.error(), last));
             }
             if (!front::decode_response(*reply, *call.response)) {
               return finish(id, relayed({Errc::unknown_outcome, "a malformed reply"}, {}));
             }
             // After a change of users or roles, no client may use answers or tokens from before.
             const bool concerns_users =
                 std::string_view(call.method).starts_with("/etcdserverpb.Auth/");
             if (concerns_users && call.writes) {
               caches_.reads.clear();
               caches_.logins.clear();
             }
             if (asks_for_health && upstream_.endpoints.size() > 1) drop_stall(call.typed);
             const auto& header = *call.header_of(*call.response);
             if (shows_restore(call.typed, call.writes, header.revision(), seen_before)) {
               caches_.reset(header);
             }
             caches_.note(header);
             caches_.reads.note(call.typed, header.revision());
             finish(id, {});
           });
}

void Core::wait(const Unary& call, Done done) {
  ++calls_;
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const auto received = [this, id](std::string_view reply) { pending_.at(id).reply = reply; };
  const auto closed = [this, id, response = call.response,
                       header_of = call.header_of](const CallStatus& status) {
    const Pending& pending = pending_.at(id);
    if (status.code != 0) {
      const Outcome outcome = relayed({Errc::unavailable, status.message}, status);
      judge_token(pending.token_client->token, outcome);
      return finish(id, outcome);
    }
    if (!front::decode(pending.reply, *response)) {
      return finish(id, relayed({Errc::unknown_outcome, ""}, {}));
    }
    caches_.note(*header_of(*response));
    finish(id, {});
  };
  pending_.at(id).waiting = std::make_unique<WaitingCall>(
      upstream_, token_client->token, call.method, call.request->SerializeAsString(),
      Channel::StreamSink{received, closed});
}

void Core::read(const api::RangeCall& call, Done done) {
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const ReadCache::Waiter waiter = [this, id, response = call.response](const Outcome& outcome,
                                                                        const std::string& bytes) {
    if (!is_pending(id)) return;
    const bool is_readable = !outcome || front::decode_response(bytes, *response);
    finish(id, is_readable ? outcome : relayed({Errc::unavailable, "a malformed reply"}, {}));
  };
  const std::string& token = token_client->token;
  const auto found = caches_.reads.find(token, *call.request, upstream_.executor.now(), waiter);
  if (found.response != nullptr) return waiter({}, *found.response);
  // Not left to submit(): the cache serves during an outage, too.
  if (!store_.is_reachable()) {
    if (!found.waits) caches_.reads.end(found.read, Refusal::no_leader, {}, 0);
    return finish(id, Refusal::no_leader);
  }
  if (found.waits) return;
  send(api::RangeCall::kPath, *call.request, CallKind::read, *token_client,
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
  // As a write, so that it is not repeated at other members if one does not answer.
  send(
      api::AuthenticateCall::kPath, request, CallKind::write, *token_clients_.get(nullptr),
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
  ++calls_;
  token_clients_.get(*shared)->caller.call(
      {.method = api::RangeCall::kPath,
       .message = trial_read(),
       .deadline = upstream_.executor.now() + kTrialTimeout},
      [this, key, fresh, shared = *shared](const Result<std::string>& reply) {
        const bool is_valid = reply || reply.error().reason == ErrorReason::missing_right;
        end_login(key, {}, is_valid ? shared : fresh);
      });
}

void Core::end_login(const std::string& key, const Outcome& outcome, const std::string& token) {
  if (outcome) token_clients_.get(token);  // marks the token as used
  if (const auto next = caches_.logins.end(key, outcome, token)) log_in_at_store(key, *next);
}

// The store's first piece, or its refusal, tells whether the client may read a snapshot.
void Core::open_snapshot(const api::SnapshotRightCall& call, Done done) {
  const std::shared_ptr<TokenClient> token_client = token_clients_.get(call.credentials);
  const CallId id = keep(call.response, token_client, std::move(done));
  const std::string& token = token_client->token;
  auto stream = std::make_unique<SnapshotStream>(
      upstream_, token, [this, id, token, alive = std::weak_ptr(alive_)](const Outcome& outcome) {
        if (alive.expired()) return;
        judge_token(token, outcome);
        if (!outcome || !is_pending(id)) snapshots_.erase(id);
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
  tick_timer_.set(upstream_.executor, now + 1s, [this] { tick(); });
  token_clients_.drop_idle();
  std::erase_if(snapshots_, [&](const auto& entry) {
    return !is_pending(entry.first) && now - entry.second.begun > kSnapshotIdleTimeout;
  });
  watches_.tick();
  if (on_tick_) on_tick_(watches_.is_cut_off());
  store_.tick();
  if (on_login_) ask_for_login();
}

// Tries a read without a user. etcd would write a log entry for each AuthStatus.
void Core::ask_for_login() {
  token_clients_.get(nullptr)->caller.call(
      {.method = api::RangeCall::kPath,
       .message = trial_read(),
       .deadline = upstream_.executor.now() + kSendTimeout},
      [this](const Result<std::string>& reply) {
        const bool is_off = reply || reply.error().reason == ErrorReason::authentication_off;
        if (is_off || reply.error().code == Errc::permission_denied) on_login_(!is_off);
      });
}

void Core::write_metrics(MetricsText& text) const {
  text.gauge("conclave_proxy_watchers", "Watchers that clients have created.", watches_.watchers());
  text.gauge("conclave_proxy_store_watches", "Watches at the store that serve these.",
             watches_.store_watches());
  text.counter("conclave_proxy_calls_total", "Calls that were passed on to the store.", calls_);
  text.counter("conclave_proxy_cached_reads_total",
               "Serializable reads that were answered from the cache.", caches_.reads.hits());
  text.counter("conclave_proxy_renewals_total", "Lease renewals that were passed on.", renewals_);
  text.gauge("conclave_proxy_has_store", "Whether the store can be reached.",
             store_.is_reachable() ? 1 : 0);
}

}  // namespace conclave::proxy
