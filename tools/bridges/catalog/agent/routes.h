#pragma once

#include <optional>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/catalog/agent/agent.h"
#include "conclave/http/message.h"

// Handles the paths of Consul's API through which applications register. This code is pure.
namespace conclave::catalog {

struct AgentResponse {
  http::Response response{};
  Agent::Change change{};
};

bool is_agent_path(std::string_view path);
// Returns a 403 response if the request lacks `token`, and nullopt if it is allowed. If `token` is
// empty, only requests from web pages, which have an Origin header, are refused.
std::optional<http::Response> refuse_stranger(const http::Request& request, std::string_view token);
AgentResponse answer_agent(Agent& agent, Instant now, const http::Request& request);

}  // namespace conclave::catalog
