#pragma once

#include <map>
#include <optional>
#include <string>

#include <grpcpp/grpcpp.h>

#include "conclave/transport/events.h"

namespace conclave::transport {

// The handshake request. The dialling member sends it with Link and the snapshot calls, as decimal
// numbers in the gRPC metadata.
struct Hello {
  Identity from;
  MemberId to = 0;
  // Set only for Link. By sending a lane, the dialling member declares that it also receives
  // packets on this link. Members that run the first protocol version send none.
  std::optional<Lane> lane{};
};

void write_hello(const Hello& hello, grpc::ClientContext& context);

// Empty if the hello is missing or malformed.
std::optional<Hello> read_hello(
    const std::multimap<grpc::string_ref, grpc::string_ref>& client_metadata);

// The handshake response: the accepting member sends the incarnation of its data directory. Call
// read_greeting() after the first message has arrived. It returns 0 if the peer runs an older
// version that sends no greeting.
void write_greeting(const Identity& self, grpc::ServerContext& context);
std::uint64_t read_greeting(const grpc::ClientContext& context);

// Returns a refusal if the hello comes from another cluster or is addressed to another member.
std::optional<LinkRefusal> refusal_of(const Hello& hello, const Identity& self);

// Convert a refusal to a gRPC status and back. Any other status converts to nullopt.
grpc::Status refusal_status(const LinkRefusal& refusal);
std::optional<LinkRefusal> refusal_from_status(const grpc::Status& status);

}  // namespace conclave::transport
