#include <algorithm>
#include <string_view>
#include <utility>

#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/fleetlock/bridge.h"
#include "conclave/rollout/summary.h"

namespace conclave::cli {
namespace {

constexpr DurationFlag kLongPollFlag{"long-poll"};

Result<fleetlock::ServeOptions> fleetlock_flags(const Arguments& arguments) {
  fleetlock::ServeOptions options{arguments.list(kGroupsFlag), arguments.get(kLongPollFlag)};
  if (options.long_poll > fleetlock::kLongPollMax) {
    return usage_error("--long-poll is 20s at most: clients give up soon after");
  }
  if (options.groups.empty()) return usage_error("--groups names no group");
  const auto wrong = std::ranges::find_if_not(options.groups, fleetlock::is_group);
  if (wrong != options.groups.end()) {
    return usage_error("no client can name the group " + go_quoted(*wrong) +
                       R"(: FleetLock allows letters, digits, "." and "-")");
  }
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  options.listener = *std::move(listener);
  options.log = operator_log(arguments);
  return options;
}

int run_fleetlock(const Arguments& arguments) {
  return run_bridge(arguments, fleetlock_flags(arguments), fleetlock::serve);
}

constexpr Flag kFleetLockFlags[] = {
    listen_row("127.0.0.1:3333"),
    {kGroupsFlag,
     {.fallback = "default",
      .help = "groups to serve, separated by commas",
      .recipe = &kRolloutRecipe}},
    {kLongPollFlag,
     {.fallback = "20s", .help = "how long a request waits for a free permit, from 0 to 20s"}},
    kCertFileRow,
    kKeyFileRow,
    kTrustedCaFileRow,
    kTrustNetworkRow,
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kFleetLockDetails =
    "Gives permits to reboot to Zincati (Fedora CoreOS) and other clients of the FleetLock "
    "protocol. A client's group is the name of a rollout that was started without --version. That "
    "rollout's limits and windows apply, and `conclave rollout status` shows the hosts.\n"
    "\n"
    "  POST /v1/pre-reboot     takes a permit for the host\n"
    "  POST /v1/steady-state   releases the permit, if the host has one\n"
    "  GET /health, /metrics   report on this process\n"
    "\n"
    "A client whose base URL ends in /zone/NAME/ counts towards that zone's limit.\n"
    "\n"
    "The adapter answers every request within 25 s. While the cluster is unreachable, no host gets "
    "a permit, and no host loses one. You can run several adapters side by side.";

constexpr Verb kFleetLockRows[] = {
    {.name = "fleetlock",
     .summary = "give permits to reboot by the FleetLock protocol",
     .details = kFleetLockDetails,
     .example =
         "  conclave fleetlock --listen 10.0.0.2:3333 --trust-network --groups default,workers",
     .flags = kFleetLockFlags,
     .run = run_fleetlock},
};

}  // namespace

extern constexpr VerbTable kFleetlockTable = kFleetLockRows;

}  // namespace conclave::cli
