#include "conclave/transport/handshake.h"

#include <charconv>
#include <cstdint>

#include "conclave/base/bytes.h"

namespace conclave::transport {
namespace {

constexpr char kCluster[] = "conclave-cluster";
constexpr char kMember[] = "conclave-member";
constexpr char kIncarnation[] = "conclave-incarnation";
constexpr char kTo[] = "conclave-to";
constexpr char kLane[] = "conclave-lane";

using Metadata = std::multimap<grpc::string_ref, grpc::string_ref>;

// Status codes that gRPC itself never produces.
constexpr grpc::StatusCode kTemporary = grpc::StatusCode::FAILED_PRECONDITION;
constexpr grpc::StatusCode kFinal = grpc::StatusCode::NOT_FOUND;

std::optional<std::uint64_t> number_in(const Metadata& metadata, const char* key) {
  const auto found = metadata.find(key);
  if (found == metadata.end()) return std::nullopt;
  std::uint64_t value = 0;
  const char* const end = found->second.data() + found->second.size();
  const auto [stop, error] = std::from_chars(found->second.data(), end, value);
  if (error != std::errc() || stop != end) return std::nullopt;
  return value;
}

std::optional<Lane> lane_of(std::optional<std::uint64_t> number) {
  for (const Lane lane : {Lane::control, Lane::bulk}) {
    if (number == static_cast<std::uint64_t>(lane)) return lane;
  }
  return std::nullopt;
}

}  // namespace

void write_hello(const Hello& hello, grpc::ClientContext& context) {
  context.AddMetadata(kCluster, std::to_string(hello.from.cluster_id));
  context.AddMetadata(kMember, std::to_string(hello.from.member));
  context.AddMetadata(kIncarnation, std::to_string(hello.from.incarnation));
  context.AddMetadata(kTo, std::to_string(hello.to));
  if (hello.lane) context.AddMetadata(kLane, std::to_string(static_cast<int>(*hello.lane)));
}

std::optional<Hello> read_hello(const Metadata& client_metadata) {
  const auto cluster_id = number_in(client_metadata, kCluster);
  const auto member = number_in(client_metadata, kMember);
  const auto incarnation = number_in(client_metadata, kIncarnation);
  const auto to = number_in(client_metadata, kTo);
  if (!cluster_id || !member || !incarnation || !to) return std::nullopt;
  return Hello{
      {*cluster_id, *member, *incarnation}, *to, lane_of(number_in(client_metadata, kLane))};
}

void write_greeting(const Identity& self, grpc::ServerContext& context) {
  context.AddInitialMetadata(kIncarnation, std::to_string(self.incarnation));
}

std::uint64_t read_greeting(const grpc::ClientContext& context) {
  return number_in(context.GetServerInitialMetadata(), kIncarnation).value_or(0);
}

std::optional<LinkRefusal> refusal_of(const Hello& hello, const Identity& self) {
  if (hello.from.cluster_id != self.cluster_id) {
    return LinkRefusal{"this member is of the cluster " + hex(self.cluster_id) + ", not of " +
                       hex(hello.from.cluster_id)};
  }
  if (hello.to != self.member) {
    return LinkRefusal{"this is the member " + hex(self.member) + ", not " + hex(hello.to)};
  }
  return std::nullopt;
}

grpc::Status refusal_status(const LinkRefusal& refusal) {
  return {refusal.is_final ? kFinal : kTemporary, refusal.reason};
}

std::optional<LinkRefusal> refusal_from_status(const grpc::Status& status) {
  if (status.error_code() != kFinal && status.error_code() != kTemporary) return std::nullopt;
  return LinkRefusal{status.error_message(), status.error_code() == kFinal};
}

}  // namespace conclave::transport
