#pragma once

#include <optional>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/catalog/agent/agent.h"
#include "conclave/http/message.h"

// The paths of Consul's API by which applications register themselves. Pure.
namespace conclave::catalog {

struct AgentAnswer {
  http::Response response{};
  Agent::Change change{};
};

bool is_agent_path(std::string_view path);
// The refusal for a client that may not use these paths. An empty `token` admits every program, but
// no web page.
std::optional<http::Response> refuse_stranger(const http::Request& request, std::string_view token);
AgentAnswer answer_agent(Agent& agent, Instant now, const http::Request& request);

}  // namespace conclave::catalog
