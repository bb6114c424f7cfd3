#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/level.h"

namespace conclave::api {

// Status.version names a release of etcd, because clients switch features on by it. The server's
// own name and version are in an additional field, which etcd does not have and its clients skip.

// Writes "Conclave" and the version of this build into the additional field.
void set_server_name(etcdserverpb::StatusResponse& status);
// Reads that field; "" if the server is an etcd.
std::string server_name(const etcdserverpb::StatusResponse& status);

// The feature levels (base/level.h) that a member knows of, in another additional field.
struct StatusLevels {
  Level cluster = kUnknownLevel;
  std::map<std::uint64_t, Level> members{};  // itself, and those that it is linked with
};
void set_levels(const StatusLevels& levels, etcdserverpb::StatusResponse& status);
// Empty if the server states none.
StatusLevels levels_of(const etcdserverpb::StatusResponse& status);

// Warnings about a member that still serves but soon needs an operator, such as a certificate that
// is about to expire. They have their own additional field, because scripts treat a member with any
// entry in Status.errors as broken.
void add_warning(const std::string& text, etcdserverpb::StatusResponse& status);
std::vector<std::string> warnings_of(const etcdserverpb::StatusResponse& status);

// The name and the own_fingerprint() of the member's host, also in additional fields.
void set_host(const std::string& name, const std::string& fingerprint,
              etcdserverpb::StatusResponse& status);
// Empty if the server states none.
std::string host_name_of(const etcdserverpb::StatusResponse& status);
std::string fingerprint_of(const etcdserverpb::StatusResponse& status);

}  // namespace conclave::api
