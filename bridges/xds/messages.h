#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::xds {

// The messages of xDS, to and from bytes. Pure.

inline constexpr std::string_view kAdsPath =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";

// In the order in which a client has to get them, so that nothing refers to what it lacks.
enum class Type : std::uint8_t { cluster, assignment, listener, route };
inline constexpr std::array kTypes = {Type::cluster, Type::assignment, Type::listener, Type::route};

std::string_view name_of(Type type);  // "cluster"
std::string_view url_of(Type type);
std::optional<Type> type_of(std::string_view url);

struct Request {
  std::string type_url{};
  std::vector<std::string> names{};
  std::string version{};  // of what the client has
  std::string nonce{};    // of the last response that it has seen
  // Why it has rejected that response (a NACK).
  std::optional<std::string> rejection{};
  std::string node{};  // these two need be in the first request only
  std::string zone{};
};
// nullopt: the bytes are no such message.
std::optional<Request> decode_request(std::string_view bytes);
std::string encode(const Request& request);

struct Endpoint {
  std::string ip{};
  std::uint16_t port = 0;
  std::uint32_t weight = 0;  // above 0
  std::string zone{};        // UTF-8

  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

// A response is its head, followed by any number of the resources below. Names must be UTF-8.
std::string encode_head(Type type, std::string_view version, std::string_view nonce);
// The cluster, listener or route of a service. It depends on the name alone: Envoy closes the
// connections of a cluster that has changed.
std::string encode_resource(Type type, const std::string& service);
// No address may be there twice. Endpoints outside `near_zone` get requests only while none within
// it works; it must be empty or the zone of an endpoint.
std::string encode_assignment(const std::string& service, std::span<const Endpoint> endpoints,
                              std::string_view near_zone);

// What a client needs to acknowledge a response.
struct ResponseHead {
  std::string version{};
  std::string nonce{};
  std::size_t resources = 0;
};
std::optional<ResponseHead> decode_head(std::string_view response);

}  // namespace conclave::xds
