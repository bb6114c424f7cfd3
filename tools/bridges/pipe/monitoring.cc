#include "conclave/pipe/monitoring.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::pipe_bridge {
namespace {

// This is below the limit for warnings, so that events never crowd a warning out.
constexpr std::size_t kEventBacklogMaxBytes = std::size_t{256} << 10;

const char* word_for_kind(ClientEvent::Kind kind) {
  switch (kind) {
    case ClientEvent::Kind::connected:
      return "connected";
    case ClientEvent::Kind::disconnected:
      return "disconnected";
    case ClientEvent::Kind::retry:
      return "retry";
    case ClientEvent::Kind::session_opened:
      return "session_opened";
    case ClientEvent::Kind::session_in_jeopardy:
      return "session_in_jeopardy";
    case ClientEvent::Kind::session_safe:
      return "session_safe";
    case ClientEvent::Kind::refused:
      return "refused";
    case ClientEvent::Kind::session_lost:
      break;
  }
  return "session_lost";
}

}  // namespace

Result<void> EventLog::subscribe(Calls& calls, const Call& call, const Request& request) {
  if (Result<void> good = request.check(); !good) return good;
  is_wanted_ = true;
  calls.answer(call, Json::object());
  return {};
}

void EventLog::report(const ClientEvent& event) {
  if (!is_wanted_) return;
  if (output_.backlog_bytes() > kEventBacklogMaxBytes) {
    ++dropped_;
    return;
  }
  Json message{{"event", "log"}, {"kind", word_for_kind(event.kind)}, {"message", event.message}};
  if (!event.endpoint.empty()) message["endpoint"] = event.endpoint;
  if (event.lease != 0) message["lease"] = hex(static_cast<std::uint64_t>(event.lease));
  if (dropped_ > 0) message["dropped"] = std::exchange(dropped_, 0);
  output_.send(message);
}

Result<void> read_counters(Calls& calls, const Call& call, const Request& request) {
  if (Result<void> good = request.check(); !good) return good;
  const ClientCounters counters = calls.counters();
  calls.answer(call,
               Json{{"calls", counters.calls},
                    {"failed_calls", counters.failed_calls},
                    {"retries", counters.retries},
                    {"reconnections", counters.reconnections},
                    {"lost_sessions", counters.lost_sessions},
                    {"acquisitions", counters.acquisitions},
                    {"time_waiting_ns", std::chrono::nanoseconds(counters.time_waiting).count()},
                    {"time_holding_ns", std::chrono::nanoseconds(counters.time_holding).count()}});
  return {};
}

}  // namespace conclave::pipe_bridge
