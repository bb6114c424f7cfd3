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

// The registry as a bridge follows it, with the bridge's /health and /metrics.
//
// Threads: open() and set_ready() on one thread, the monitor on any. Lifetime: stop the server that
// uses the monitor before destroying this.
class DirectorySource {
 public:
  // `log` must outlive it. `own_metrics` adds those of the bridge, and may be empty.
  explicit DirectorySource(const OperatorLog& log,
                           std::function<void(MetricsText&)> own_metrics = {})
      : log_(log), own_metrics_(std::move(own_metrics)) {}

  Monitor monitor() const;
  // For a bridge whose own protocol is not HTTP: serves the monitor at `url`, if there is one.
  // Errors: those of Server.
  Result<void> serve_monitor(const std::optional<Url>& url);
  // Blocks until the registry has been read, and from then on reports outages and missing
  // instances. Errors: those of Directory::open() that waiting cannot cure; any, if a stop is
  // requested first.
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
  std::unique_ptr<Server> server_;  // last, because its handler uses the others
};

}  // namespace conclave::http
