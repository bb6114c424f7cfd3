#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/metrics.h"
#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/registry/directory_view.h"
#include "conclave/tls/files.h"
#include "conclave/xds/ads.h"

namespace conclave::xds {

struct XdsOptions {
  Url url{"http", "127.0.0.1", 0};  // its scheme follows from `tls`
  std::optional<tls::Files> tls{};  // the files are read again when they change
  AdsLimits limits{};
};

// Serves Ads (ads.h) with gRPC's library, on one thread.
//
// Threads: bind(), start() and the destructor from one thread; the rest from any.
class XdsServer {
 public:
  // Connections are refused until start(), so that clients keep what they have or go to another
  // bridge. Errors: io, naming the address or the TLS file.
  static Result<std::unique_ptr<XdsServer>> bind(XdsOptions options);
  ~XdsServer();

  // With the port that the system chose, if 0 was asked for.
  Url url() const;
  // Errors: io, if another process listens on the port by now.
  Result<void> start(std::shared_ptr<const DirectoryView> view);
  // Only after start().
  void show(std::shared_ptr<const DirectoryView> view);

  // For the operator; see Ads.
  std::vector<std::string> take_notes();
  void add_metrics(MetricsText& text) const;

 private:
  class Loop;
  explicit XdsServer(std::unique_ptr<Loop> loop);

  std::unique_ptr<Loop> loop_;
};

}  // namespace conclave::xds
