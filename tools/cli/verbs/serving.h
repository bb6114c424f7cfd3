#pragma once

#include <atomic>
#include <optional>
#include <stop_token>
#include <string_view>

#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/until_signal.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"

namespace conclave::cli {

inline constexpr TextFlag kListenFlag{"listen", ValueKind::word};
constexpr Flag listen_row(std::string_view fallback) {
  return {kListenFlag, {.fallback = fallback, .help = "HOST:PORT to serve on"}};
}
// These flags configure TLS for the verb's own clients, and have the same names as in conclaved. In
// contrast, --cert, --key and --cacert configure the connection to the store.
inline constexpr TextFlag kCertFileFlag{"cert-file", ValueKind::path};
inline constexpr Flag kCertFileRow{
    kCertFileFlag,
    {.help = "PEM file: serve with TLS and this certificate; read again when it changes"}};
inline constexpr TextFlag kKeyFileFlag{"key-file", ValueKind::path};
inline constexpr Flag kKeyFileRow{kKeyFileFlag, {.help = "PEM file: the key of --cert-file"}};
inline constexpr TextFlag kTrustedCaFileFlag{"trusted-ca-file", ValueKind::path};
inline constexpr Flag kTrustedCaFileRow{
    kTrustedCaFileFlag,
    {.help = "PEM file: serve only clients with a certificate of this authority"}};
inline constexpr BooleanFlag kTrustNetworkFlag{"trust-network"};
inline constexpr Flag kTrustNetworkRow{
    kTrustNetworkFlag,
    {.help = "serve other machines that have no certificate; also CONCLAVE_TRUST_NETWORK=true",
     .has_variable = true}};
// A verb whose own protocol is not HTTP needs this flag to serve /health and /metrics.
inline constexpr TextFlag kListenMetricsFlag{"listen-metrics", ValueKind::word};
inline constexpr Flag kListenMetricsRow{kListenMetricsFlag,
                                        {.help = "HOST:PORT for /health and /metrics"}};

// Reads --listen, --trust-network and the three TLS flags. ":PORT" means all IPv4 addresses, and
// port 0 lets the system choose a port. Errors: invalid_argument, naming the flag.
Result<http::ServerOptions> listener_options(const Arguments& arguments);
// These functions parse --listen and --listen-metrics. Errors: invalid_argument.
Result<Url> listen_url(const Arguments& arguments, TextFlag flag = kListenFlag);
Result<std::optional<Url>> metrics_url(const Arguments& arguments);
// Returns a log that writes to stderr. With --quiet, it writes only warnings.
http::OperatorLog operator_log(const Arguments& arguments);

// Like run_until_signal(), for a verb that runs servers. `serve` must start and stop the servers.
// If `listener` checks client certificates, this call follows the cluster's list of revoked
// certificates, saves it in `copy`.revocations, and delays `serve` until the list is known. If you
// pass `knows_revocations`, `serve` starts without that delay and must check the flag itself.
int run_serving(const Arguments& arguments, const StoppableWork& serve,
                const http::ServerOptions& listener = {}, const std::string& copy = "",
                std::atomic<bool>* knows_revocations = nullptr);

// Implements a bridge's verb: runs `serve` with the parsed `options`, and returns the exit status.
template <class Options>
int run_bridge(const Arguments& arguments, const Result<Options>& options,
               Result<void> (*serve)(Store&, const Options&, const std::stop_token&)) {
  if (!options) return fail(options.error());
  http::ServerOptions listener;
  std::string copy;
  if constexpr (requires { options->listener.tls; }) listener = options->listener;
  if constexpr (requires { options->directory.copy; }) copy = options->directory.copy;
  const auto work = [&](Client& client, const std::stop_token& stop) {
    return exit_status_of(serve(client, *options, stop), stop);
  };
  return run_serving(arguments, work, listener, copy);
}

}  // namespace conclave::cli
