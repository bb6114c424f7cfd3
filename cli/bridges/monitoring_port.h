#pragma once

#include <memory>
#include <utility>

#include "conclave/cli/bridges/serving.h"

namespace conclave::cli {

// Serves /health and /metrics at --listen-metrics for as long as the result lives; nullptr without
// that flag. Errors: those of bind_http().
inline Result<std::unique_ptr<http::Server>> serve_monitoring(const Arguments& arguments,
                                                              http::Monitor monitor) {
  if (!arguments.has("listen-metrics")) return std::unique_ptr<http::Server>();
  auto server = bind_http(arguments, "listen-metrics", std::nullopt);
  if (!server) return server;
  const Result<void> started =
      (*server)->start(http::with_monitoring(**server, std::move(monitor)));
  if (!started) return started.error();
  if (!arguments.is_set("quiet")) say("has /health and /metrics on " + (*server)->url().address());
  return server;
}

}  // namespace conclave::cli
