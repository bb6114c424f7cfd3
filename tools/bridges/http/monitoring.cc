#include "conclave/http/monitoring.h"

#include <utility>

namespace conclave::http {

Response metrics_page(const Server& server, const Monitor& monitor) {
  MetricsText text;
  if (monitor.metrics) monitor.metrics(text);
  server.add_metrics(text);
  return {
      200, {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}}, Body::of(text.take())};
}

Handler with_monitoring(const Server& server, Monitor monitor, Handler rest) {
  return [&server, monitor = std::move(monitor), rest = std::move(rest)](const Request& request,
                                                                         const Reply& reply) {
    if (request.path != "/health" && request.path != "/metrics") {
      if (rest) return rest(request, reply);
      return reply.send(text_response(404, "this port serves /health and /metrics"));
    }
    if (request.method != "GET") {
      return reply.send(
          text_response(405, request.path + " takes GET").with_header("Allow", "GET, HEAD"));
    }
    if (request.path == "/metrics") return reply.send(metrics_page(server, monitor));
    const auto [is_up, reason, is_current] = monitor.health ? monitor.health() : Health{};
    const bool serves = is_up && (is_current || !request.parameter("current"));
    reply.send(json_object_response(serves ? 200 : 503,
                                    {{"health", serves ? "true" : "false"}, {"reason", reason}}));
  };
}

}  // namespace conclave::http
