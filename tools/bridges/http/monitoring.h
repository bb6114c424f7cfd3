#pragma once

#include <functional>
#include <string>

#include "conclave/base/metrics.h"
#include "conclave/http/server.h"

namespace conclave::http {

// Where a bridge writes lines for its operator. Both may be called on any thread.
struct OperatorLog {
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  std::function<void(const std::string&)> inform = [](const std::string&) {};  // of normal events
};

struct Health {
  // Whether clients should come here. A bridge that serves its last view says yes: a balancer
  // would otherwise take out all bridges at once when the store is unreachable.
  bool serves = true;
  std::string reason{};    // what is wrong, also if it serves
  bool is_current = true;  // false: another bridge may know better
};

// What a bridge tells of itself. Both are called on the server's thread, and must not block.
// Either may be empty.
struct Monitor {
  std::function<Health()> health{};
  std::function<void(MetricsText& text)> metrics{};
};

// The metrics of the monitor and of `server`, for Prometheus.
Response metrics_page(const Server& server, const Monitor& monitor);

// A handler that answers these two, and gives all other requests to `rest` (empty: 404):
//   /health    200 or 503, {"health":"true","reason":""}, as the store's members do
//             With ?current, also 503 while the bridge is not current.
//   /metrics   those of the monitor and of `server`, for Prometheus
Handler with_monitoring(const Server& server, Monitor monitor, Handler rest = {});

}  // namespace conclave::http
