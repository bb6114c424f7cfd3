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

// The endpoints that a verb with the flag --cluster asks: with the flag the client URLs of all
// members, without it --endpoints.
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

// Makes a linearizable read at this endpoint: it succeeds only if the member reaches a quorum and
// has applied every write acknowledged before. A refusal for lack of permission counts as success,
// since the member needs the quorum for that too.
inline Result<void> read_linearizably(inspect::MemberLink& link) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const auto reply = link.call<api::RangeCall>(request);
  if (!reply && reply.error().code != Errc::permission_denied) return reply.error();
  return {};
}

// Fails with the member's own words if it is stalled, and also if it does not answer. A member that
// refuses to tell its status, for example to this user, counts as not stalled.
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
