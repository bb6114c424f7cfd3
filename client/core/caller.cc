#include "conclave/client/core/caller.h"

#include <algorithm>
#include <utility>

#include "conclave/api/auth.pb.h"
#include "conclave/api/errors.h"
#include "conclave/base/check.h"
#include "conclave/base/timeout.h"
#include "conclave/client/core/failure_text.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::client {

using std::chrono::milliseconds;

namespace {

// If a call has no answer after this long, later calls go to the next endpoint, and a read is sent
// there, too. The time doubles with each endpoint that is silent.
constexpr Duration kPatience = milliseconds(500);

// A write that is under way at its deadline has an unknown outcome, even if it is only refused once
// more. So after a pause it is sent only if that pause, or this time, is left for the answer.
constexpr Duration kTimeForAnswer = milliseconds(250);

// Logins are costly, and a server may be silent because it is overloaded.
constexpr Duration kSpareLoginPause = std::chrono::seconds(30);
// So no login is left out in the first 10 s of a refusal, which a usual session can outlast.
constexpr Duration kLeastLoginPause = milliseconds(2500);

constexpr std::string_view kAuthenticate = "/etcdserverpb.Auth/Authenticate";
constexpr char kSilence[] = "the cluster has not answered in time";

// Whether the call's deadline has passed, as the transport reports it and not the store.
bool is_silence(const CallStatus& status) {
  return status.code == static_cast<int>(api::StatusCode::deadline_exceeded) &&
         !status.message.starts_with("etcdserver: ");
}

bool is_unanswered_login(const Error& error) {
  return (error.code == Errc::timed_out || error.code == Errc::unavailable) &&
         error.reason != ErrorReason::login_refused;
}

// Returns the store's own text, and a transport's text together with the endpoint.
std::string describe(const CallStatus& status, const std::string& endpoint,
                     const std::string& method) {
  if (judge(status).reason == ErrorReason::too_many_operations) {
    return status.message + "; check the members' --max-txn-ops";
  }
  if (status.message.starts_with("etcdserver: ")) return status.message;
  // gRPC's text for this does not say what the call has waited for.
  if (is_silence(status)) return endpoint + ": " + kSilence;
  if (!status.message.empty()) return failure_text(endpoint, status.message);
  // Without a text there is only the code.
  if (status.code == static_cast<int>(api::StatusCode::unimplemented)) {
    return endpoint + ": the server does not implement " + method;
  }
  return endpoint + ": no answer";
}

}  // namespace

Caller::Caller(Executor& executor, Endpoints& endpoints, Dialer& dialer, Random& random,
               Credentials credentials)
    : executor_(&executor),
      endpoints_(&endpoints),
      dialer_(&dialer),
      random_(&random),
      credentials_(std::move(credentials)),
      token_(credentials_.token) {
  if (!has_credentials()) return;
  // A restored etcd neither accepts nor refuses a token from before: it lets every request wait. As
  // the silence may have another cause, the old token serves until there is a new one.
  endpoints.on_stalled(alive_, [this](Endpoints::Index) { log_in_spare(); });
}

void Caller::log_in_spare() {
  const Instant now = executor_->now();
  if (!has_credentials() || token_.empty() || authenticating_ || now < next_spare_login_) return;
  next_spare_login_ = now + kSpareLoginPause;
  authenticate();
}

Caller::~Caller() {
  for (const auto& [id, call] : calls_) dialer_->cancel(call.connecting);
}

Caller::CallId Caller::call(Request request, Done done) {
  return start(std::move(request), std::move(done), /*authenticates=*/false);
}

void Caller::give_up(CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  found->second.request.send_until = executor_->now();
  if (found->second.under_way.empty()) finish(id, Error{Errc::cancelled, "the call was given up"});
}

Caller::CallId Caller::start(Request request, Done done, bool authenticates) {
  const CallId id = next_call_++;
  Call& call = calls_[id];
  call.request = std::move(request);
  const Instant now = executor_->now();
  call.request.deadline = std::clamp(call.request.deadline, now, now + Timeout::kLongest);
  call.done = std::move(done);
  call.authenticates = authenticates;
  const Instant end = std::min(call.request.deadline, sending_ends(call));
  call.deadline_timer.set(*executor_, end + kDeadlineGrace, [this, id] { deadline_passed(id); });
  prepare(id);
  return id;
}

Instant Caller::sending_ends(const Call& call) {
  return call.request.send_until.value_or(call.request.deadline);
}

