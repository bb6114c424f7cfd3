#include "conclave/catalog/agent/routes.h"

#include <array>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>
#include <openssl/crypto.h>

#include "conclave/base/printing.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/catalog/agent/marks.h"

namespace conclave::catalog {
namespace {

constexpr std::string_view kAgentRoot = "/v1/agent/";

// One request. `id` is the part of the path that follows the route's prefix.
struct AgentCall {
  Agent& agent;
  Instant now;
  const http::Request& request;
  std::string id;
};

AgentResponse json_answer(const nlohmann::json& json) {
  return {http::json_response(
      200, http::Body::of(json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)))};
}

AgentResponse response_of(Result<Agent::Change> change) {
  if (change) return {{}, *std::move(change)};
  const Errc code = change.error().code;
  const int status = code == Errc::invalid_argument ? 400 : code == Errc::not_found ? 404 : 500;
  return {http::text_response(status, change.error().message)};
}

Result<bool> boolean_parameter(const http::Request& request, const std::string& name,
                               bool is_needed) {
  const std::optional<std::string_view> sent = request.parameter(name);
  const std::string value = lower_cased(sent.value_or(""));
  if (value == "true" || value == "1") return true;
  if (value == "false" || value == "0") return false;
  if (value.empty() && !is_needed) return sent.has_value();
  return Error{Errc::invalid_argument, name + ": this parameter must be true or false"};
}

AgentResponse put_service(const AgentCall& call) {
  Result<ServiceRegistration> read = read_service_registration(call.request.body);
  if (!read) return response_of(read.error());
  const auto replaces = boolean_parameter(call.request, "replace-existing-checks", false);
  if (!replaces) return response_of(replaces.error());
  return response_of(call.agent.register_service(call.now, *std::move(read), *replaces));
}

AgentResponse remove_service(const AgentCall& call) {
  // Succeed for an unknown service, because clients always deregister when they exit.
  if (!call.agent.services().contains(call.id)) return {};
  return response_of(call.agent.deregister_service(call.now, call.id));
}

AgentResponse put_maintenance(const AgentCall& call) {
  const Result<bool> enables = boolean_parameter(call.request, "enable", true);
  if (!enables) return response_of(enables.error());
  std::optional<std::string> reason;
  if (*enables) reason = call.request.parameter("reason").value_or("");
  return response_of(call.agent.set_maintenance(call.now, call.id, std::move(reason)));
}

AgentResponse put_agent_check(const AgentCall& call) {
  Result<CheckRegistration> read = read_check_registration(call.request.body);
  if (!read) return response_of(read.error());
  return response_of(call.agent.register_check(call.now, *std::move(read)));
}

AgentResponse remove_check(const AgentCall& call) {
  return response_of(call.agent.deregister_check(call.now, call.id));
}

template <CheckStatus kStatus>
AgentResponse put_status(const AgentCall& call) {
  const std::string note(call.request.parameter("note").value_or(""));
  return response_of(call.agent.update_check(call.now, call.id, {kStatus, note}));
}

AgentResponse put_update(const AgentCall& call) {
  const Result<CheckUpdate> read = read_check_update(call.request.body);
  if (!read) return response_of(read.error());
  return response_of(call.agent.update_check(call.now, call.id, *read));
}

AgentResponse get_service(const AgentCall& call) {
  const auto found = call.agent.services().find(call.id);
  if (found == call.agent.services().end()) {
    return {http::text_response(404, "this agent has no service with the id " + call.id)};
  }
  return {http::json_response(200, http::Body::of(service_json(found->second.definition)))};
}

AgentResponse get_services(const AgentCall& call) {
  auto all = nlohmann::json::object();
  for (const auto& [id, service] : call.agent.services()) {
    all[id] = nlohmann::json::parse(service_json(service.definition));
  }
  return json_answer(all);
}

AgentResponse get_checks(const AgentCall& call) {
  auto all = nlohmann::json::object();
  const auto add = [&all](const ServiceDefinition& service, const CheckDefinition& check,
                          const std::string& output) {
    const std::string_view check_type = enumerator_name(check.type);
    all[check.id] = {{"Node", "conclave"},      {"CheckID", check.id},
                     {"Name", check.name},      {"Status", name_of(check.status)},
                     {"Notes", check.notes},    {"Output", output},
                     {"ServiceID", service.id}, {"ServiceName", service.name},
                     {"Type", check_type},      {"ServiceTags", service.tags}};
  };
  for (const auto& [id, service] : call.agent.services()) {
    for (const Agent::Check& check : service.checks) {
      add(service.definition, check.definition, check.output);
    }
    if (!service.maintenance) continue;
    add(service.definition,
        {.id = marks::kMaintenancePrefix + id,
         .name = marks::kMaintenanceName,
         .notes = *service.maintenance,
         .type = CheckType::maintenance},
        "");
  }
  return json_answer(all);
}

struct AgentRoute {
  std::string_view method;
  std::string_view path;  // below kAgentRoot; if it ends in "/", an id follows
  AgentResponse (*answer)(const AgentCall& call);
};
constexpr AgentRoute kAgentRoutes[] = {
    {"PUT", "service/register", put_service},
    {"PUT", "service/deregister/", remove_service},
    {"PUT", "service/maintenance/", put_maintenance},
    {"PUT", "check/register", put_agent_check},
    {"PUT", "check/deregister/", remove_check},
    {"PUT", "check/pass/", put_status<CheckStatus::passing>},
    {"PUT", "check/warn/", put_status<CheckStatus::warning>},
    {"PUT", "check/fail/", put_status<CheckStatus::critical>},
    {"PUT", "check/update/", put_update},
    {"GET", "services", get_services},
    {"GET", "checks", get_checks},
    {"GET", "service/", get_service},
};

const AgentRoute* route_of(std::string_view path) {
  if (!path.starts_with(kAgentRoot)) return nullptr;
  path.remove_prefix(kAgentRoot.size());
  for (const AgentRoute& route : kAgentRoutes) {
    if (route.path.ends_with('/') ? path.starts_with(route.path) : path == route.path)
      return &route;
  }
  return nullptr;
}

}  // namespace

