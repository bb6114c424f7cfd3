#pragma once

#include <string>
#include <utility>
#include <vector>

#include "conclave/api/stall.h"
#include "conclave/base/bytes.h"
#include "conclave/cli/verbs/api_calls.h"
#include "conclave/inspect/member_link.h"

namespace conclave::cli {

inline constexpr BooleanFlag kClusterFlag{"cluster"};
inline constexpr Flag kClusterFlags[] = {
    {kClusterFlag, {.help = "ask every member of the cluster, not only --endpoints"}}};

// Returns a link to every member's client URL if --cluster is set, or else to each of --endpoints.
inline Result<std::vector<inspect::MemberLink>> asked_endpoints(Client& client,
                                                                const Arguments& arguments) {
  std::vector<inspect::MemberLink> links;
  if (!arguments.get(kClusterFlag)) {
    for (const std::string& endpoint : endpoints_of(arguments)) {
      links.emplace_back(client, inspect::MemberAddress{endpoint});
    }
    return links;
  }
  const auto reply = call<api::MemberListCall>(client);
  if (!reply) return reply.error();
  for (auto& address : inspect::member_addresses(*reply, endpoints_of(arguments))) {
    links.emplace_back(client, std::move(address));
  }
  if (links.empty()) return Error{Errc::refused, "no member of the cluster has a client URL"};
  for (const auto& member : reply->members()) {
    if (!member.clienturls().empty()) continue;
    say("member " + hex(member.id()) + " is not asked, because it has advertised no client URL");
  }
  return links;
}

// Makes a linearizable read at this endpoint. The read succeeds only if the member reaches a quorum
// and has applied all acknowledged writes. "Permission denied" counts as success, because the
// member needs a quorum for that response too.
inline Result<void> read_linearizably(inspect::MemberLink& link) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const auto reply = link.call<api::RangeCall>(request);
  if (!reply && reply.error().code != Errc::permission_denied) return reply.error();
  return {};
}

// Fails if the member reports that it is stalled, or if it does not respond. A member that refuses
// the status request, for example because the user lacks a permission, passes the check.
inline Result<void> check_not_stalled(inspect::MemberLink& link) {
  const auto reply = link.call<api::StatusCall>();
  if (!reply) {
    const Errc code = reply.error().code;
    if (code == Errc::unavailable || code == Errc::timed_out) return reply.error();
    return {};
  }
  if (api::stall_in(*reply).empty()) return {};
  return Error{Errc::unavailable, std::string(api::stall_in(*reply))};
}

}  // namespace conclave::cli
