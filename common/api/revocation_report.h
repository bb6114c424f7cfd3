#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"

namespace conclave::api {

// What a server says about revoked certificates in its response to Status.
struct RevocationReport {
  // The entries (tls/revocation.h) that the server enforces, and will still know after a restart.
  std::vector<std::string> entries{};
  // The server's own certificates, in PEM form. Revoking one of them would cut the server off.
  std::vector<std::string> own_certificates{};
  bool is_proxy = false;  // the report is about a proxy, and not about the member behind it
};

// Replaces the report that the response may have already.
void set_revocation_report(const RevocationReport& report, etcdserverpb::StatusResponse& status);
// Returns nullopt if the server does not enforce stored revocations. etcd, for example, does not.
std::optional<RevocationReport> revocation_report_of(const etcdserverpb::StatusResponse& status);

}  // namespace conclave::api
