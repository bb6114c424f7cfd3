#include "conclave/cli/turns/turn_wait.h"

#include <algorithm>
#include <memory>
#include <thread>

#include "conclave/cli/turns/holding.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/supervisor/wait_machine.h"
#include "conclave/session/session_core.h"

namespace conclave::cli {
namespace {

// Limit for revoking the lease when a wait ends. If that fails, the lease expires by itself.
constexpr auto kCloseTimeout = std::chrono::seconds(1);
// Pause between two sessions, which limits the requests to a store that ends each session at once.
constexpr auto kPause = std::chrono::milliseconds(100);

bool is_away(Errc code) {
  return code == Errc::unavailable || code == Errc::unknown_outcome || code == Errc::timed_out;
}

}  // namespace

Result<void> WaitTerms::pause(Duration length) const {
  if (only_if_free) return Error{Errc::would_block, "it would have to wait"};
  for (const Instant end = BootClock::now() + length; BootClock::now() < end;) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
    if (deadline && BootClock::now() >= *deadline) {
      return Error{Errc::timed_out, "the wait timed out"};
    }
    std::this_thread::sleep_for(kPause);
  }
  return {};
}

SessionOptions session_options(std::chrono::seconds ttl, std::chrono::milliseconds open_timeout) {
  return {.ttl = ttl,
          .renew_interval = renew_interval_for(ttl),
          .open_timeout = open_timeout,
          .close_timeout = kCloseTimeout};
}

AcquireOptions queue_options(const std::string& name, const WaitTerms& terms) {
  AcquireOptions options;
  options.stop = terms.stop;
  options.deadline = terms.deadline;
  if (!terms.tell) return options;
  options.on_wait = [name, tell = terms.tell](const WaitStatus& status) {
    const std::string holder_key = status.holder ? status.holder->key : "";
    tell(std::to_string(status.position) + " " + holder_key, runner::waiting_text(name, status));
  };
  return options;
}

TurnWait::TurnWait(const Arguments& arguments, std::string what, std::chrono::seconds ttl,
                   std::stop_token stop)
    : what_(std::move(what)),
      ttl_(ttl),
      command_timeout_(arguments.duration("command-timeout")),
      stop_(std::move(stop)),
      quiet_(arguments.is_set("quiet")),
      began_(BootClock::now()) {
  if (arguments.has("timeout")) deadline_ = began_ + arguments.duration("timeout");
}

bool TurnWait::over() const {
  return stop_.stop_requested() || (deadline_ && BootClock::now() >= *deadline_);
}

Result<Session> TurnWait::open(Client& client) {
  bool told_away = false;
  std::optional<Error> full;  // the last answer, if it was that
  for (;;) {
    SessionOptions options = session_options(ttl_, command_timeout_);
    if (deadline_ && !only_once()) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(*deadline_ - BootClock::now());
      options.open_timeout = std::clamp(left, std::chrono::milliseconds(1), options.open_timeout);
    }
    auto session = Session::open(client, options, stop_);
    if (session) {
      if (told_away && !quiet_) remark("the store is back; queueing for " + what_);
      session->core()->relax_while_waiting();
      opened_at_ = BootClock::now();
      if (std::exchange(lost_place_, false)) hold_back();
      return session;
    }
    const Error& error = session.error();
    if (waits_for_room(error)) {
      full = error;
      continue;
    }
    if (!is_away(error.code)) return of_store(error);
    // The deadline may have left the last request too little time for an answer.
    if (full && over()) return *full;
    full.reset();
    if (only_once() || over()) return Error{Errc::unavailable, error.message, error.reason};
    if (!told_away && !quiet_) remark("the store is away (" + error.message + "); waiting for it");
    told_away = after_outage_ = true;
    std::this_thread::sleep_for(kPause);
  }
}

void TurnWait::hold_back() const {
  const Duration left = deadline_ ? *deadline_ - opened_at_ : Duration::max();
  // The wait that follows sees a stop, too.
  static_cast<void>(terms().pause(runner::requeue_delay(ttl_, left)));
}

// Waits for the renewal that gives a new holder its whole validity, or for the session's end.
void TurnWait::catch_up(const Session& session) const {
  Duration pause = std::chrono::microseconds(250);
  while (session.core()->is_catching_up() && !stop_.stop_requested()) {
    std::this_thread::sleep_for(pause);
    pause = std::min<Duration>(pause + pause / 4, kPause);
  }
}

WaitTerms TurnWait::terms() const {
  WaitTerms terms{.only_if_free = only_once(), .stop = stop_, .deadline = deadline_};
  terms.after_outage = after_outage_;
  terms.opened_at = opened_at_;
  if (quiet_) return terms;
  struct Said {
    std::string place;
    Instant at{};
  };
  terms.tell = [said = std::make_shared<Said>()](const std::string& place,
                                                 const std::string& text) {
    const Instant now = BootClock::now();
    if (place == said->place && now - said->at < std::chrono::minutes(1)) return;
    *said = {place, now};
    try_to_tell(text);
  };
  return terms;
}

Error TurnWait::lost_at_once() {
  return {Errc::session_lost, "no answer from the store in time"};
}

bool TurnWait::waits_for_room(const Error& error) {
  if (!machine::is_store_full(error) || only_once() || over()) return false;
  if (!std::exchange(told_full_, true) && !quiet_) {
    remark("the store is full (" + error.message + "); waiting for room");
  }
  return terms().pause(std::chrono::seconds(1)).has_value() && !over();
}

bool TurnWait::starts_over(const Error& error) {
  if (waits_for_room(error)) return true;
  if (error.code != Errc::session_lost || only_once() || over()) return false;
  after_outage_ = lost_place_ = true;
  if (!quiet_) {
    remark("lost the place in the queue for " + what_ + " (" + error.message + "); queueing again");
  }
  std::this_thread::sleep_for(kPause);
  return true;
}

}  // namespace conclave::cli
