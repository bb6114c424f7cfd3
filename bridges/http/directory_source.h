#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <stop_token>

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
  // Blocks until the registry has been read, and from then on reports outages and missing
  // instances. Errors: those of Directory::open() that waiting cannot cure; any, if a stop is
  // requested first.
  Result<void> open(Store& store, const DirectoryOptions& options, const OperatorLog& log,
                    const std::stop_token& stop);
  const Directory& directory() const { return directory_.value(); }
  // Makes /health succeed. Call it after open(), when the bridge can answer its clients.
  void set_ready() { ready_ = &directory_.value(); }
  // `more` adds the bridge's own metrics, and may be empty.
  Monitor monitor(std::function<void(MetricsText&)> more = {}) const;

 private:
  Health health() const;
  void add_metrics(MetricsText& text) const;

  std::optional<Directory> directory_;
  std::optional<DirectoryReporter> reporter_;
  std::atomic<const Directory*> ready_ = nullptr;
};

}  // namespace conclave::http
