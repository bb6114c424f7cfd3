#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/cli/format/printer.h"

namespace conclave::cli {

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

struct MemberChange {
  std::string_view what;  // the change: "removed from", "updated in" or "promoted in"
  std::uint64_t member = 0;
  // The responses to all three calls have the same fields: a header and the resulting members.
  etcdserverpb::MemberListResponse reply{};
};

struct LeaderMove {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  etcdserverpb::MoveLeaderResponse reply{};
};

struct SavedSnapshot {
  std::string path;
  std::string endpoint;  // the endpoint that the snapshot was downloaded from
  std::uint64_t size = 0;
  std::string sha256{};  // the whole file's digest, in hexadecimal
};

Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::MemberListResponse& reply);
// The caller passes the new member's `name`, because the reply does not contain it.
Result<std::string> formatted(const PrintOptions& options,
                              const etcdserverpb::MemberAddResponse& reply,
                              const std::string& name);
Result<std::string> formatted(const PrintOptions& options, const MemberChange& change);
Result<std::string> formatted(const PrintOptions& options, const LeaderMove& move);
Result<std::string> formatted(const PrintOptions& options, const SavedSnapshot& saved);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointStatus>& all);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHealth>& all);
Result<std::string> formatted(const PrintOptions& options, const std::vector<EndpointHash>& all);

// Returns the flags with which etcd or conclaved must be started as the newly added member `name`.
// They are quoted for a shell, and have no trailing newline.
std::string start_flags(const std::string& name, const etcdserverpb::MemberAddResponse& reply);
// Returns the comma-separated peer URLs of the other members that have never started. The cluster
// learns a member's name only when the member starts, so the operator has to fill in these names.
std::string nameless_peers(const etcdserverpb::MemberAddResponse& reply);

}  // namespace conclave::cli
