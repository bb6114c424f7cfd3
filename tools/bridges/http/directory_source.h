#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/outage_report.h"

namespace conclave::http {

// Follows the service registry for a bridge, and provides the bridge's /health and /metrics.
//
// Call open() and set_ready() on one thread. The monitor may be used on any thread. Stop the server
// that uses the monitor before you destroy this object.
class DirectorySource {
 public:
  // `log` must outlive this object. `own_metrics`, if given, adds metrics to /metrics.
  explicit DirectorySource(const OperatorLog& log,
                           std::function<void(MetricsText&)> own_metrics = {})
      : log_(log), own_metrics_(std::move(own_metrics)) {}

  Monitor monitor() const;
  // Serves /health and /metrics at `url`, if given, for a bridge that has no HTTP server.
  Result<void> serve_monitor(const std::optional<Url>& url);
  // Blocks until the registry has been read, and from then on logs outages and missing instances.
  // Fails if Directory::open() returns a permanent error, or if a stop is requested first.
  Result<void> open(Store& store, const DirectoryOptions& options, const std::stop_token& stop);
  const Directory& directory() const { return directory_.value(); }
  // Makes /health succeed. Call it after open(), when the bridge can answer its clients.
  void set_ready() { ready_ = &directory_.value(); }

 private:
  Health health() const;
  void add_metrics(MetricsText& text) const;

  const OperatorLog& log_;
  const std::function<void(MetricsText&)> own_metrics_;
  std::optional<Directory> directory_;
  std::optional<DirectoryReporter> reporter_;
  std::atomic<const Directory*> ready_ = nullptr;
  std::unique_ptr<Server> server_;  // declared last, because its handler uses the other members
};

}  // namespace conclave::http
