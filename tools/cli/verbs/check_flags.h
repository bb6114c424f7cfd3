#pragma once

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/health/check_options.h"

namespace conclave::cli {

// `register` and `elect` share these flags, which configure a health check.
inline constexpr RepeatedFlag kCheckFlag{"check", ValueKind::line};
inline constexpr NumberFlag kRiseFlag{"rise"};
inline constexpr NumberFlag kFallFlag{"fall"};
inline constexpr DurationFlag kCheckIntervalFlag{"check-interval"};
inline constexpr DurationFlag kCheckTimeoutFlag{"check-timeout"};
inline constexpr ListFlag kCheckStatusFlag{"check-status"};
inline constexpr RepeatedFlag kCheckHeaderFlag{"check-header"};
inline constexpr TextFlag kCheckCacertFlag{"check-cacert", ValueKind::path};
inline constexpr TextFlag kCheckServerNameFlag{"check-server-name"};
inline constexpr BooleanFlag kCheckInsecureFlag{"check-insecure"};
inline constexpr TextFlag kCheckCertFlag{"check-cert", ValueKind::path};
inline constexpr TextFlag kCheckKeyFlag{"check-key", ValueKind::path};
inline constexpr Flag kCheckFlags[] = {
    {kCheckFlag,
     {.help = "health check: http[s]://…, grpc[s]://HOST:PORT[/SERVICE], tcp://… or a shell line; "
              "if repeated, all must pass"}},
    {kRiseFlag,
     {.fallback = "1",
      .help = "how many checks in a row must pass before the service counts as healthy"}},
    {kFallFlag,
     {.fallback = "3",
      .help = "how many checks in a row must fail before the service counts as unhealthy"}},
    {kCheckIntervalFlag, {.fallback = "1s", .help = "pause between checks"}},
    {kCheckTimeoutFlag,
     {.fallback = "2s", .help = "a check that takes longer than this has failed"}},
    {kCheckStatusFlag,
     {.fallback = "200-399", .help = "HTTP statuses that mean healthy, as 200,401 or 2xx"}},
    {kCheckHeaderFlag, {.help = "'NAME: VALUE' to send with the check; may be repeated"}},
    {kCheckCacertFlag,
     {.help = "PEM file of the CA that signed the checked server's certificate (default: the "
              "system's CAs)"}},
    {kCheckServerNameFlag,
     {.help = "name that the checked server's certificate must have (default: the URL's host)"}},
    {kCheckInsecureFlag,
     {.help = "accept any certificate of the checked server", .excludes = "check-cacert"}},
    {kCheckCertFlag,
     {.help = "PEM file of the client certificate for the check", .needs = "check-key"}},
    {kCheckKeyFlag, {.help = "PEM file: the key of --check-cert", .needs = "check-cert"}},
};

// Parses the health check's flags. Fails with invalid_argument, naming the invalid flag.
Result<runner::CheckOptions> check_options(const Arguments& arguments);

}  // namespace conclave::cli
