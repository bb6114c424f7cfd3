#include "conclave/client/core/client_monitor.h"

#include <algorithm>

namespace conclave::client {
namespace {

// After this long without a retry, the next retry belongs to a new fault and is reported at once.
constexpr Duration kRetryCalm = std::chrono::seconds(10);

// Stops at the largest value that Duration can hold, because the counters must never decrease.
void add_time(std::atomic<Duration>& total, Duration more) {
  const Duration before = total;
  total = before + std::clamp(more, Duration::zero(), Duration::max() - before);
}

}  // namespace

void ClientMonitor::report(const ClientEvent& event) {
  if (event.kind == ClientEvent::Kind::session_lost) ++lost_sessions_;
  if (listener_) listener_(event);
}

void ClientMonitor::count_wait(Duration waited, bool was_granted) {
  add_time(time_waiting_, waited);
  if (was_granted) ++acquisitions_;
}

void ClientMonitor::count_hold(Duration held) {
  add_time(time_holding_, held);
}

void ClientMonitor::count_call(bool has_failed) {
  ++calls_;
  if (has_failed) ++failed_calls_;
}

void ClientMonitor::connected(const std::string& endpoint, bool is_reconnection) {
  if (is_reconnection) ++reconnections_;
  if (!listener_) return;
  listener_({.kind = ClientEvent::Kind::connected,
             .endpoint = endpoint,
             .message = (is_reconnection ? "connected again to " : "connected to ") + endpoint});
}

void ClientMonitor::disconnected(const std::string& endpoint, std::string_view why) {
  if (!listener_) return;
  listener_({.kind = ClientEvent::Kind::disconnected,
             .endpoint = endpoint,
             .message = "disconnected from " + endpoint + ": " + std::string(why)});
}

void ClientMonitor::could_not_connect(const std::string& endpoint, const std::string& message) {
  if (!listener_) return;
  listener_({.kind = ClientEvent::Kind::disconnected, .endpoint = endpoint, .message = message});
}

void ClientMonitor::retried(std::string_view method, const std::string& endpoint,
                            std::string_view why) {
  ++retries_;
  if (!listener_) return;
  const Instant now = executor_->now();
  if (now - std::exchange(retried_at_, now) >= kRetryCalm) {
    retry_event_pauses_.reset();
  } else if (now < next_retry_event_at_) {
    ++unreported_retries_;
    return;
  }
  next_retry_event_at_ = now + retry_event_pauses_.next();
  std::string message = "retrying " + std::string(method.substr(method.rfind('/') + 1)) +
                        " after a failure at " + endpoint + ": " + std::string(why);
  if (const std::int64_t others = std::exchange(unreported_retries_, 0); others > 0) {
    message += " (retries not reported since the last such event: " + std::to_string(others) + ")";
  }
  listener_({.kind = ClientEvent::Kind::retry, .endpoint = endpoint, .message = message});
}

ClientCounters ClientMonitor::counters() const {
  // Reading the failures before the calls keeps failed_calls at or below calls.
  const std::int64_t failed_calls = failed_calls_;
  return {.calls = calls_,
          .failed_calls = failed_calls,
          .retries = retries_,
          .reconnections = reconnections_,
          .lost_sessions = lost_sessions_,
          .acquisitions = acquisitions_,
          .time_waiting = time_waiting_,
          .time_holding = time_holding_};
}

}  // namespace conclave::client
