#include "conclave/cli/verbs/serving.h"

#include <string>
#include <utility>

#include <sys/resource.h>

#include "conclave/runner/supervisor/signals.h"
#include "conclave/setup/revocation_follower.h"
#include "conclave/tls/revocation_gate.h"

namespace conclave::cli {

Result<Url> listen_url(const Arguments& arguments, TextFlag flag) {
  const std::string text = arguments.get(flag);
  Result<Url> url = parse_url((text.starts_with(':') ? "http://0.0.0.0" : "http://") + text);
  if (url) return url;
  return usage_error(dashed(flag) + ": \"" + text +
                     "\" is not of the form HOST:PORT, as 127.0.0.1:8080");
}

Result<http::ServerOptions> listener_options(const Arguments& arguments) {
  const Result<Url> url = listen_url(arguments);
  if (!url) return url.error();
  const bool trusts_network = arguments.get(kTrustNetworkFlag);
  if (!arguments.has(kCertFileFlag) && !arguments.has(kKeyFileFlag) &&
      !arguments.has(kTrustedCaFileFlag)) {
    return http::ServerOptions{.url = *url, .trusts_network = trusts_network};
  }
  tls::Files files{.certificate = arguments.get(kCertFileFlag),
                   .private_key = arguments.get(kKeyFileFlag),
                   .trusted_ca = arguments.get(kTrustedCaFileFlag),
                   .require_client_certificate = arguments.has(kTrustedCaFileFlag)};
  if (files.certificate.empty() || files.private_key.empty()) {
    return usage_error("TLS needs both --cert-file and --key-file");
  }
  if (files.require_client_certificate && files.trusted_ca.empty()) {
    return usage_error("--trusted-ca-file names no file");
  }
  if (files.require_client_certificate) files.revocations = std::make_shared<tls::RevocationGate>();
  files.on_refused = [](const std::string& why) { say(why); };
  return http::ServerOptions{
      .url = *url, .tls = std::move(files), .trusts_network = trusts_network};
}

Result<std::optional<Url>> metrics_url(const Arguments& arguments) {
  if (!arguments.has(kListenMetricsFlag)) return std::optional<Url>();
  const Result<Url> url = listen_url(arguments, kListenMetricsFlag);
  if (!url) return url.error();
  return std::optional(*url);
}

http::OperatorLog operator_log(const Arguments& arguments) {
  return arguments.get(kQuietFlag) ? http::OperatorLog{.warn = say} : http::OperatorLog{say, say};
}

int run_serving(const Arguments& arguments, const StoppableWork& serve,
                const http::ServerOptions& listener, const std::string& copy,
                std::atomic<bool>* knows_revocations) {
  // Each client has a connection, and one Prometheus with many services needs more than the usual
  // soft limit of 1,024.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  ignore_broken_pipes();
  if (!listener.tls || !listener.tls->revocations) return run_until_signal(arguments, serve);
  return run_until_signal(arguments, [&, &tls = *listener.tls](Client& client, const auto& stop) {
    std::atomic<bool> may_start = knows_revocations != nullptr;
    const auto follower = setup::follow_revocations(
        client, tls, copy, knows_revocations != nullptr ? *knows_revocations : may_start, stop);
    setup::await_revocations(may_start, stop);
    return stop.stop_requested() ? 0 : serve(client, stop);
  });
}

}  // namespace conclave::cli
