#pragma once

#include <cstdint>
#include <map>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/level.h"

namespace conclave::api {

// Writes "Conclave" and the version of this build into Status.server.
void set_server_name(etcdserverpb::StatusResponse& status);

// The feature levels (base/level.h) that a member knows of. Status.levels holds them as
// `cluster:u32 *( member:u64 level:u32 )`, little-endian.
struct StatusLevels {
  Level cluster = kUnknownLevel;
  std::map<std::uint64_t, Level> members{};  // itself, and those that it is linked with
};
void set_levels(const StatusLevels& levels, etcdserverpb::StatusResponse& status);
// Empty if the server states none.
StatusLevels levels_of(const etcdserverpb::StatusResponse& status);

}  // namespace conclave::api
