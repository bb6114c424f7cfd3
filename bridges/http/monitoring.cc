#include "conclave/http/monitoring.h"

#include <utility>

#include <nlohmann/json.hpp>

#include "conclave/base/text/utf8.h"

namespace conclave::http {
namespace {

Response health_page(const Monitor& monitor) {
  const Health health = monitor.health ? monitor.health() : Health{};
  const nlohmann::ordered_json page = {{"health", health.serves ? "true" : "false"},
                                       {"reason", as_utf8(health.reason)}};
  return json_response(health.serves ? 200 : 503, Body::of(page.dump() + "\n"));
}

}  // namespace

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
      Response refusal = text_response(405, request.path + " takes GET");
      refusal.headers.emplace_back("Allow", "GET, HEAD");
      return reply.send(std::move(refusal));
    }
    reply.send(request.path == "/health" ? health_page(monitor) : metrics_page(server, monitor));
  };
}

Result<std::unique_ptr<Server>> serve_monitoring(const std::optional<Url>& url, Monitor monitor,
                                                 const OperatorLog& log) {
  if (!url) return std::unique_ptr<Server>();
  auto server = Server::bind({.url = *url});
  if (!server) return server;
  const Result<void> started = (*server)->start(with_monitoring(**server, std::move(monitor)));
  if (!started) return started.error();
  log.inform("has /health and /metrics on " + (*server)->url().address());
  return server;
}

}  // namespace conclave::http
