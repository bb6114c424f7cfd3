#pragma once

#include <algorithm>
#include <array>
#include <cstddef>

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/health/check_options.h"

namespace conclave::cli {

// The flags of a health check, the same for `register` and `elect`.
inline constexpr Flag kCheckFlags[] = {
    {.name = "check",
     .kind = FlagKind::text,
     .help = "health check: http[s]://…, grpc[s]://HOST:PORT[/SERVICE], tcp://… or a shell "
             "line; if repeated, all must pass",
     .is_list = true,
     .items_have_commas = true,
     .input = InputKind::line},
    {.name = "rise",
     .kind = FlagKind::number,
     .fallback = "1",
     .help = "how many checks in a row must pass before the service counts as healthy"},
    {.name = "fall",
     .kind = FlagKind::number,
     .fallback = "3",
     .help = "how many checks in a row must fail before the service counts as unhealthy"},
    {.name = "check-interval",
     .kind = FlagKind::duration,
     .fallback = "1s",
     .help = "pause between checks"},
    {.name = "check-timeout",
     .kind = FlagKind::duration,
     .fallback = "2s",
     .help = "a check that takes longer than this has failed"},
    {.name = "check-status",
     .kind = FlagKind::text,
     .fallback = "200-399",
     .help = "HTTP statuses that mean healthy, as 200,401 or 2xx",
     .is_list = true},
    {.name = "check-header",
     .kind = FlagKind::text,
     .help = "'NAME: VALUE' to send with the check; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "check-cacert",
     .kind = FlagKind::text,
     .help =
         "PEM file of the CA that signed the checked server's certificate (default: the system's "
         "CAs)",
     .input = InputKind::path},
    {.name = "check-server-name",
     .kind = FlagKind::text,
     .help = "name that the checked server's certificate must have (default: the URL's host)"},
    {.name = "check-insecure",
     .help = "accept any certificate of the checked server",
     .excludes = "check-cacert"},
    {.name = "check-cert",
     .kind = FlagKind::text,
     .help = "PEM file of the client certificate for the check",
     .input = InputKind::path,
     .needs = "check-key"},
    {.name = "check-key",
     .kind = FlagKind::text,
     .help = "PEM file: the key of --check-cert",
     .input = InputKind::path,
     .needs = "check-cert"},
};

// A verb's own flags, and those above:  constexpr auto kFlags = with_check_flags(kOwnFlags);
template <std::size_t kCount>
constexpr auto with_check_flags(const Flag (&own)[kCount]) {
  std::array<Flag, kCount + std::size(kCheckFlags)> all{};
  std::ranges::copy(kCheckFlags, std::ranges::copy(own, all.begin()).out);
  return all;
}

// Errors: invalid_argument, naming the flag.
Result<runner::CheckOptions> check_options(const Arguments& arguments);

}  // namespace conclave::cli
