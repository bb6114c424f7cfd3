#pragma once

#include <functional>
#include <string>

#include "conclave/base/metrics.h"
#include "conclave/http/server.h"

namespace conclave::http {

// The log that a bridge writes for its operator. Both functions may be called on any thread.
struct OperatorLog {
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  std::function<void(const std::string&)> inform = [](const std::string&) {};  // logs normal events
};

struct Health {
  // True if clients should use this bridge. It stays true while the bridge serves its last view
  // during an outage of the store. Otherwise a load balancer would remove all bridges at once.
  bool serves = true;
  std::string reason{};    // a description of any problem; it can be set while `serves` is true
  bool is_current = true;  // false if another bridge may have newer data
};

// The callbacks behind a bridge's /health and /metrics. Both are optional, run on the server's
// thread, and must not block.
struct Monitor {
  std::function<Health()> health{};
  std::function<void(MetricsText& text)> metrics{};
};

Response metrics_page(const Server& server, const Monitor& monitor);

// Returns a handler for the two paths below. Other requests go to `rest`, or get 404 if `rest` is
// empty.
//   /health    returns 200 or 503, with a body such as {"health":"true","reason":""} as in etcd.
//              With ?current, it also returns 503 while Health::is_current is false.
//   /metrics   returns the metrics of `monitor` and `server` in Prometheus's text format.
Handler with_monitoring(const Server& server, Monitor monitor, Handler rest = {});

}  // namespace conclave::http
