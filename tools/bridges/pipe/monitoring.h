#pragma once

#include <cstdint>

#include "conclave/pipe/calls.h"
#include "conclave/store/monitor.h"

namespace conclave::pipe_bridge {

// Passes the client's events on to a sender that has asked for them. While the reader is behind,
// events are dropped and counted. It must outlive the client.
class EventLog {
 public:
  explicit EventLog(Output& output) : output_(output) {}

  // The operation `log`. After an error the call has yet to be answered.
  Result<void> subscribe(Calls& calls, const Call& call, const Request& request);
  void report(const ClientEvent& event);

 private:
  Output& output_;
  bool is_wanted_ = false;
  std::int64_t dropped_ = 0;  // since the last event that was sent
};

// The operations `counters`, `locks` and `break`. After an error the call has yet to be answered.
Result<void> read_counters(Calls& calls, const Call& call, const Request& request);
Result<void> read_locks(Calls& calls, const Call& call, Request& request);
Result<void> break_lock(Calls& calls, const Call& call, Request& request);

}  // namespace conclave::pipe_bridge