bool is_agent_path(std::string_view path) {
  return route_of(path) != nullptr;
}

std::optional<http::Response> refuse_stranger(const http::Request& request,
                                              std::string_view token) {
  if (token.empty()) {
    // A web page can reach loopback by DNS rebinding, but the browser then sends Origin.
    if (!request.header("origin")) return std::nullopt;
    return http::text_response(403, "the agent takes no requests from web pages");
  }
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view bearer = request.header("authorization").value_or("");
  bearer = bearer.starts_with(kBearer) ? bearer.substr(kBearer.size()) : "";
  const std::string_view in_header = request.header("x-consul-token").value_or("");
  const std::string_view in_query = request.parameter("token").value_or("");
  for (const std::string_view sent : {in_header, in_query, bearer}) {
    if (sent.size() == token.size() && CRYPTO_memcmp(sent.data(), token.data(), sent.size()) == 0) {
      return std::nullopt;
    }
  }
  return http::text_response(403, "the agent needs its token in the header X-Consul-Token");
}

AgentResponse answer_agent(Agent& agent, Instant now, const http::Request& request) {
  const AgentRoute* const route = route_of(request.path);
  if (route == nullptr) return {http::text_response(404, "the agent has no such path")};
  if (request.method != route->method) {
    const std::string method(route->method);
    return {http::text_response(405, "this path takes " + method).with_header("Allow", method)};
  }
  if (!request.parameter("filter").value_or("").empty()) {
    return {http::text_response(400, "filter: expressions are not served")};
  }
  const std::string id = request.path.substr(kAgentRoot.size() + route->path.size());
  if (id.empty() && route->path.ends_with('/')) {
    return {http::text_response(400, "ID: it must follow " + request.path)};
  }
  return route->answer({agent, now, request, id});
}

}  // namespace conclave::catalog
