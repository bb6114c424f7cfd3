#pragma once

#include <string>
#include <vector>

#include "conclave/cli/verbs/api_calls.h"

namespace conclave::cli {

inline constexpr Flag kClusterFlags[] = {
    {.name = "cluster", .help = "ask every member of the cluster, not only --endpoints"}};

// The endpoints that a verb with the flag --cluster asks: with the flag the client URLs of all
// members, without it --endpoints.
inline Result<std::vector<std::string>> asked_endpoints(Client& client,
                                                        const Arguments& arguments) {
  if (!arguments.is_set("cluster")) return endpoints_of(arguments);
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

}  // namespace conclave::cli
