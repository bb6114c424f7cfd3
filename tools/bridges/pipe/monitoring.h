#pragma once

#include <cstdint>

#include "conclave/pipe/calls.h"
#include "conclave/store/monitor.h"

namespace conclave::pipe_bridge {

// Forwards the client's events to the program, if it has subscribed to them. While the program is
// too far behind in reading, events are dropped and counted. The EventLog must outlive the client.
class EventLog {
 public:
  explicit EventLog(Output& output) : output_(output) {}

  // Handles the operation `log`. If it returns an error, the caller must send the reply.
  Result<void> subscribe(Calls& calls, const Call& call, const Request& request);
  void report(const ClientEvent& event);

 private:
  Output& output_;
  bool is_wanted_ = false;
  std::int64_t dropped_ = 0;  // the number of events dropped since the last event was sent
};

// These handle `counters`, `locks` and `break`. On an error, the caller must send the reply.
Result<void> read_counters(Calls& calls, const Call& call, const Request& request);
Result<void> read_locks(Calls& calls, const Call& call, Request& request);
Result<void> break_lock(Calls& calls, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
