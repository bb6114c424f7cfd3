#include <algorithm>
#include <cstdio>
#include <span>
#include <string_view>

#include "conclave/api/stall.h"
#include "conclave/cli/cluster/hash_agreement.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/verbs/context.h"

namespace conclave::cli {
namespace {

using Addresses = std::vector<std::string>;

// Calls `begin` with all endpoints, then `ask` for each, and prints what `show` returns. `ask`
// reports its own failure as an exit status; the other endpoints are still asked.
template <class Begin, class Ask, class Show>
int ask_each(const Arguments& arguments, Begin begin, Ask ask, Show show) {
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto endpoints = asked_endpoints(*client, arguments);
  if (!endpoints) return fail(endpoints.error());
  begin(*client, *endpoints);
  int last_failure = 0;
  for (const std::string& endpoint : *endpoints) {
    if (const int status = ask(*client, endpoint); status != 0) last_failure = status;
  }
  const int printed = print(show(**printer));
  return printed != 0 ? printed : last_failure;
}

template <class Ask, class Show>
int ask_each(const Arguments& arguments, Ask ask, Show show) {
  return ask_each(
      arguments, [](Client&, const Addresses&) {}, ask, show);
}

struct Revisions {
  // The newest revision that every answering endpoint has reached, so that hashes can be compared
  // while writes go on. 0 if no endpoint answers; HashKV takes 0 for the newest revision.
  std::int64_t common = 0;
  std::string empty;  // an endpoint that holds nothing, while others do
};
Revisions common_revision(Client& client, const Arguments& arguments, const Addresses& endpoints) {
  constexpr std::int64_t kEmptyStoreRevision = 1;
  Revisions found;
  std::int64_t highest = 0;
  for (const std::string& endpoint : endpoints) {
    const auto reply = call_at<etcdserverpb::StatusResponse>(
        client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/Status",
        etcdserverpb::StatusRequest(), CallKind::read);
    if (!reply) continue;
    const std::int64_t revision = reply->header().revision();
    if (revision == kEmptyStoreRevision) found.empty = endpoint;
    found.common = found.common == 0 ? revision : std::min(found.common, revision);
    highest = std::max(highest, revision);
  }
  if (highest == kEmptyStoreRevision) found.empty.clear();
  return found;
}

// An alarm concerns the whole cluster, whichever member has raised it.
Result<void> check_no_alarm(Client& client, const Arguments& arguments,
                            const std::string& endpoint) {
  const auto reply = call_at<etcdserverpb::AlarmResponse>(
      client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/Alarm",
      etcdserverpb::AlarmRequest(), CallKind::read);
  if (!reply)
    return Error{reply.error().code, "no list of alarms: " + reply.error().message,
                 reply.error().reason};
  if (reply->alarms().empty()) return {};
  std::string names;
  for (const auto& alarm : reply->alarms()) {
    names += " " + etcdserverpb::AlarmType_Name(alarm.alarm());
  }
  return Error{Errc::refused, "Active Alarm(s):" + names};
}

// Fails with the member's own words if it is stalled, and also if it does not answer. A member that
// refuses to tell its status, for example to this user, counts as not stalled.
Result<void> check_not_stalled(Client& client, const Arguments& arguments,
                               const std::string& endpoint) {
  const auto reply = call_at<etcdserverpb::StatusResponse>(
      client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/Status",
      etcdserverpb::StatusRequest(), CallKind::read);
  if (!reply) {
    const Errc code = reply.error().code;
    if (code == Errc::unavailable || code == Errc::timed_out) return reply.error();
    return {};
  }
  if (api::stall_in(*reply).empty()) return {};
  return Error{Errc::unavailable, std::string(api::stall_in(*reply))};
}

int no_answer(const char* what, const std::string& endpoint, const Error& error) {
  std::fprintf(stderr, "Failed to get the %s of endpoint %s (%s)\n", what, endpoint.c_str(),
               error.message.c_str());
  return static_cast<int>(status_of(error.code));
}

int run_endpoint_status(const Arguments& arguments) {
  std::vector<EndpointStatus> all;
  return ask_each(
      arguments,
      [&](Client& client, const std::string& endpoint) {
        auto reply = call_at<etcdserverpb::StatusResponse>(
            client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/Status",
            etcdserverpb::StatusRequest(), CallKind::read);
        if (!reply) return no_answer("status", endpoint, reply.error());
        all.push_back({endpoint, *reply});
        return 0;
      },
      [&](const Printer& printer) { return printer.endpoint_status(all); });
}

int run_endpoint_health(const Arguments& arguments) {
  std::vector<EndpointHealth> all;
  const int status = ask_each(
      arguments,
      [&](Client& client, const std::string& endpoint) {
        const Instant begin = BootClock::now();
        auto healthy = check_not_stalled(client, arguments, endpoint);
        if (healthy) healthy = read_linearizably(client, endpoint, call_options(arguments));
        const Duration took = BootClock::now() - begin;
        if (healthy) healthy = check_no_alarm(client, arguments, endpoint);
        all.push_back(
            {endpoint, healthy.has_value(), took, healthy ? "" : healthy.error().message});
        return healthy ? 0 : static_cast<int>(status_of(healthy.error().code));
      },
      [&](const Printer& printer) { return printer.endpoint_health(all); });
  if (std::any_of(all.begin(), all.end(), [](const auto& health) { return !health.healthy; })) {
    static_cast<void>(fail({Errc::refused, "unhealthy cluster"}));
  }
  return status;
}

int run_endpoint_hashkv(const Arguments& arguments) {
  std::vector<EndpointHash> all;
  Revisions revisions;
  etcdserverpb::HashKVRequest request;
  const int status = ask_each(
      arguments,
      [&](Client& client, const Addresses& endpoints) {
        const std::int64_t asked = arguments.number("rev");
        if (asked <= 0) revisions = common_revision(client, arguments, endpoints);
        request.set_revision(asked > 0 ? asked : revisions.common);
      },
      [&](Client& client, const std::string& endpoint) {
        auto reply = call_at<etcdserverpb::HashKVResponse>(
            client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/HashKV", request,
            CallKind::read);
        if (!reply) return no_answer("hash", endpoint, reply.error());
        all.push_back({endpoint, *reply});
        return 0;
      },
      [&](const Printer& printer) { return printer.endpoint_hash(all); });
  if (const auto differ = disagreement(all)) return fail(*differ);
  if (revisions.empty.empty()) return status;
  return fail({Errc::refused, revisions.empty +
                                  " is empty and the others are not, so their data could "
                                  "not be compared"});
}

int run_defrag(const Arguments& arguments) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto endpoints = asked_endpoints(*client, arguments);
  if (!endpoints) return fail(endpoints.error());
  int last_failure = 0;
  for (const std::string& endpoint : *endpoints) {
    auto reply = call_at<etcdserverpb::DefragmentResponse>(
        *client, call_options(arguments), endpoint, "/etcdserverpb.Maintenance/Defragment",
        etcdserverpb::DefragmentRequest(), CallKind::write);
    if (!reply) {
      std::fprintf(stderr, "Failed to defragment endpoint %s (%s)\n", endpoint.c_str(),
                   reply.error().message.c_str());
      last_failure = static_cast<int>(status_of(reply.error().code));
      continue;
    }
    const int printed = print("Defragmented endpoint " + endpoint + "\n");
    if (printed != 0) return printed;
  }
  return last_failure;
}

int run_version(const Arguments&) {
  return print(std::string("conclave " CONCLAVE_VERSION "\nAPI: etcd v3\n"));
}

constexpr Flag kEndpointFlags[] = {kClusterFlag};

constexpr Flag kHashFlags[] = {
    kClusterFlag,
    {.name = "rev",
     .kind = ValueKind::number,
     .help = "compare at this revision (default: the newest that all members have)"}};

constexpr std::string_view kHashDetails =
    "Asks every endpoint for a hash of its data at the same revision. Members that have the "
    "same data have the same hash. If two hashes differ, the command names those members on "
    "stderr and exits with status 1.";

constexpr std::string_view kHealthDetails =
    "A member is healthy if no alarm is raised and it answers a linearizable read. Such a read "
    "needs a majority of the members. The command fails if any endpoint is unhealthy.";

constexpr Verb kEndpointVerbs[] = {
    {.name = "endpoint status",
     .summary = "show version, size, leader and errors of each endpoint",
     .example = "  conclave endpoint status -w table",
     .flags = kEndpointFlags,
     .run = run_endpoint_status},
    {.name = "endpoint health",
     .summary = "check that each endpoint answers a read",
     .details = kHealthDetails,
     .example = "  conclave endpoint health --cluster",
     .flags = kEndpointFlags,
     .run = run_endpoint_health},
    {.name = "endpoint hashkv",
     .summary = "check that all endpoints hold the same data",
     .details = kHashDetails,
     .example = "  conclave endpoint hashkv --cluster",
     .flags = kHashFlags,
     .run = run_endpoint_hashkv},
    {.name = "defrag",
     .summary = "shrink the store's file at each endpoint",
     .example = "  conclave defrag --cluster --command-timeout 60s",
     .flags = kEndpointFlags,
     .run = run_defrag},
};

constexpr Verb kVersionVerbs[] = {
    {.name = "version",
     .summary = "print the version of this program",
     .example = "  conclave version",
     .run = run_version},
};

}  // namespace

std::span<const Verb> endpoint_verbs() {
  return kEndpointVerbs;
}

std::span<const Verb> version_verbs() {
  return kVersionVerbs;
}

}  // namespace conclave::cli
