#include "conclave/fleetlock/protocol.h"

#include <algorithm>
#include <cctype>
#include <iterator>

#include <nlohmann/json.hpp>

#include "conclave/machine/actions.h"

namespace conclave::fleetlock {
namespace {

// Empty if it is absent or no string.
std::string text_in(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

http::Response unknown_group(const Call& call) {
  return error_response(400, "unknown_group",
                        "the group " + call.group + " has no plan: conclave rollout start " +
                            call.group + " makes one");
}

}  // namespace

bool is_group(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '-';
  });
}

Result<Call, http::Response> read_call(const http::Request& request) {
  constexpr std::string_view kZone = "/zone/";
  Call call{.address = request.peer_ip};
  // Some clients append "/v1/…" to a base URL that ends with a slash.
  std::string single_slashes;
  std::ranges::unique_copy(request.path, std::back_inserter(single_slashes),
                           [](char one, char next) { return one == '/' && next == '/'; });
  std::string_view path = single_slashes;
  if (const std::size_t end = path.rfind("/v1/");
      path.starts_with(kZone) && end != std::string_view::npos && end > kZone.size()) {
    call.zone = path.substr(kZone.size(), end - kZone.size());
    path.remove_prefix(end);
  }
  if (path == "/v1/steady-state") {
    call.kind = Call::Kind::steady_state;
  } else if (path != "/v1/pre-reboot") {
    return error_response(404, "not_found",
                          "the paths are /v1/pre-reboot and /v1/steady-state; a base URL with a "
                          "zone ends in /zone/NAME/, with the last slash");
  }
  if (request.method != "POST") {
    return error_response(405, "method_not_allowed", "the method is POST")
        .with_header("Allow", "POST");
  }
  if (request.header("fleet-lock-protocol") != "true") {
    return error_response(400, "missing_header", "the header fleet-lock-protocol must be true");
  }
  // Zincati sends no Content-Type.
  const auto body = nlohmann::json::parse(request.body, nullptr, /*allow_exceptions=*/false);
  const auto parameters = body.find("client_params");
  if (parameters == body.end() || !parameters->is_object()) {
    return error_response(400, "decode_error",
                          R"(the body is JSON in UTF-8: {"client_params":{"id":…,"group":…}})");
  }
  call.id = text_in(*parameters, "id");
  call.group = text_in(*parameters, "group");
  if (call.id.empty()) {
    return error_response(400, "invalid_client_identity", "id must be a text that is not empty");
  }
  if (!is_group(call.group)) {
    return error_response(400, "invalid_client_identity",
                          "group must be a text of letters, digits, \".\" and \"-\"");
  }
  return call;
}

http::Response error_response(int status, std::string_view kind, std::string_view value) {
  return http::json_object_response(status,
                                    {{"kind", std::string(kind)}, {"value", std::string(value)}});
}

http::Response response_to(const Call& call, const RolloutRefusal& refusal) {
  if (refusal.reason == RolloutReason::no_plan) return unknown_group(call);
  return error_response(refusal.is_final() ? 409 : 423, name_of(refusal.reason),
                        text_of(call, refusal));
}

std::string text_of(const Call& call, const RolloutRefusal& refusal) {
  if (refusal.reason != RolloutReason::no_drain_host) return refusal.text;
  return "the plan of " + call.group +
         " has --keep-up, which FleetLock hosts cannot honor, because they cannot be drained; "
         "remove it with: conclave rollout set " +
         call.group + " --keep-up none";
}

http::Response response_to(const Call& call, const Error& error) {
  if (error.code == Errc::not_found) return unknown_group(call);
  if (error.code == Errc::invalid_argument) {
    return error_response(400, "invalid_client_identity", error.message);
  }
  if (error.code == Errc::unknown_outcome) {
    return error_response(503, "unknown_outcome", error.message);
  }
  if (machine::is_store_full(error)) return error_response(503, "store_full", error.message);
  if (machine::is_transient(error.code) || error.code == Errc::resource_exhausted) {
    return error_response(503, "unavailable", error.message);
  }
  return error_response(500, "internal_error", error.message);
}

http::Response server_refusal(int status, std::string_view why) {
  const char* const own_fault = status == 503 ? "unavailable" : "internal_error";
  return error_response(status, status == 500 || status == 503 ? own_fault : "bad_request", why);
}

bool is_worth_waiting(const RolloutRefusal& refusal) {
  return refusal.reason == RolloutReason::full || refusal.reason == RolloutReason::zone_full ||
         refusal.reason == RolloutReason::queued;
}

}  // namespace conclave::fleetlock