void Caller::prepare(CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  if (found->second.authenticates || !needs_token()) return attempt(id);
  with_token([this, id](const Result<std::string>& token) {
    if (!calls_.contains(id)) return;
    if (token) return attempt(id);
    if (!is_unanswered_login(token.error())) return finish(id, token.error());
    retry_after(id, calls_.at(id).backoff.next(*random_), token.error());
  });
}

void Caller::attempt(CallId id) {
  Call& call = calls_.at(id);
  call.retry_timer.cancel();
  if (call.connecting != 0) return;
  if (call.request.endpoint) return send(id, *call.request.endpoint);
  if (dialer_->connected()) return send(id, endpoints_->current());
  call.connecting = dialer_->wait([this, id] {
    calls_.at(id).connecting = 0;
    send(id, endpoints_->current());
  });
}

void Caller::send(CallId id, Endpoints::Index endpoint) {
  Call& call = calls_.at(id);
  // Another call may have found the token invalid while this one was waiting.
  if (!call.authenticates && needs_token()) return prepare(id);
  CONCLAVE_CHECK(!call.may_have_written, "a write is sent again only if it has had no effect");
  call.may_have_written = call.request.kind == CallKind::write;
  const std::size_t number = ++call.attempts;
  const std::string token = call.authenticates ? std::string() : token_;
  // A call that names its endpoint asks about one member, so another member would be of no use.
  const ConnectionId connection = call.request.endpoint ? ConnectionId{.endpoint = endpoint}
                                                        : dialer_->connections().current(endpoint);
  call.under_way.push_back({number, connection, executor_->now(), token});
  if (ClientMonitor* monitor = dialer_->monitor(); monitor != nullptr && number > 1) {
    monitor->retried(call.request.method, endpoints_->name(call.failed_endpoint), call.failure);
  }
  if (!call.request.endpoint && endpoints_->size() > 1) {
    const Duration patience =
        kPatience * (1 << std::min<std::size_t>(call.under_way.size() - 1, 4));
    call.silence_timer.set(*executor_, executor_->now() + patience, [this, id] { silent(id); });
  }
  endpoints_->channel(endpoint).unary(call.request.method, call.request.message, token,
                                      call.request.deadline,
                                      [this, alive = std::weak_ptr(alive_), id, number](
                                          const CallStatus& status, std::string_view reply) {
                                        if (!alive.expired()) answered(id, number, status, reply);
                                      });
}

// The endpoint may be frozen or only slow. Later calls go to another endpoint, and a read is sent
// there, too; the first answer counts.
void Caller::silent(CallId id) {
  Call& call = calls_.at(id);
  if (call.under_way.empty()) return;
  call.failed_endpoint = call.under_way.back().connection.endpoint;
  call.failure = "no answer yet";
  endpoints_->failed(call.failed_endpoint);
  if (call.request.kind == CallKind::read && executor_->now() < sending_ends(call)) attempt(id);
}

bool Caller::is_stall(const Attempt& attempt) const {
  return executor_->now() - attempt.began >= Connections::kStallTime;
}

// A login counts as a write, because etcd passes it through its log.
void Caller::time_write(const Call& call, const Attempt& attempt, bool is_answered) {
  if (call.request.kind != CallKind::write && !call.authenticates) return;
  if (is_answered) return write_timeout_.note_answer(attempt.began, executor_->now());
  write_timeout_.note_timeout(attempt.began, executor_->now());
}

void Caller::timed_out(const Attempt& attempt) {
  const bool is_given_up = dialer_->connections().note_timeout(attempt.connection, attempt.began);
  if (is_given_up || is_stall(attempt)) endpoints_->stalled(attempt.connection.endpoint);
}

void Caller::await_overtaken(CallId id, const Attempt& attempt) {
  if (is_stall(attempt)) return timed_out(attempt);
  const std::pair key(id, attempt.number);
  overtaken_[key].set(*executor_, attempt.began + Connections::kStallTime, [this, key, attempt] {
    overtaken_.erase(key);
    timed_out(attempt);
  });
}

