#pragma once

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/health/check_options.h"

namespace conclave::cli {

// The flags of a health check, the same for `register` and `elect`.
inline constexpr Flag kCheckFlags[] = {
    {.name = "check",
     .kind = ValueKind::line,
     .help = "health check: http[s]://…, grpc[s]://HOST:PORT[/SERVICE], tcp://… or a shell "
             "line; if repeated, all must pass",
     .is_list = true,
     .items_have_commas = true},
    {.name = "rise",
     .kind = ValueKind::number,
     .fallback = "1",
     .help = "how many checks in a row must pass before the service counts as healthy"},
    {.name = "fall",
     .kind = ValueKind::number,
     .fallback = "3",
     .help = "how many checks in a row must fail before the service counts as unhealthy"},
    {.name = "check-interval",
     .kind = ValueKind::duration,
     .fallback = "1s",
     .help = "pause between checks"},
    {.name = "check-timeout",
     .kind = ValueKind::duration,
     .fallback = "2s",
     .help = "a check that takes longer than this has failed"},
    {.name = "check-status",
     .kind = ValueKind::text,
     .fallback = "200-399",
     .help = "HTTP statuses that mean healthy, as 200,401 or 2xx",
     .is_list = true},
    {.name = "check-header",
     .kind = ValueKind::text,
     .help = "'NAME: VALUE' to send with the check; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "check-cacert",
     .kind = ValueKind::path,
     .help =
         "PEM file of the CA that signed the checked server's certificate (default: the system's "
         "CAs)"},
    {.name = "check-server-name",
     .kind = ValueKind::text,
     .help = "name that the checked server's certificate must have (default: the URL's host)"},
    {.name = "check-insecure",
     .help = "accept any certificate of the checked server",
     .excludes = "check-cacert"},
    {.name = "check-cert",
     .kind = ValueKind::path,
     .help = "PEM file of the client certificate for the check",
     .needs = "check-key"},
    {.name = "check-key",
     .kind = ValueKind::path,
     .help = "PEM file: the key of --check-cert",
     .needs = "check-cert"},
};

// A --check of blanks, as from "$PROGRAM $FLAGS", is a shell line that always succeeds. It is
// refused unless `allows_blank`, because it must not make a leader. Errors: invalid_argument,
// naming the flag.
Result<runner::CheckOptions> check_options(const Arguments& arguments, bool allows_blank = false);

}  // namespace conclave::cli
