#include "conclave/client/core/reconnecting_stream.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/client/core/failure_text.h"
#include "conclave/client/core/verdict.h"

namespace conclave::client {

namespace {

constexpr std::string_view kNoResponseInTime = "no answer in time";

constexpr Duration kFirstStay = std::chrono::seconds(1);
// A stream that lives this much longer than `least_stay_` has worked, so `least_stay_` is reset. A
// delivered message would not prove that, since small messages may precede the large one each time.
constexpr Duration kStayResetTime = std::chrono::minutes(1);

}  // namespace

ReconnectingStream::ReconnectingStream(Executor& executor, Endpoints& endpoints, Dialer& dialer,
                                       Caller& caller, Random& random, std::string_view method,
                                       Backoff backoff, Owner owner)
    : executor_(&executor),
      endpoints_(&endpoints),
      dialer_(&dialer),
      caller_(&caller),
      random_(&random),
      method_(method),
      backoff_(backoff),
      owner_(std::move(owner)) {
  endpoints.on_stalled(alive_, [this](Endpoints::Index index) {
    if (stream_ && endpoint() == index) endpoint_stalled();
  });
}

// On a slow link, a large response on this stream may itself delay other requests. A new stream
// would fetch that response again, so with one endpoint each reopening doubles `least_stay_`.
void ReconnectingStream::endpoint_stalled() {
  if (endpoints_->size() == 1) {
    const Duration age = executor_->now() - opened_at_;
    if (dialer_->connections().is_current(connection_) || age < least_stay_) return;
    const bool has_worked = age >= least_stay_ + kStayResetTime;
    least_stay_ = has_worked ? kFirstStay : std::max(kFirstStay, 2 * least_stay_);
  }
  leave_silent_stream();
}

ReconnectingStream::~ReconnectingStream() {
  dialer_->cancel(connecting_);
}

const std::string& ReconnectingStream::last_failure() {
  if (connecting_ != 0) last_failure_ = dialer_->failure().message;
  return last_failure_;
}

void ReconnectingStream::open() {
  if (stream_ || opening_) return;
  opening_ = true;
  caller_->with_token([this, alive = std::weak_ptr(alive_)](const Result<std::string>& token) {
    if (alive.expired() || !opening_) return;
    // Each open() after a close() adds one of these callbacks. Only the first may connect.
    if (connecting_ != 0 || reopen_timer_.is_set()) return;
    opening_ = false;
    if (!owner_.needs_it() || stream_) return;
    if (token) return connect_with(*token);
    last_failure_ = token.error().message;
    const bool is_refused =
        token.error().code == Errc::permission_denied ||
        (token.error().reason == ErrorReason::login_refused && !owner_.waits_for_password);
    if (is_refused) return refuse(token.error());
    reopen(last_failure_);
  });
}

void ReconnectingStream::connect_with(const std::string& token) {
  CONCLAVE_CHECK(connecting_ == 0, "one wait for a connection at a time");
  if (dialer_->connected()) return open_with(token);
  opening_ = true;
  connecting_ = dialer_->wait([this, token] {
    connecting_ = 0;
    opening_ = false;
    if (owner_.needs_it()) open_with(token);
  });
}

void ReconnectingStream::open_with(const std::string& token) {
  CONCLAVE_CHECK(!stream_, "a stream is dropped before the next one opens");
  connection_ = dialer_->connections().current(endpoints_->current());
  opened_at_ = executor_->now();
  token_ = token;
  sink_ = std::make_shared<Channel::StreamSink>();
  sink_->message = owner_.received;
  sink_->closed = [this](const CallStatus& status) { closed(status); };
  // These call copies, because the owner may replace the sink's functions during the call.
  const auto on_message = [sink = sink_](std::string_view bytes) {
    const auto message = sink->message;
    message(bytes);
  };
  const auto on_closed = [sink = sink_](const CallStatus& status) {
    const auto ended = sink->closed;
    ended(status);
  };
  stream_ = endpoints_->channel(endpoint())
                .open(method_, token, {.message = on_message, .closed = on_closed});
  owner_.opened();
}

void ReconnectingStream::succeeded() {
  dialer_->connections().note_answer(connection_);
  failures_ = 0;
  backoff_.reset();
}

void ReconnectingStream::move_to_current_endpoint() {
  if (!stream_ || endpoint() == endpoints_->current()) return;
  drop();
  open();
}

void ReconnectingStream::leave_silent_endpoint() {
  const Endpoints::Index silent = endpoint();
  dialer_->connections().note_silence(connection_);
  leave_silent_stream();
  endpoints_->stalled(silent);
}

void ReconnectingStream::leave_silent_stream() {
  if (stream_ && owner_.left) owner_.left({std::move(stream_), std::move(sink_)});
  leave_endpoint(kNoResponseInTime);
}

void ReconnectingStream::renew_token() {
  caller_->forget_token(token_);
  reopen("the member has rejected the token");
}

void ReconnectingStream::drop() {
  stream_.reset();
  owner_.dropped();
}

void ReconnectingStream::stop_dialing() {
  if (connecting_ == 0) return;
  dialer_->cancel(std::exchange(connecting_, 0));
  opening_ = false;
}

void ReconnectingStream::close() {
  reopen_timer_.cancel();
  stop_dialing();
  opening_ = false;
  drop();
}

void ReconnectingStream::leave_endpoint(std::string_view why) {
  endpoints_->failed(endpoint());
  reopen(why);
}

void ReconnectingStream::reopen(std::string_view why) {
  drop();
  if (!owner_.needs_it() || opening_) return;
  if (ClientMonitor* monitor = dialer_->monitor()) {
    monitor->retried(method_, endpoints_->name(endpoint()), why);
  }
  opening_ = true;
  const bool tried_all = ++failures_ % endpoints_->size() == 0;
  const Duration pause = tried_all ? backoff_.next(*random_) : Duration::zero();
  reopen_timer_.set(*executor_, executor_->now() + pause, [this] {
    opening_ = false;
    if (owner_.needs_it()) open();
  });
}

void ReconnectingStream::closed(const CallStatus& status) {
  last_failure_ = failure_text(endpoints_->name(endpoint()), status.message);
  const Verdict verdict = judge(status);
  if (verdict.fate == Fate::refused && verdict.code != Errc::unavailable) {
    return refuse(verdict.error(status.message));
  }
  if (verdict.fate != Fate::token_rejected) {
    dialer_->connections().note_failure(connection_, status);
    // A copy, because `status` may belong to the stream that is about to be destroyed.
    return leave_endpoint(std::string(status.message));
  }
  if (!caller_->has_credentials()) return refuse(verdict.error(status.message));
  renew_token();
}

void ReconnectingStream::refuse(const Error& error) {
  if (monitor() != nullptr) monitor()->failed(method_, {}, error);
  drop();
  owner_.refused(error);
}

}  // namespace conclave::client
