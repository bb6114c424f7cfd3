#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string_view>

#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"
#include "conclave/registry/directory.h"

namespace conclave::cli {

// What the verbs that serve have in common: flags, the way they run and end, /health and /metrics.

// TLS for the verb's own clients, by the names that conclaved has for it. --cert, --key and
// --cacert are for the connection to the store.
inline constexpr Flag kCertFileFlag{
    .name = "cert-file",
    .kind = FlagKind::text,
    .help = "PEM file: serve with TLS and this certificate; read again when it changes",
    .input = InputKind::path};
inline constexpr Flag kKeyFileFlag{.name = "key-file",
                                   .kind = FlagKind::text,
                                   .help = "PEM file: the key of --cert-file",
                                   .input = InputKind::path};
inline constexpr Flag kTrustedCaFileFlag{
    .name = "trusted-ca-file",
    .kind = FlagKind::text,
    .help = "PEM file: serve only clients with a certificate of this authority",
    .input = InputKind::path};
// For a verb whose own protocol is not HTTP.
inline constexpr Flag kListenMetricsFlag{.name = "listen-metrics",
                                         .kind = FlagKind::text,
                                         .help = "HOST:PORT for /health and /metrics",
                                         .input = InputKind::word};

// The HOST:PORT of a flag. ":PORT" means every address; with port 0 the system chooses one.
// Errors: invalid_argument, naming the flag.
Result<Url> listen_url(const Arguments& arguments, std::string_view flag);
// The three flags of TLS; nullopt if none is given. Errors: invalid_argument, naming the flag.
Result<std::optional<tls::Files>> listen_tls(const Arguments& arguments);
// Binds the address of `flag`, and lets the process open as many files as it may. Errors: as above;
// io, naming the address or the file.
Result<std::unique_ptr<http::Server>> bind_http(const Arguments& arguments, std::string_view flag,
                                                std::optional<tls::Files> tls);

// Connects to the store and calls `serve`, which returns the exit status, at the latest once
// `stop` is requested. A signal does that, and then ends the process. Call it while the process
// has one thread: start servers inside `serve`, and stop them there.
int run_serving(const Arguments& arguments,
                const std::function<int(Client& client, const std::stop_token& stop)>& serve);
// Blocks until a stop is requested.
void wait_for_stop(const std::stop_token& stop);

// /health and /metrics of a bridge that shows the registry: not healthy before the first view.
// Thread-safe. It must outlive the server.
class DirectoryMonitor {
 public:
  // The monitor tells of the directory for as long as the result lives.
  [[nodiscard]] std::shared_ptr<void> show(const Directory& directory);
  // `more` adds the bridge's own metrics; may be empty.
  http::Monitor monitor(std::function<void(MetricsText&)> more = {}) const;

 private:
  http::Health health() const;
  void add_metrics(MetricsText& text) const;

  mutable std::mutex mutex_;
  const Directory* directory_ = nullptr;
};

}  // namespace conclave::cli