void Caller::answered(CallId id, std::size_t number, const CallStatus& status,
                      std::string_view reply) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) {
    overtaken_.erase({id, number});
    return;
  }
  Call& call = found->second;
  const auto sent = std::ranges::find(call.under_way, number, &Attempt::number);
  if (sent == call.under_way.end()) return;
  const Attempt attempt = std::move(*sent);
  call.under_way.erase(sent);
  if (call.request.last_status) *call.request.last_status = status;
  const Verdict verdict = judge(status);
  if (verdict.fate != Fate::succeeded && verdict.fate != Fate::unknown) {
    call.may_have_written = false;
  }
  const Endpoints::Index endpoint = attempt.connection.endpoint;
  call.failed_endpoint = endpoint;
  call.failure = status.message;
  if (verdict.fate != Fate::unknown && verdict.fate != Fate::not_carried_out) {
    dialer_->connections().note_answer(attempt.connection);
    time_write(call, attempt, /*is_answered=*/true);
  } else if (verdict.code == Errc::timed_out) {
    if (status.sent) time_write(call, attempt, /*is_answered=*/false);
    timed_out(attempt);
  } else {
    dialer_->connections().note_failure(attempt.connection, status);
  }
  if (verdict.fate == Fate::succeeded) {
    // Move the streams off any endpoint that leaves its attempt unanswered for kStallTime.
    for (const Attempt& other : std::exchange(call.under_way, {})) await_overtaken(id, other);
    return finish(id, std::string(reply));
  }
  Error error = verdict.error(describe(status, endpoints_->name(endpoint), call.request.method));
  switch (verdict.fate) {
    case Fate::refused:
      return finish(id, std::move(error));
    case Fate::token_rejected:
      return token_rejected(id, attempt, std::move(error));
    case Fate::unknown:
      if (call.request.kind == CallKind::write) {
        endpoints_->failed(endpoint);
        if (is_silence(status)) error.message += ", and may still carry the request out";
        return finish(id, Error{Errc::unknown_outcome, std::move(error.message)});
      }
      break;
    case Fate::succeeded:
    case Fate::not_carried_out:
      break;
  }
  retry_or_fail(id, endpoint, std::move(error));
}

// Only a refused login says that the password is wrong. Even a fresh token can be rejected: the
// member has restarted or has not applied the login yet, or etcd's accounts have changed.
void Caller::token_rejected(CallId id, const Attempt& attempt, Error error) {
  Call& call = calls_.at(id);
  if (!has_credentials()) return finish(id, std::move(error));
  if (!call.authenticates) forget_token(attempt.token);
  if (!std::exchange(call.token_renewed, true)) return prepare(id);
  error.code = Errc::unavailable;
  retry_after(id, call.backoff.next(*random_), std::move(error));
}

void Caller::retry_or_fail(CallId id, Endpoints::Index failed, Error error) {
  Call& call = calls_.at(id);
  endpoints_->failed(failed);
  if (call.request.endpoint) return finish(id, std::move(error));
  // Back off only after every endpoint has failed once.
  const bool tried_all = call.attempts % endpoints_->size() == 0;
  retry_after(id, tried_all ? call.backoff.next(*random_) : Duration::zero(), std::move(error));
}

void Caller::retry_after(CallId id, Duration pause, Error error) {
  Call& call = calls_.at(id);
  call.last_error = error;
  const Instant again = executor_->now() + pause;
  const bool is_too_late = call.request.kind == CallKind::write &&
                           again + std::min(pause, kTimeForAnswer) >= call.request.deadline;
  if (is_too_late || again >= sending_ends(call)) {
    // Another endpoint may still answer.
    if (call.under_way.empty()) finish(id, std::move(error));
    return;
  }
  call.retry_timer.set(*executor_, again, [this, id] { prepare(id); });
}

void Caller::deadline_passed(CallId id) {
  Call& call = calls_.at(id);
  if (!call.under_way.empty() && executor_->now() < call.request.deadline) {
    return call.deadline_timer.set(*executor_, call.request.deadline + kDeadlineGrace,
                                   [this, id] { deadline_passed(id); });
  }
  if (call.under_way.empty()) {
    // A call that waits for a login fails for the reason for which that has not ended.
    const auto is_login = [](const auto& each) { return each.second.authenticates; };
    const auto login = needs_token() ? std::ranges::find_if(calls_, is_login) : calls_.end();
    const Call& waiting = login != calls_.end() ? login->second : call;
    if (waiting.connecting != 0) return finish(id, dialer_->failure());
    const std::string unsent = "the deadline passed before the request was sent: ";
    const std::optional<Error>& last = waiting.last_error ? waiting.last_error : call.last_error;
    return finish(id, last.value_or(Error{Errc::timed_out, unsent + kSilence}));
  }
  const Attempt& newest = call.under_way.back();
  const Endpoints::Index silent = newest.connection.endpoint;
  time_write(call, newest, /*is_answered=*/false);
  if (dialer_->connections().note_timeout(newest.connection, newest.began)) {
    endpoints_->stalled(silent);
  }
  const std::string text = endpoints_->name(silent) + ": no answer before the deadline";
  endpoints_->failed(silent);
  const Errc code = call.request.kind == CallKind::write ? Errc::unknown_outcome : Errc::timed_out;
  finish(id, Error{code, text});
}

