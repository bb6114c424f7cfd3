#include <algorithm>
#include <string_view>
#include <utility>

#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/fleetlock/bridge.h"

namespace conclave::cli {
namespace {

Result<fleetlock::ServeOptions> fleetlock_flags(const Arguments& arguments) {
  fleetlock::ServeOptions options{arguments.list("groups"), arguments.duration("long-poll")};
  if (options.long_poll > fleetlock::kLongPollMax) {
    return Error{Errc::invalid_argument, "--long-poll is 20s at most: clients give up soon after"};
  }
  if (arguments.has("groups") && options.groups.empty()) {
    return Error{Errc::invalid_argument, "--groups names no group"};
  }
  const auto wrong = std::ranges::find_if_not(options.groups, fleetlock::is_group);
  if (wrong != options.groups.end()) {
    return Error{Errc::invalid_argument, "no client can name the group " + go_quoted(*wrong) +
                                             R"(: FleetLock allows letters, digits, "." and "-")"};
  }
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  options.listener = *std::move(listener);
  options.log = operator_log(arguments);
  return options;
}

int run_fleetlock(const Invocation& invocation) {
  return run_bridge(invocation.arguments, fleetlock_flags(invocation.arguments), fleetlock::serve);
}

constexpr Flag kFleetLockFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:3333",
     .help = "HOST:PORT to serve on",
     .input = InputKind::word},
    {.name = "groups",
     .kind = FlagKind::text,
     .help = "groups to serve, separated by commas (without it: every standing rollout)",
     .is_list = true,
     .input = InputKind::key_part},
    {.name = "long-poll",
     .kind = FlagKind::duration,
     .fallback = "20s",
     .help = "time for which a host waits for a free permit; 0: none, at most 20s"},
    kCertFileFlag,
    kKeyFileFlag,
    kTrustedCaFileFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kFleetLockDetails =
    "A lock server for Zincati (Fedora CoreOS) and other clients of the FleetLock protocol. Each\n"
    "group is the rollout of that name, which must be standing: started without --version. Its\n"
    "limits, windows and stops apply, and `conclave rollout status` shows its hosts.\n"
    "  POST /v1/pre-reboot     takes the host's permit\n"
    "  POST /v1/steady-state   gives it back, if the host has it\n"
    "  GET /health, /metrics   of this process\n"
    "A client whose base URL ends in /zone/NAME/ counts towards that zone's limit.\n"
    "\n"
    "Every answer comes within 25 s, and from the store: while that is unreachable, nobody gets a\n"
    "permit, and nobody loses one. Several may run side by side.";

constexpr VerbRow kFleetLockRows[] = {
    {{.name = "fleetlock",
      .summary = "give permits to reboot by the FleetLock protocol",
      .details = kFleetLockDetails,
      .example = "  conclave fleetlock --listen 10.0.0.2:3333 --groups default,workers",
      .flags = kFleetLockFlags},
     run_fleetlock},
};

}  // namespace

std::span<const VerbRow> fleetlock_verbs() {
  return kFleetLockRows;
}

}  // namespace conclave::cli
