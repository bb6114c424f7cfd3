#include "conclave/catalog/query.h"

#include <algorithm>

#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"

namespace conclave::catalog {
namespace {

constexpr std::chrono::minutes kWaitMax(10);
constexpr std::string_view kNodePath = "/v1/catalog/node/";

struct KnownPath {
  std::string_view path;  // if it ends in "/", a service's name follows
  Route route;
  State state = State::any;
};
constexpr KnownPath kKnownPaths[] = {
    {"/v1/health/service/", Route::health},
    {"/v1/catalog/service/", Route::instances},
    {"/v1/health/checks/", Route::checks},
    {"/v1/health/state/any", Route::checks},
    {"/v1/health/state/passing", Route::checks, State::passing},
    {"/v1/health/state/warning", Route::checks, State::warning},
    {"/v1/health/state/critical", Route::checks, State::critical},
    {"/http_sd", Route::targets},
    {"/http_sd/", Route::targets},
    {"/v1/catalog/services", Route::services},
    {"/v1/catalog/nodes", Route::nodes},
    {"/v1/catalog/datacenters", Route::datacenters},
    {"/v1/agent/self", Route::agent},
    {"/v1/status/leader", Route::leader},
};

Result<Query, http::Response> query_at(const std::string& path) {
  if (path.starts_with("/v1/kv/")) return Query{.route = Route::keys};
  if (path.starts_with(kNodePath))
    return Query{.route = Route::node, .node = path.substr(kNodePath.size())};
  for (const KnownPath& known : kKnownPaths) {
    if (!known.path.ends_with('/')) {
      if (path == known.path) return Query{.route = known.route, .state = known.state};
    } else if (path == known.path) {
      return http::text_response(400, "the name of a service must follow " + path);
    } else if (path.starts_with(known.path)) {
      return Query{.route = known.route, .service = path.substr(known.path.size())};
    }
  }
  std::string text = "conclave catalog does not serve this path.\nIt serves:";
  for (const KnownPath& known : kKnownPaths) {
    text.append("\n  ").append(known.path).append(known.path.ends_with('/') ? "SERVICE" : "");
  }
  text.append("\n  ").append(kNodePath).append("HOST");
  return http::text_response(path.starts_with("/v1/") ? 501 : 404, text);
}

// Applies one URL parameter to `query`. Returns an error message, or "" on success.
std::string take_parameter(Query& query, const std::string& name, const std::string& value,
                           std::string_view datacenter) {
  if (name == "passing") {
    const bool is_off = value == "0" || value == "false" || value == "False";
    const bool is_on = value.empty() || value == "1" || value == "true" || value == "True";
    if (is_on && query.state == State::any) query.state = State::passing;
    return is_on || is_off ? "" : "it is true or false";
  }
  if (value.empty()) return "";
  if (name == "index") {
    const auto index = parse_integer<std::uint64_t>(value);
    if (!index) return "it is the number in X-Consul-Index";
    query.index = *index;
  } else if (name == "wait") {
    const std::optional<double> seconds = seconds_in(value);
    if (!seconds) return "it is a time, such as 30s or 5m";
    const auto wait =
        std::min<std::chrono::duration<double>>(std::chrono::duration<double>(*seconds), kWaitMax);
    if (*seconds > 0) query.wait = std::chrono::duration_cast<Duration>(wait);
  } else if (name == "tag") {
    auto& tags = query.selector.tags;
    if (!std::ranges::contains(tags, value)) tags.push_back(value);
  } else if (name == "node-meta") {
    if (!value.starts_with("zone:") || value == "zone:" || !query.selector.zone.empty()) {
      return "the only one is zone:NAME";
    }
    query.selector.zone = value.substr(value.find(':') + 1);
  } else if (name == "dc" && value != datacenter) {
    return "the only datacenter is " + std::string(datacenter) + "; see --datacenter";
  } else if (name == "filter") {
    return "expressions are not served; select by tag";
  } else if (name == "peer" || name == "sameness-group" ||
             ((name == "ns" || name == "partition") && value != "default")) {
    return "there are no peers, namespaces or partitions";
  } else if (name == "service" && query.route == Route::targets) {
    return "ask for /http_sd/SERVICE";
  }
  return "";
}

}  // namespace

std::optional<double> seconds_in(std::string_view text) {
  if (text.empty()) return 0;
  std::optional<Duration> time = parse_go_duration(text);
  if (!time) time = parse_go_duration(std::string(text) + "s");
  return time ? std::optional(std::chrono::duration<double>(*time).count()) : std::nullopt;
}

Result<Query, http::Response> read_query(const http::Request& request,
                                         std::string_view datacenter) {
  if (request.method != "GET") {
    return http::text_response(405,
                               "conclave catalog is read-only, except that with --agent "
                               "applications can register themselves below /v1/agent/")
        .with_header("Allow", "GET, HEAD");
  }
  Result<Query, http::Response> query = query_at(request.path);
  if (!query) return query;
  for (const auto& [name, value] : request.query) {
    const std::string fault = take_parameter(*query, name, value, datacenter);
    if (!fault.empty()) return http::text_response(400, ("parameter " + name).append(": " + fault));
  }
  return query;
}

}  // namespace conclave::catalog
