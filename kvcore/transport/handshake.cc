#include "conclave/transport/handshake.h"

#include <algorithm>
#include <cstdint>
#include <limits>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"

namespace conclave::transport {
namespace {

constexpr char kCluster[] = "conclave-cluster";
constexpr char kMember[] = "conclave-member";
constexpr char kIncarnation[] = "conclave-incarnation";
constexpr char kLineage[] = "conclave-lineage";
constexpr char kTo[] = "conclave-to";
constexpr char kLane[] = "conclave-lane";
constexpr char kLevel[] = "conclave-level";
constexpr char kRun[] = "conclave-run";
constexpr char kTicketName[] = "conclave-ticket";
constexpr char kTicketKey[] = "conclave-ticket-key";

using Metadata = std::multimap<grpc::string_ref, grpc::string_ref>;

// Status codes that gRPC itself never produces.
constexpr grpc::StatusCode kTemporary = grpc::StatusCode::FAILED_PRECONDITION;
constexpr grpc::StatusCode kFinal = grpc::StatusCode::NOT_FOUND;

std::string text_in(const Metadata& metadata, const char* key) {
  const auto found = metadata.find(key);
  return found == metadata.end() ? "" : std::string(found->second.begin(), found->second.end());
}

std::optional<std::uint64_t> number_in(const Metadata& metadata, const char* key) {
  return parse_integer<std::uint64_t>(text_in(metadata, key));
}

std::optional<Lane> lane_of(std::optional<std::uint64_t> number) {
  for (const Lane lane : {Lane::control, Lane::bulk}) {
    if (number == static_cast<std::uint64_t>(lane)) return lane;
  }
  return std::nullopt;
}

Level level_in(const Metadata& metadata) {
  const std::uint64_t stated = number_in(metadata, kLevel).value_or(kUnknownLevel);
  return static_cast<Level>(std::min<std::uint64_t>(stated, std::numeric_limits<Level>::max()));
}

}  // namespace

void write_hello(const Hello& hello, grpc::ClientContext& context) {
  context.AddMetadata(kCluster, std::to_string(hello.from.cluster_id));
  context.AddMetadata(kMember, std::to_string(hello.from.member));
  context.AddMetadata(kIncarnation, std::to_string(hello.from.incarnation));
  context.AddMetadata(kLineage, std::to_string(hello.from.lineage));
  context.AddMetadata(kTo, std::to_string(hello.to));
  if (hello.lane) context.AddMetadata(kLane, std::to_string(static_cast<int>(*hello.lane)));
  if (hello.level != kUnknownLevel) context.AddMetadata(kLevel, std::to_string(hello.level));
  if (hello.run != 0) context.AddMetadata(kRun, std::to_string(hello.run));
}

std::optional<Hello> read_hello(const Metadata& client_metadata) {
  const auto cluster_id = number_in(client_metadata, kCluster);
  const auto member = number_in(client_metadata, kMember);
  const auto incarnation = number_in(client_metadata, kIncarnation);
  const auto to = number_in(client_metadata, kTo);
  const auto lineage = number_in(client_metadata, kLineage);
  if (!cluster_id || !member || !incarnation || !lineage || !to) return std::nullopt;
  return Hello{.from = {*cluster_id, *member, *incarnation, *lineage},
               .to = *to,
               .lane = lane_of(number_in(client_metadata, kLane)),
               .level = level_in(client_metadata),
               .run = number_in(client_metadata, kRun).value_or(0)};
}

void write_greeting(const Greeting& greeting, grpc::ServerContext& context) {
  context.AddInitialMetadata(kIncarnation, std::to_string(greeting.incarnation));
  context.AddInitialMetadata(kLevel, std::to_string(greeting.level));
  context.AddInitialMetadata(kRun, std::to_string(greeting.run));
  const Ticket& ticket = greeting.ticket;
  if (!ticket.name.empty()) context.AddInitialMetadata(kTicketName, ticket.name);
  if (!ticket.key.empty()) context.AddInitialMetadata(kTicketKey, ticket.key);
}

Greeting read_greeting(const Metadata& server_metadata) {
  return {number_in(server_metadata, kIncarnation).value_or(0),
          level_in(server_metadata),
          {text_in(server_metadata, kTicketName), text_in(server_metadata, kTicketKey)},
          number_in(server_metadata, kRun).value_or(0)};
}

LinkCheck check_hello(const Hello& hello, const Identity& self) {
  if (self.member == 0) return LinkRefusal{"this member has no data yet, and waits to start"};
  if (hello.from.cluster_id != self.cluster_id) {
    return LinkRefusal{formatted("this member is of the cluster {}, not of {}",
                                 hex(self.cluster_id), hex(hello.from.cluster_id))};
  }
  if (hello.to != self.member) {
    return LinkRefusal{formatted("this is the member {}, not {}", hex(self.member), hex(hello.to))};
  }
  return {};
}

grpc::Status refusal_status(const LinkRefusal& refusal) {
  return {refusal.is_final ? kFinal : kTemporary, refusal.reason, std::to_string(refusal.witness)};
}

std::optional<LinkRefusal> refusal_from_status(const grpc::Status& status) {
  if (status.error_code() != kFinal && status.error_code() != kTemporary) return std::nullopt;
  return LinkRefusal{status.error_message(), status.error_code() == kFinal,
                     parse_integer<std::uint64_t>(status.error_details()).value_or(0)};
}

}  // namespace conclave::transport
