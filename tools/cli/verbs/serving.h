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

// What the verbs that serve have in common: their flags, and the way they run and end.

inline constexpr TextFlag kListenFlag{"listen", ValueKind::word};
constexpr Flag listen_row(std::string_view fallback) {
  return {kListenFlag, {.fallback = fallback, .help = "HOST:PORT to serve on"}};
}
// TLS for the verb's own clients, by the names that conclaved has for it. --cert, --key and
// --cacert are for the connection to the store.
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
// For a verb whose own protocol is not HTTP.
inline constexpr TextFlag kListenMetricsFlag{"listen-metrics", ValueKind::word};
inline constexpr Flag kListenMetricsRow{kListenMetricsFlag,
                                        {.help = "HOST:PORT for /health and /metrics"}};

// From --listen and the three flags of TLS. ":PORT" means every address; with port 0 the system
// chooses one. Errors: invalid_argument, naming the flag.
Result<http::ServerOptions> listener_options(const Arguments& arguments);
// The address of --listen alone, and that of --listen-metrics if it is given. Errors: as above.
Result<Url> listen_url(const Arguments& arguments, TextFlag flag = kListenFlag);
Result<std::optional<Url>> metrics_url(const Arguments& arguments);
// Writes to stderr; with --quiet, only the warnings.
http::OperatorLog operator_log(const Arguments& arguments);

// run_until_signal() for a verb that serves. Start servers inside `serve`, and stop them there.
// If `listener` checks certificates, it gets the cluster's revocations, kept beside `copy`. `serve`
// starts once they are known, unless it passes `knows_revocations` and waits for that by itself.
int run_serving(const Arguments& arguments, const StoppableWork& serve,
                const http::ServerOptions& listener = {}, const std::string& copy = "",
                std::atomic<bool>* knows_revocations = nullptr);

// The whole of a bridge's verb: runs `serve` with the options that were parsed from the flags.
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
