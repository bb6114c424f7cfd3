#pragma once

#include <string>
#include <vector>

#include "conclave/api/stall.h"
#include "conclave/cli/verbs/api_calls.h"

namespace conclave::cli {

inline constexpr BooleanFlag kClusterFlag{"cluster"};
inline constexpr Flag kClusterFlags[] = {
    {kClusterFlag, {.help = "ask every member of the cluster, not only --endpoints"}}};

// The endpoints that a verb with the flag --cluster asks: with the flag the client URLs of all
// members, without it --endpoints.
inline Result<std::vector<std::string>> asked_endpoints(Client& client,
                                                        const Arguments& arguments) {
  if (!arguments.get(kClusterFlag)) return endpoints_of(arguments);
  const auto reply = call<api::MemberListCall>(client);
  if (!reply) return reply.error();
  std::vector<std::string> endpoints;
  for (const auto& member : reply->members()) {
    endpoints.insert(endpoints.end(), member.clienturls().begin(), member.clienturls().end());
  }
  if (endpoints.empty()) return Error{Errc::refused, "no member of the cluster has a client URL"};
  return endpoints;
}

// Makes a linearizable read at this endpoint: it succeeds only if the member reaches a quorum and
// has applied every write acknowledged before. A refusal for lack of permission counts as success,
// since the member needs the quorum for that too.
inline Result<void> read_linearizably(Client& client, const std::string& endpoint,
                                      const CallOptions& options = {}) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  const auto reply = client::call_at<api::RangeCall>(client, endpoint, request, options);
  if (!reply && reply.error().code != Errc::permission_denied) return reply.error();
  return {};
}

// Fails with the member's own words if it is stalled, and also if it does not answer. A member that
// refuses to tell its status, for example to this user, counts as not stalled.
inline Result<void> check_not_stalled(Client& client, const std::string& endpoint,
                                      const CallOptions& options = {}) {
  const auto reply = client::call_at<api::StatusCall>(client, endpoint, {}, options);
  if (!reply) {
    const Errc code = reply.error().code;
    if (code == Errc::unavailable || code == Errc::timed_out) return reply.error();
    return {};
  }
  if (api::stall_in(*reply).empty()) return {};
  return Error{Errc::unavailable, std::string(api::stall_in(*reply))};
}

}  // namespace conclave::cli
