#include "conclave/client/core/client_monitor.h"

#include <algorithm>
#include <set>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/client/core/key_namespace.h"

namespace conclave::client {
namespace {

// After this long without a retry, the next retry belongs to a new fault and is reported at once.
constexpr Duration kRetryCalm = std::chrono::seconds(10);

// A single refusal is not reported: the caller sees the error, or a recipe is testing a permission.
constexpr std::int64_t kRefusalsUntilEvent = 3;
// Each refusal is reported once per period, and a period has at most kRefusalEventsMax reports.
constexpr Duration kRefusalPeriod = std::chrono::minutes(5);
constexpr std::int64_t kRefusalEventsMax = 10;
constexpr std::size_t kCountedRefusalsMax = 1000;

bool needs_a_person(const Error& error) {
  return error.code == Errc::permission_denied || error.code == Errc::resource_exhausted ||
         error.code == Errc::invalid_argument || error.code == Errc::corrupt ||
         error.reason == ErrorReason::login_refused;
}

std::string range_in_words(const std::string& key, const std::string& end) {
  if (end.empty()) return "the key " + shell_word(key);
  if (end == prefix_end(key)) return "the prefix " + shell_word(key);
  return formatted("the keys from {} to {}", shell_word(key), shell_word(end));
}

// A recipe may use new keys for each attempt. List their prefixes, so that retries give equal text.
void add_needed_permissions(const etcdserverpb::TxnRequest& txn,
                            std::set<std::string>& permissions) {
  const auto add = [&permissions](const char* access, const std::string& key,
                                  const std::string& end) {
    const std::string prefix = key.substr(0, key.rfind('/') + 1);
    const bool has_prefix = end.empty() && !prefix.empty();
    permissions.insert(access +
                       (has_prefix ? "keys in " + shell_word(prefix) : range_in_words(key, end)));
  };
  for (const auto& compare : txn.compare()) add("read ", compare.key(), compare.range_end());
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& step : *branch) {
      const auto& read = step.request_range();
      const auto& erase = step.request_delete_range();
      if (step.has_request_range()) add("read ", read.key(), read.range_end());
      if (step.has_request_put()) add("write ", step.request_put().key(), {});
      if (step.has_request_delete_range()) add("write ", erase.key(), erase.range_end());
      if (step.has_request_txn()) add_needed_permissions(step.request_txn(), permissions);
    }
  }
}

// The store does not say which permission is missing, so this lists all that the request needs.
std::set<std::string> needed_permissions(std::string_view method, const std::string& request) {
  std::set<std::string> permissions;
  if (etcdserverpb::RangeRequest read; method == "Range" && read.ParseFromString(request)) {
    permissions.insert("read " + range_in_words(read.key(), read.range_end()));
  } else if (etcdserverpb::PutRequest put; method == "Put" && put.ParseFromString(request)) {
    permissions.insert("write " + range_in_words(put.key(), {}));
  } else if (etcdserverpb::DeleteRangeRequest erase;
             method == "DeleteRange" && erase.ParseFromString(request)) {
    permissions.insert("write " + range_in_words(erase.key(), erase.range_end()));
  } else if (etcdserverpb::TxnRequest txn; method == "Txn" && txn.ParseFromString(request)) {
    add_needed_permissions(txn, permissions);
  } else if (method == "LeaseKeepAlive" || method == "LeaseRevoke") {
    permissions.insert("write every key that the session holds");
  }
  return permissions;
}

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
  report({.kind = ClientEvent::Kind::connected,
          .endpoint = endpoint,
          .message = (is_reconnection ? "connected again to " : "connected to ") + endpoint});
}

void ClientMonitor::disconnected(const std::string& endpoint, std::string_view why) {
  report({.kind = ClientEvent::Kind::disconnected,
          .endpoint = endpoint,
          .message = formatted("disconnected from {}: {}", endpoint, why)});
}

void ClientMonitor::could_not_connect(const std::string& endpoint, const std::string& message) {
  report({.kind = ClientEvent::Kind::disconnected, .endpoint = endpoint, .message = message});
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
  std::string message = formatted("retrying {} after a failure at {}: {}",
                                  method.substr(method.rfind('/') + 1), endpoint, why);
  if (const std::int64_t others = std::exchange(unreported_retries_, 0); others > 0) {
    message += formatted(" (retries not reported since the last such event: {})", others);
  }
  listener_({.kind = ClientEvent::Kind::retry, .endpoint = endpoint, .message = message});
}

void ClientMonitor::failed(std::string_view method, const std::string& request,
                           const Error& error) {
  if (!listener_ || !needs_a_person(error)) return;
  if (const Instant now = executor_->now(); now >= refusal_period_ends_at_) {
    refusal_period_ends_at_ = now + kRefusalPeriod;
    refusals_.clear();
    refusal_events_ = 0;
  }
  std::string message = "the cluster keeps refusing a request: " + error.message;
  if (error.reason == ErrorReason::missing_right) {
    // Permissions apply to full keys, so add the namespace to the request's keys.
    const auto permissions =
        needed_permissions(method.substr(method.rfind('/') + 1),
                           request_in_namespace(key_namespace_, method, request).value_or(request));
    if (!permissions.empty())
      message += "; the user needs permission to " + joined(permissions, ", and to ");
  }
  if (refusals_.size() >= kCountedRefusalsMax && !refusals_.contains(message)) return;
  if (++refusals_[message] != kRefusalsUntilEvent || ++refusal_events_ > kRefusalEventsMax) return;
  if (refusal_events_ == kRefusalEventsMax)
    message += " (further refusals are not reported for up to 5 min)";
  listener_({.kind = ClientEvent::Kind::refused, .message = printable(std::move(message))});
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
