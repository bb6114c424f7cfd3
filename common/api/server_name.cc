#include "conclave/api/server_name.h"

#include "conclave/api/revocation_report.h"
#include "conclave/base/bytes.h"

namespace conclave::api {

void set_server_name(etcdserverpb::StatusResponse& status) {
  status.set_server("Conclave " CONCLAVE_VERSION);
}

void set_levels(const StatusLevels& levels, etcdserverpb::StatusResponse& status) {
  std::string bytes;
  append_le(bytes, levels.cluster);
  for (const auto& [member, level] : levels.members) {
    append_le(bytes, member);
    append_le(bytes, level);
  }
  status.set_levels(bytes);
}

StatusLevels levels_of(const etcdserverpb::StatusResponse& status) {
  ByteReader reader(status.levels());
  StatusLevels levels{.cluster = reader.le<Level>().value_or(kUnknownLevel)};
  for (;;) {
    const auto member = reader.le<std::uint64_t>();
    const auto level = reader.le<Level>();
    if (!member || !level) return levels;
    levels.members.emplace(*member, *level);
  }
}

void set_revocation_report(const RevocationReport& report, etcdserverpb::StatusResponse& status) {
  status.set_enforcer(report.is_proxy ? "proxy" : "member");
  status.mutable_revocations()->Assign(report.entries.begin(), report.entries.end());
  status.mutable_own_certificates()->Assign(report.own_certificates.begin(),
                                            report.own_certificates.end());
}

std::optional<RevocationReport> revocation_report_of(const etcdserverpb::StatusResponse& status) {
  if (status.enforcer().empty()) return std::nullopt;
  return RevocationReport{
      .entries = {status.revocations().begin(), status.revocations().end()},
      .own_certificates = {status.own_certificates().begin(), status.own_certificates().end()},
      .is_proxy = status.enforcer() == "proxy"};
}

}  // namespace conclave::api
