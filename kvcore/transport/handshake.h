#pragma once

#include <map>
#include <optional>
#include <string>

#include <grpcpp/grpcpp.h>

#include "conclave/transport/direct/opening.h"
#include "conclave/transport/events.h"

namespace conclave::transport {

// The handshake request. The dialling member sends it with Link and the snapshot calls, as decimal
// numbers in the gRPC metadata.
struct Hello {
  Identity from;
  MemberId to = 0;
  // These three are set only for Link.
  std::optional<Lane> lane{};
  Level level = kUnknownLevel;
  std::uint64_t run = 0;
};

void write_hello(const Hello& hello, grpc::ClientContext& context);

// Empty if the hello is missing or malformed.
std::optional<Hello> read_hello(
    const std::multimap<grpc::string_ref, grpc::string_ref>& client_metadata);

// The handshake response of the accepting member.
struct Greeting {
  std::uint64_t incarnation = 0;  // of its data directory
  Level level = kUnknownLevel;
  Ticket ticket{};  // for a direct connection
  std::uint64_t run = 0;
};
void write_greeting(const Greeting& greeting, grpc::ServerContext& context);
// Call it after the first message has arrived.
Greeting read_greeting(const std::multimap<grpc::string_ref, grpc::string_ref>& server_metadata);

// Fails if the hello comes from another cluster or is addressed to another member, or
// if this member has no id yet.
LinkCheck check_hello(const Hello& hello, const Identity& self);

// Convert a refusal to a gRPC status and back. Any other status converts to nullopt.
grpc::Status refusal_status(const LinkRefusal& refusal);
std::optional<LinkRefusal> refusal_from_status(const grpc::Status& status);

}  // namespace conclave::transport
