#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/store/executor.h"
#include "conclave/store/monitor.h"

namespace conclave::client {

// Keeps a client's counters, and builds its events' messages. Without a listener it only counts.
//
// Threads: the executor's tasks; counters() from any thread.
class ClientMonitor final : public Monitor {
 public:
  // Is called in the middle of the client's work, so it must not use the client. May be empty.
  using Listener = std::function<void(const ClientEvent&)>;

  ClientMonitor(const Executor& executor, Listener listener, std::string key_namespace = {})
      : executor_(&executor),
        listener_(std::move(listener)),
        key_namespace_(std::move(key_namespace)) {}

  void report(const ClientEvent& event) override;
  void count_wait(Duration waited, bool was_granted) override;
  void count_hold(Duration held) override;

  void count_call(bool has_failed);
  void count_reconnection() { ++reconnections_; }
  void connected(const std::string& endpoint, bool is_reconnection);
  void disconnected(const std::string& endpoint, std::string_view why);
  void could_not_connect(const std::string& endpoint, const std::string& message);
  // Counts every retry. An outage causes thousands, so only some become events: the first, and then
  // one after each pause. The pauses grow from 1 s to 30 s.
  void retried(std::string_view method, const std::string& endpoint, std::string_view why);
  // Call this for every failed request, watch and renewal. A repeated refusal becomes an event, so
  // that no recipe can retry silently. `request` is the wire message of `method`.
  void failed(std::string_view method, const std::string& request, const Error& error);

  ClientCounters counters() const;

 private:
  using Count = std::atomic<std::int64_t>;

  const Executor* executor_;
  Listener listener_;
  std::string key_namespace_;

  Backoff retry_event_pauses_{std::chrono::seconds(1), std::chrono::seconds(30)};
  Instant next_retry_event_at_{};
  Instant retried_at_{};
  std::int64_t unreported_retries_ = 0;

  // How often each refusal has occurred in the current period, and how many were reported.
  std::map<std::string, std::int64_t> refusals_;
  std::int64_t refusal_events_ = 0;
  Instant refusal_period_ends_at_ = Instant::min();

  Count calls_ = 0;
  Count failed_calls_ = 0;
  Count retries_ = 0;
  Count reconnections_ = 0;
  Count lost_sessions_ = 0;
  Count acquisitions_ = 0;
  std::atomic<Duration> time_waiting_ = Duration::zero();
  std::atomic<Duration> time_holding_ = Duration::zero();
};

}  // namespace conclave::client
