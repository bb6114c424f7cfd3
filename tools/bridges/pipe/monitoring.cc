#include "conclave/pipe/monitoring.h"

#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/printing.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/mutex.h"

namespace conclave::pipe_bridge {
namespace {

// Lower than the backlog limit for warnings, so that log events never displace a warning.
constexpr std::size_t kEventBacklogMaxBytes = std::size_t{256} << 10;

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
  Json message{{"event", "log"}, {"kind", enumerator_name(event.kind)}, {"message", event.message}};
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

Result<void> read_locks(Calls& calls, const Call& call, Request& request) {
  const std::string prefix = request.text("prefix").value_or("");
  if (Result<void> good = request.check(); !good) return good;
  calls.answer_with(call, [prefix](Store& store) -> Result<Json> {
    const Result<LockList> list = list_locks(store, prefix);
    if (!list) return list.error();
    Json rows = Json::array();
    for (const ListedQueue& lock : list->queues) {
      if (lock.kind != QueueKind::lock) continue;
      for (const Contender& one : lock.queue.contenders) {
        const HolderInfo info = one.info.value_or(HolderInfo());
        rows.push_back({lock.name, one.fence.revision, one.holds, one.shared, info.host, info.pid,
                        info.label, static_cast<double>(info.since_ms) / 1000});
      }
    }
    return Json{{"locks", std::move(rows)}};
  });
  return {};
}

Result<void> break_lock(Calls& calls, const Call& call, Request& request) {
  const std::string name = request.needed_text("name");
  const Fence fence{request.needed_number("fence")};
  const bool force = request.flag("force");
  if (Result<void> good = request.check(); !good) return good;
  calls.answer_with(call, [name, fence, force, stop = call.stop](Store& store) -> Result<Json> {
    const auto broken = Mutex::break_holder(store, name, fence, {.force = force, .stop = stop});
    if (!broken && broken.error().code != Errc::not_held) return broken.error();
    return Json{{"broken", broken.has_value()}};
  });
  return {};
}

}  // namespace conclave::pipe_bridge
