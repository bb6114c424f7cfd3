#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/client/call_kind.h"
#include "conclave/client/core/dialer.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/client/core/retry_delays.h"
#include "conclave/client/core/verdict.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/timer.h"
#include "conclave/store/write_timeout.h"

namespace conclave::client {

struct Credentials {
  std::string user{};  // empty: no authentication
  std::string password{};
  std::string token{};  // obtained elsewhere; without a user it is never replaced
  std::string fallback_password{};
  // May be empty. Each login tries these passwords instead of the two above, if there are any.
  std::function<std::vector<std::string>()> read_passwords{};
  // May be empty. Called for the first refused login after one that succeeded.
  std::function<void(const Error&)> on_refused{};
  // May be empty. Called for each call that fails, before its callback.
  std::function<void(const Error&)> on_failed{};
};

// Makes unary calls, and is the only place that decides whether to retry a request. The table in
// this directory's README gives the rules.
//
// Invariants:
// - A write is sent again only after a status has proved that its last attempt had no effect. So
//   at most one attempt of a write is in flight, and at most one is carried out.
// - A write that may have been carried out ends with its reply, or with unknown_outcome.
// - Each call ends once, and at most one login is under way.
//
// Threads: the executor's tasks. Each callback is a task of its own and runs once, kDeadlineGrace
// after the deadline at the latest. Destroying a Caller ends its calls without a callback.
class Caller {
 public:
  using CallId = std::uint64_t;
  using Done = std::function<void(Result<std::string> reply)>;
  using TokenDone = std::function<void(Result<std::string> token)>;

  // The transport gets the same deadline as the call. It then has this long to report its status,
  // which tells whether the request was sent.
  static constexpr Duration kDeadlineGrace = std::chrono::milliseconds(30);
  // Of one attempt to log in, unless write_timeout() is longer. Calls wait for further attempts.
  static constexpr Duration kAuthenticationTimeout = std::chrono::seconds(5);

  Caller(Executor& executor, Endpoints& endpoints, Dialer& dialer, Random& random,
         Credentials credentials);
  ~Caller();

  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  struct Request {
    std::string method;
    std::string message;
    CallKind kind = CallKind::read;
    Instant deadline;
    // If set, the request is sent to this endpoint only, and once.
    std::optional<Endpoints::Index> endpoint{};
    // If set, the Caller neither sends nor retries after this time; a request still unsent fails.
    std::optional<Instant> send_until{};
    // If set, it gets the status of each answer before `done` is called: for a caller that passes
    // the status on to its own client.
    std::shared_ptr<CallStatus> last_status{};
  };
  CallId call(Request request, Done done);
  // Stops retrying the write. If no attempt is in flight, calls its callback before returning.
  void give_up(CallId id);
  bool is_idle() const { return calls_.empty(); }
  // As Store::write_timeout().
  Duration write_timeout() const { return write_timeout_.length(executor_->now()); }

  // Calls `done` with the token for a stream, and authenticates first if there is none yet; with ""
  // if the client needs no token.
  void with_token(TokenDone done);
  // To be called when a server has rejected this token: the next with_token() gets a new one.
  void forget_token(std::string_view token);
  // Gets a new token, while the old one goes on serving. Does nothing without a user or a token,
  // or if it was called lately.
  void log_in_spare();
  const std::string& token() const { return token_; }  // empty: there is none now
  bool has_credentials() const { return !credentials_.user.empty(); }

 private:
  // One attempt to send a request. The Caller also sends a slow read to another endpoint, so a read
  // can have several attempts in flight.
  struct Attempt {
    std::size_t number = 0;
    ConnectionId connection;
    Instant began;
    std::string token;
  };
  struct Call {
    Request request;
    Done done;
    bool authenticates = false;  // it asks for a token, and so carries none
    bool token_renewed = false;
    bool may_have_written = false;  // only the checks of the invariants read this
    std::vector<Attempt> under_way;
    std::size_t attempts = 0;
    Backoff backoff = kRequestBackoff;
    std::optional<Error> last_error;
    // Where and why the last attempt has failed, for the event that reports the next attempt.
    Endpoints::Index failed_endpoint = 0;
    std::string failure;
    Dialer::WaiterId connecting = 0;
    Timer deadline_timer;
    Timer retry_timer;
    Timer silence_timer;
  };

  CallId start(Request request, Done done, bool authenticates);
  static Instant sending_ends(const Call& call);
  void prepare(CallId id);
  void attempt(CallId id);
  void send(CallId id, Endpoints::Index endpoint);
  void silent(CallId id);
  bool is_stall(const Attempt& attempt) const;
  void time_write(const Call& call, const Attempt& attempt, bool is_answered);
  void timed_out(const Attempt& attempt);
  void await_overtaken(CallId id, const Attempt& attempt);
  void answered(CallId id, std::size_t number, const CallStatus& status, std::string_view reply);
  void token_rejected(CallId id, const Attempt& attempt, Error error);
  void retry_or_fail(CallId id, Endpoints::Index failed, Error error);
  void retry_after(CallId id, Duration pause, Error error);
  void deadline_passed(CallId id);
  void finish(CallId id, Result<std::string> result);
  void authenticate();
  // Tries one password after the other, until the store does not refuse one.
  void log_in(std::vector<std::string> passwords);
  void authenticated(Result<std::string> reply);
  bool needs_token() const { return has_credentials() && !authentication_off_ && token_.empty(); }

  Executor* executor_;
  Endpoints* endpoints_;
  Dialer* dialer_;
  Random* random_;
  Credentials credentials_;

  std::unordered_map<CallId, Call> calls_;
  CallId next_call_ = 1;
  // The unanswered attempts of calls that another endpoint has answered, by call and number. Each
  // has the timer after which its endpoint counts as stalled.
  std::map<std::pair<CallId, std::size_t>, Timer> overtaken_;

  std::string token_;
  std::string accepted_password_;  // by the last login that succeeded
  bool tells_refusal_ = false;
  bool authentication_off_ = false;  // the cluster has authentication switched off
  bool authenticating_ = false;
  Instant next_spare_login_ = Instant::min();
  // Until `refused_until_`, a login with the same passwords gets the last one's error unasked.
  std::vector<std::string> tried_passwords_;
  Error login_error_{};
  Instant refused_until_ = Instant::min();
  LastingRefusal refusal_;
  std::vector<TokenDone> token_waiters_;
  // Guards the callbacks: the endpoints may outlive the Caller and deliver late responses.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  WriteTimeout write_timeout_;
};

}  // namespace conclave::client