void Caller::finish(CallId id, Result<std::string> result) {
  const auto node = calls_.extract(id);
  CONCLAVE_CHECK(!node.empty(), "a call ends once");
  const Call& call = node.mapped();
  CONCLAVE_CHECK(!call.may_have_written || result || result.error().code == Errc::unknown_outcome,
                 "a write that may have been carried out is not reported as failed");
  dialer_->cancel(call.connecting);
  ClientMonitor* monitor = call.authenticates ? nullptr : dialer_->monitor();
  if (monitor != nullptr) monitor->count_call(/*has_failed=*/!result);
  if (!result && credentials_.on_failed) credentials_.on_failed(result.error());
  if (result || monitor == nullptr) return call.done(std::move(result));
  const std::weak_ptr<bool> alive = alive_;
  if (is_refusal_expected_by([&] { call.done(result); }) || alive.expired()) return;
  monitor->failed(call.request.method, call.request.message, result.error());
}

void Caller::with_token(TokenDone done) {
  if (!needs_token()) {
    executor_->post([done = std::move(done), token = token_] { done(token); });
    return;
  }
  token_waiters_.push_back(std::move(done));
  if (!authenticating_) authenticate();
}

void Caller::forget_token(std::string_view token) {
  if (token == token_) token_.clear();
  authentication_off_ = false;
}

void Caller::authenticate() {
  CONCLAVE_CHECK(!authenticating_, "one login at a time");
  authenticating_ = true;
  std::vector<std::string> passwords;
  const auto add = [&passwords](const std::string& password) {
    if (!password.empty() && std::ranges::count(passwords, password) == 0) {
      passwords.push_back(password);
    }
  };
  if (credentials_.read_passwords) std::ranges::for_each(credentials_.read_passwords(), add);
  const bool has_read = !passwords.empty();
  // The file may have got the new password before the store.
  add(accepted_password_);
  if (!has_read) {
    add(credentials_.password);
    add(credentials_.fallback_password);
  }
  if (passwords.empty()) passwords.emplace_back();
  if (std::exchange(tried_passwords_, passwords) != passwords) refused_until_ = Instant::min();
  if (executor_->now() >= refused_until_) return log_in(std::move(passwords));
  executor_->post([this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) authenticated(login_error_);
  });
}

void Caller::log_in(std::vector<std::string> passwords) {
  etcdserverpb::AuthenticateRequest message;
  message.set_name(credentials_.user);
  message.set_password(passwords.front());
  Request request{.method = std::string(kAuthenticate),
                  .message = message.SerializeAsString(),
                  .kind = CallKind::read,
                  .deadline = executor_->now() + std::max(kAuthenticationTimeout, write_timeout())};
  auto done = [this, passwords = std::move(passwords)](Result<std::string> reply) {
    const bool is_refused = !reply && reply.error().reason == ErrorReason::login_refused;
    if (is_refused && passwords.size() > 1) return log_in({passwords.begin() + 1, passwords.end()});
    if (reply) {
      accepted_password_ = passwords.front();
      tells_refusal_ = credentials_.on_refused != nullptr;
    } else if (is_refused && std::exchange(tells_refusal_, false)) {
      credentials_.on_refused(reply.error());
    }
    // The store may have got the new password before the file, so a later login may succeed.
    if (is_refused && credentials_.read_passwords && !accepted_password_.empty()) {
      reply = Error{Errc::unavailable, reply.error().message, ErrorReason::login_refused};
    }
    if (reply) refusal_ = {};
    if (is_refused) {
      login_error_ = reply.error();
      // Half, so that a recipe's own pause does not end just before this one.
      const Duration pause = refusal_.pause(executor_->now(), login_error_, {}) / 2;
      if (pause >= kLeastLoginPause) refused_until_ = executor_->now() + pause;
    }
    authenticated(std::move(reply));
  };
  start(std::move(request), std::move(done), /*authenticates=*/true);
}

void Caller::authenticated(Result<std::string> reply) {
  authenticating_ = false;
  Result<std::string> token = std::string();
  if (reply) {
    etcdserverpb::AuthenticateResponse message;
    if (message.ParseFromString(*reply) && !message.token().empty()) {
      token_ = message.token();
      token = token_;
    } else {
      token = Error{Errc::refused, "the reply to Authenticate carries no token"};
    }
  } else if (reply.error().reason == ErrorReason::authentication_off) {
    authentication_off_ = true;
    token_.clear();
  } else {
    token = reply.error();
  }
  for (const TokenDone& waiter : std::exchange(token_waiters_, {})) waiter(token);
}

}  // namespace conclave::client
