#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/cli/format/printer.h"

namespace conclave::cli {

// Texts about members, endpoints and snapshots; see printer.h.

struct EndpointStatus {
  std::string endpoint;
  etcdserverpb::StatusResponse status;
};

struct EndpointHealth {
  std::string endpoint;
  bool healthy = false;
  Duration took{};
  std::string error{};
};

struct EndpointHash {
  std::string endpoint;
  etcdserverpb::HashKVResponse hash;
};

// A member that was removed, updated or promoted.
struct MemberChange {
  std::string_view what;  // "removed from", "updated in" or "promoted in"
  std::uint64_t member = 0;
  // The reply's header, and the members as they are now. The three replies have the same fields.
  etcdserverpb::MemberListResponse reply{};
};

struct LeaderMove {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  etcdserverpb::MoveLeaderResponse reply{};
};

struct SavedSnapshot {
  std::string path;
  std::string endpoint;  // the member that sent it
  std::uint64_t size = 0;
  std::string sha256{};  // of the whole file, in hexadecimal
};

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::MemberListResponse& reply);
// `name`: of the new member; the reply does not contain it.
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::MemberAddResponse& reply,
                              const std::string& name);
Result<std::string> formatted(const PrintOptions& options, const MemberChange& change);
Result<std::string> formatted(const PrintOptions& options, const LeaderMove& move);
Result<std::string> formatted(const PrintOptions& options, const SavedSnapshot& saved);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointStatus>& all);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHealth>& all);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHash>& all);

// The flags of etcd and conclaved with which a member that has just been added must be started,
// quoted for a shell where necessary, without a line end. `name` is the new member's; the reply has
// the names of the others.
std::string start_flags(const std::string& name, const etcdserverpb::MemberAddResponse& reply);
// The peer URLs, with commas between, of other members that have not been started yet: the cluster
// learns a member's name when it starts, so the operator has to fill these names in.
std::string nameless_peers(const etcdserverpb::MemberAddResponse& reply);

}  // namespace conclave::cli
