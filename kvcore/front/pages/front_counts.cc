#include "conclave/front/pages/front_counts.h"

namespace conclave::front {

void FrontCounts::write_metrics(MetricsText& text) const {
  text.counter("conclave_connections_received_bytes_total", "Bytes received from clients.",
               received_bytes);
  text.counter("conclave_connections_sent_bytes_total", "Bytes sent to clients.", sent_bytes);
  text.counter("etcd_server_health_success",
               "Requests for /health that were answered with success.", found_healthy);
  text.counter("etcd_server_health_failures",
               "Requests for /health that were answered with a failure.", found_unhealthy);
  text.gauge("conclave_connections", "Open connections of clients.", open());
  text.gauge("conclave_client_memory_bytes", "Memory held for clients (--max-client-memory).",
             held_bytes);
  text.counter("conclave_connections_opened_total", "Connections opened by clients.", opened);
  text.begin("conclave_connections_cut_total", "counter",
             "Connections that this server refused or ended, by reason.");
  for (std::size_t i = 0; i < kCuts.size(); ++i) {
    text.add({{"reason", kCuts[i]}}, static_cast<double>(cuts_[i].load(std::memory_order_relaxed)));
  }
}

}  // namespace conclave::front
