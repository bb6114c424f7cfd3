#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string_view>
#include <utility>

#include "conclave/cli/bridges/serving.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/fleetlock/bridge.h"
#include "conclave/machine/actions.h"

namespace conclave::cli {
namespace {

// Without the store no permit can be given, so /health tells whether it answers.
void watch_store_for_fleetlock(Client& client, const std::stop_token& stop,
                               const std::function<void(const http::Health&)>& on_health) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any never;
  for (bool was_away = false; !stop.stop_requested();) {
    const auto read = client.get("+rollout/", {.timeout = std::chrono::seconds(3)});
    // A user who may use only some rollouts is refused this key, by a store that is there.
    const bool is_away = !read && read.error().reason != ErrorReason::missing_right;
    if (is_away != std::exchange(was_away, is_away)) {
      say(is_away ? "gives no permits: " + read.error().message : "the store is back");
    }
    on_health({!is_away, is_away ? read.error().message : ""});
    never.wait_for(lock, stop, std::chrono::seconds(2), [] { return false; });
  }
}

int run_fleetlock(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  fleetlock::FleetLockOptions options{arguments.list("groups"), arguments.duration("long-poll")};
  if (options.long_poll > fleetlock::kLongPollMax) {
    return fail({Errc::invalid_argument, "--long-poll is 20s at most: clients give up soon after"});
  }
  if (arguments.has("groups") && options.groups.empty()) {
    return fail({Errc::invalid_argument, "--groups names no group"});
  }
  const auto wrong = std::ranges::find_if_not(options.groups, fleetlock::is_group);
  if (wrong != options.groups.end()) {
    return fail({Errc::invalid_argument, "no client can name the group " + go_quoted(*wrong) +
                                             R"(: FleetLock allows letters, digits, "." and "-")"});
  }
  if (!arguments.is_set("quiet")) options.tell = say;
  auto tls = listen_tls(arguments);
  if (!tls) return fail(tls.error());
  const auto bound = bind_http(arguments, "listen", *std::move(tls));
  if (!bound) return fail(bound.error());
  http::Server& server = **bound;
  return run_serving(arguments, [&](Client& client, const std::stop_token& stop) {
    fleetlock::Bridge bridge(client, options);
    http::Health health{false, "the store has not answered yet"};  // for the server's thread
    const http::Monitor monitor{[&health] { return health; },
                                [&](MetricsText& text) {
                                  bridge.add_metrics(text);
                                  text.gauge("conclave_fleetlock_reaches_store",
                                             "1 while the store answers.", health.serves ? 1 : 0);
                                }};
    const Result<void> started =
        server.start(http::with_monitoring(server, monitor,
                                           std::bind_front(&fleetlock::Bridge::handle, &bridge)),
                     fleetlock::server_refusal);
    if (started) {
      if (options.tell) say("serves FleetLock on " + server.url().text());
      watch_store_for_fleetlock(client, stop, [&](const http::Health& now) {
        server.post([&health, now] { health = now; });
      });
    }
    server.stop();
    return started ? 0 : fail(started.error());
  });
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
