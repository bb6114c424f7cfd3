#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/level.h"
#include "conclave/cli/format/printer.h"

namespace conclave::cli {

// Members and endpoints as rows of text: the simple format joins their cells with commas, the table
// format draws frames around them.
using Rows = std::vector<std::vector<std::string>>;

std::vector<std::string> member_row(const etcdserverpb::Member& member);
Rows member_rows(const etcdserverpb::MemberListResponse& reply);
// The server at an endpoint: "Conclave" and its version, or for etcd the version alone, as etcdctl
// prints it.
std::string server_text(const etcdserverpb::StatusResponse& status);
// The level of the server at an endpoint, and that of its cluster as the server knows it;
// kUnknownLevel if it does not say. Of a server that states no level, another of `all` may know it.
struct EndpointLevels {
  Level own = kUnknownLevel;
  Level cluster = kUnknownLevel;
};
EndpointLevels levels_at(const etcdserverpb::StatusResponse& status,
                         const std::vector<EndpointStatus>& all);
// Whether there is a column for the bytes in use, beside the size of the file.
enum class InUse : std::uint8_t { hidden, shown };
Rows status_rows(const std::vector<EndpointStatus>& all, InUse in_use);
Rows health_rows(const std::vector<EndpointHealth>& all);
Rows hash_rows(const std::vector<EndpointHash>& all);

}  // namespace conclave::cli
