#include "conclave/http/role_check.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>

#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"

namespace conclave::http {
namespace {

// A candidate does not know whether its service is a synchronous replica. So the last three paths
// pass only on the leader, and paths such as /sync pass nowhere.
constexpr std::string_view kLeaderPaths[] = {"",
                                             "/primary",
                                             "/master",
                                             "/leader",
                                             "/read-write",
                                             "/read-only-sync",
                                             "/read-only-synchronous",
                                             "/read-only-quorum"};

// Parses a limit such as "1.5GB". Each unit is 1024 times the one before it, as in PostgreSQL.
std::optional<double> parse_lag_limit(const std::string& text) {
  constexpr std::array<std::string_view, 5> kUnits{"B", "kB", "MB", "GB", "TB"};
  char* end = nullptr;
  const double number = std::strtod(text.c_str(), &end);
  const std::string_view unit = trimmed(std::string_view(end, text.c_str() + text.size()));
  const auto power = unit.empty() ? 0 : std::ranges::find(kUnits, unit) - kUnits.begin();
  if (end == text.c_str() || !std::isfinite(number) || power == std::ssize(kUnits)) return {};
  return number * std::pow(1024, power);
}

Response follower_response(const Request& request, const election::Serving& serving) {
  const std::string text(request.parameter("lag").value_or(""));
  const std::optional<double> limit = parse_lag_limit(text);
  if (!text.empty() && !limit) {
    return text_response(400, "lag is a number, with B, kB, MB, GB, TB or no unit");
  }
  if (!serving.follows) return text_response(503, "not a healthy follower");
  if (limit && !serving.lag) return text_response(503, "the lag is unknown");
  if (limit && static_cast<double>(serving.lag.value()) > *limit) {
    return text_response(503, formatted("the lag is {}", serving.lag.value()));
  }
  return text_response(200, "follower");
}

}  // namespace

Response role_response(const Request& request, const election::Serving& serving) {
  if (request.method != "GET" && request.method != "OPTIONS") {
    return text_response(405, "this port only answers health checks")
        .with_header("Allow", "GET, HEAD, OPTIONS");
  }
  std::string_view path = request.path;
  if (path.ends_with('/')) path.remove_suffix(1);
  if (std::ranges::contains(kLeaderPaths, path)) {
    return serving.leads ? text_response(200, "leader") : text_response(503, "not the leader");
  }
  if (path != "/replica" && path != "/read-only" && path != "/health") {
    return text_response(404, "this port serves /primary, /replica, /read-only and /health");
  }
  // In Patroni, a tag_ parameter selects some members, so it must not match all our candidates.
  const auto is_tag = [](const auto& field) { return field.first.starts_with("tag_"); };
  if (std::ranges::any_of(request.query, is_tag)) {
    return text_response(503, "a candidate has no tags");
  }
  if (path == "/read-only" && serving.leads) return text_response(200, "leader");
  if (path != "/health") return follower_response(request, serving);
  return serving.is_healthy ? text_response(200, "healthy") : text_response(503, "unhealthy");
}

Result<std::shared_ptr<void>> serve_role_checks(const Url& url, const election::AskServing& ask) {
  // However many clients connect, the candidate must keep descriptors for its own work.
  auto server = Server::bind({.url = url, .limits = {.connections_max = 256}});
  if (!server) return server.error();
  const Result<void> started = (*server)->start([ask](const Request& request, const Reply& reply) {
    reply.on_half_close([] {});  // a client such as netcat still reads the response
    ask([=](const election::Serving& serving) { reply.send(role_response(request, serving)); });
  });
  if (!started) return started.error();
  return std::shared_ptr<void>(*std::move(server));
}

}  // namespace conclave::http
