#include <algorithm>
#include <cstdio>
#include <functional>
#include <string_view>

#include "conclave/cli/cluster/endpoints.h"
#include "conclave/cli/cluster/hash_agreement.h"
#include "conclave/runner/exit_status.h"

namespace conclave::cli {
namespace {

using inspect::MemberLink;
using MemberLinks = std::vector<MemberLink>;

constexpr NumberFlag kHashRevFlag{"rev"};

// Connects, and calls `ask` with the endpoints that the flags name. Returns its exit status.
int ask_endpoints(const Arguments& arguments,
                  const std::function<int(MemberLinks&, const PrintOptions&)>& ask) {
  const auto printing = print_options(arguments);
  if (!printing) return fail(printing.error());
  // Avoid connect(), which would warn that no member responds, as each link connects on its own.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  auto client = Client::connect(*std::move(options));
  if (!client) return fail(client.error());
  auto links = asked_endpoints(*client, arguments);
  if (!links) return fail(links.error());
  for (MemberLink& link : *links) {
    const inspect::MemberAddress& address = link.address();
    if (!link.locate() || link.endpoint() == address.url) continue;
    say(address.name + " is asked at " + link.endpoint() + ", because another server answers at " +
        address.url + "; set its --advertise-client-urls to an address of its own");
  }
  return ask(*links, *printing);
}

struct Revisions {
  // The newest revision that every answering endpoint has reached, so that hashes can be compared
  // while writes go on. 0 if no endpoint answers; HashKV takes 0 for the newest revision.
  std::int64_t common = 0;
  std::string empty;  // an endpoint whose store is empty while others have data, or ""
};
Revisions common_revision(MemberLinks& links) {
  constexpr std::int64_t kEmptyStoreRevision = 1;
  Revisions found;
  std::int64_t highest = 0;
  for (MemberLink& link : links) {
    const std::string& endpoint = link.address().url;
    const auto reply = link.call<api::StatusCall>();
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
Result<void> check_no_alarm(MemberLink& link) {
  const auto reply = link.call<api::AlarmCall>();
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

// Reports one endpoint's failure, and returns its exit status. The other endpoints are still asked.
int failed_to(const char* what, const std::string& endpoint, const Error& error) {
  std::fprintf(stderr, "Failed to %s endpoint %s (%s)\n", what, endpoint.c_str(),
               error.message.c_str());
  return static_cast<int>(status_of(error.code));
}

int run_endpoint_status(const Arguments& arguments) {
  return ask_endpoints(arguments, [&](MemberLinks& links, const PrintOptions& options) {
    std::vector<EndpointStatus> all;
    int last_failure = 0;
    for (MemberLink& link : links) {
      const std::string& endpoint = link.address().url;
      const auto reply = link.call<api::StatusCall>();
      if (reply) all.push_back({endpoint, *reply});
      if (!reply) last_failure = failed_to("get the status of", endpoint, reply.error());
    }
    const int printed = print(formatted(options, all));
    return printed != 0 ? printed : last_failure;
  });
}

int run_endpoint_health(const Arguments& arguments) {
  return ask_endpoints(arguments, [&](MemberLinks& links, const PrintOptions& options) {
    std::vector<EndpointHealth> all;
    int last_failure = 0;
    for (MemberLink& link : links) {
      const std::string& endpoint = link.address().url;
      const Instant begin = BootClock::now();
      auto healthy = check_not_stalled(link);
      if (healthy) healthy = read_linearizably(link);
      const Duration took = BootClock::now() - begin;
      if (healthy) healthy = check_no_alarm(link);
      all.push_back({endpoint, healthy.has_value(), took, healthy ? "" : healthy.error().message});
      if (!healthy) last_failure = static_cast<int>(status_of(healthy.error().code));
    }
    const int printed = print(formatted(options, all));
    if (last_failure != 0)
      fail({Errc::refused, "unhealthy cluster", ErrorReason::cluster_unhealthy});
    return printed != 0 ? printed : last_failure;
  });
}

int run_endpoint_hashkv(const Arguments& arguments) {
  const std::int64_t asked = arguments.get(kHashRevFlag);
  return ask_endpoints(arguments, [&](MemberLinks& links, const PrintOptions& options) {
    const Revisions revisions = asked > 0 ? Revisions{asked, ""} : common_revision(links);
    etcdserverpb::HashKVRequest request;
    request.set_revision(revisions.common);
    std::vector<EndpointHash> all;
    int last_failure = 0;
    for (MemberLink& link : links) {
      const std::string& endpoint = link.address().url;
      const auto reply = link.call<api::HashKvCall>(request);
      if (reply) all.push_back({endpoint, *reply});
      if (!reply) last_failure = failed_to("get the hash of", endpoint, reply.error());
    }
    const int printed = print(formatted(options, all));
    if (const auto differ = disagreement(all)) return fail(*differ);
    if (revisions.empty.empty()) return printed != 0 ? printed : last_failure;
    return fail({Errc::refused,
                 revisions.empty +
                     " is empty and the others are not, so their data could not be compared"});
  });
}

int run_defrag(const Arguments& arguments) {
  return ask_endpoints(arguments, [](MemberLinks& links, const PrintOptions&) {
    int last_failure = 0;
    for (MemberLink& link : links) {
      const std::string& endpoint = link.address().url;
      const auto reply = link.call<api::DefragmentCall>({}, CallKind::write);
      if (!reply) {
        last_failure = failed_to("defragment", endpoint, reply.error());
      } else if (const int printed = print("Defragmented endpoint " + endpoint + "\n");
                 printed != 0) {
        return printed;
      }
    }
    return last_failure;
  });
}

int run_version(const Arguments&) {
  return print(std::string("conclave " CONCLAVE_VERSION "\nAPI: etcd v3\n"));
}

constexpr Flag kHashFlags[] = {
    kClusterFlags[0],
    {kHashRevFlag,
     {.help = "compare at this revision (default: the newest that all members have)"}}};

constexpr std::string_view kHashDetails =
    "Asks every endpoint for a hash of its data at the same revision. Members that have the "
    "same data have the same hash. If two hashes differ, the command names those members on "
    "stderr and exits with status 1.";

constexpr std::string_view kHealthDetails =
    "A member is healthy if no alarm is raised and it answers a linearizable read. Such a read "
    "needs a majority of the members. The command fails if any endpoint is unhealthy.\n"
    "\n"
    "With --cluster, an answer counts only if it comes from the member that was meant.";

constexpr Verb kEndpointVerbs[] = {
    {.name = "endpoint status",
     .summary = "show version, size, leader and errors of each endpoint",
     .example = "  conclave endpoint status -w table",
     .flags = kClusterFlags,
     .run = run_endpoint_status},
    {.name = "endpoint health",
     .summary = "check that each endpoint answers a read",
     .details = kHealthDetails,
     .example = "  conclave endpoint health --cluster",
     .flags = kClusterFlags,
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
     .flags = kClusterFlags,
     .run = run_defrag},
};

constexpr Verb kVersionVerbs[] = {
    {.name = "version",
     .summary = "print the version of this program",
     .example = "  conclave version",
     .run = run_version},
};

}  // namespace

extern constexpr VerbTable kEndpointTable = kEndpointVerbs;
extern constexpr VerbTable kVersionTable = kVersionVerbs;

}  // namespace conclave::cli
