#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/store/types.h"

namespace conclave {

// An event in a client or in one of its sessions, meant for the application's log.
// ClientOptions::on_event receives these events. Later releases may add kinds.
struct ClientEvent {
  enum class Kind : std::uint8_t {
    connected,     // an endpoint has answered on a new connection
    disconnected,  // a connection broke, could not be made, or was abandoned by the client
    retry,         // a request has failed, and is sent again
    session_opened,
    session_in_jeopardy,  // no renewal has succeeded for half the TTL
    session_safe,         // a renewal has succeeded after session_in_jeopardy
    session_lost,         // not reported for a session that you have closed
    // The cluster keeps refusing a request, and an operator must act: a permission is missing (the
    // message names it), the login is wrong, or the store is full. Recipes such as a Registration
    // keep retrying meanwhile. The event is sent at the third refusal, and then every 5 min.
    refused,
  };
  Kind kind = Kind::connected;
  std::string endpoint{};  // empty in session events and in `refused` events
  LeaseId lease = 0;       // the session's lease; 0 in other events
  // A line for the log that says what happened and why. Its wording may change.
  std::string message{};
};

// Counts what a client has done since its creation, for your metrics. No counter ever decreases.
struct ClientCounters {
  std::int64_t calls = 0;  // requests finished for you or for a recipe, excluding lease renewals
  std::int64_t failed_calls = 0;
  std::int64_t retries = 0;        // attempts beyond the first of each request
  std::int64_t reconnections = 0;  // connections beyond the first to each endpoint
  std::int64_t lost_sessions = 0;
  std::int64_t acquisitions = 0;  // locks, permits and leaderships that were granted
  Duration time_waiting{};        // time spent waiting for locks etc., added when any wait ends
  Duration time_holding{};        // time spent holding locks etc., added at each release or loss
};

// The interface through which recipes report events and metrics to their client. Only recipes call
// it, and only on the store's executor.
class Monitor {
 public:
  virtual ~Monitor() = default;
  virtual void report(const ClientEvent& event) = 0;
  virtual void count_wait(Duration waited, bool was_granted) = 0;
  virtual void count_hold(Duration held) = 0;
};

}  // namespace conclave
