#include "conclave/xds/bridge.h"

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/http/directory_source.h"

namespace conclave::xds {

Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop) {
  const auto bound = XdsServer::bind(options.server);
  if (!bound) return bound.error();
  XdsServer& server = **bound;
  http::DirectorySource source;
  const auto pages = http::serve_monitoring(
      options.metrics_url,
      source.monitor([&server](MetricsText& text) { server.add_metrics(text); }), options.log);
  if (!pages) return pages.error();
  const Result<const Directory*> opened = source.open(store, options.directory, options.log, stop);
  if (!opened || *opened == nullptr) return opened ? Result<void>() : opened.error();
  const Directory& directory = **opened;
  std::shared_ptr<const DirectoryView> view = directory.view();
  if (Result<void> started = server.start(view); !started) return started;
  source.set_ready();
  // On a thread of its own, so that a full stderr holds up no client.
  const std::jthread notes([&](const std::stop_token& end) {
    for (bool goes_on = true; goes_on;) {
      goes_on = sleep_for(std::chrono::milliseconds(250), end);
      for (const std::string& line : server.take_notes()) options.log.warn(line);
    }
  });
  options.log.inform("serves xDS on " + server.url().address());
  while (!stop.stop_requested()) {
    auto next = directory.next(view, stop);
    if (!next) break;
    view = *std::move(next);
    server.show(view);
  }
  return {};
}

}  // namespace conclave::xds
