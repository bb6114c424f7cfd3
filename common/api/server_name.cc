#include "conclave/api/server_name.h"

#include <google/protobuf/unknown_field_set.h>

#include "conclave/api/revocation_report.h"
#include "conclave/base/bytes.h"

namespace conclave::api {
namespace {

// Far above the numbers of etcd's own fields.
constexpr int kServerField = 1000;
constexpr int kLevelsField = 1001;  // cluster:u32 *( member:u64 level:u32 ), little-endian
constexpr int kFingerprintField = 1002;
constexpr int kHostNameField = 1003;
constexpr int kWarningField = 1010;         // repeated
constexpr int kEnforcerField = 1020;        // "member" or "proxy"
constexpr int kRevocationField = 1021;      // repeated
constexpr int kOwnCertificateField = 1022;  // repeated

void add_field(etcdserverpb::StatusResponse& status, int number, const std::string& bytes) {
  status.GetReflection()->MutableUnknownFields(&status)->AddLengthDelimited(number, bytes);
}

std::vector<std::string> fields_of(const etcdserverpb::StatusResponse& status, int number) {
  std::vector<std::string> found;
  const auto& fields = status.GetReflection()->GetUnknownFields(status);
  for (int i = 0; i < fields.field_count(); ++i) {
    const auto& field = fields.field(i);
    if (field.number() != number) continue;
    if (field.type() == google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) {
      found.emplace_back(field.length_delimited());
    }
  }
  return found;
}

std::string field_of(const etcdserverpb::StatusResponse& status, int number) {
  const std::vector<std::string> found = fields_of(status, number);
  return found.empty() ? "" : found.front();
}

}  // namespace

void set_server_name(etcdserverpb::StatusResponse& status) {
  add_field(status, kServerField, "Conclave " CONCLAVE_VERSION);
}

std::string server_name(const etcdserverpb::StatusResponse& status) {
  return field_of(status, kServerField);
}

void set_levels(const StatusLevels& levels, etcdserverpb::StatusResponse& status) {
  std::string bytes;
  append_le(bytes, levels.cluster);
  for (const auto& [member, level] : levels.members) {
    append_le(bytes, member);
    append_le(bytes, level);
  }
  add_field(status, kLevelsField, bytes);
}

StatusLevels levels_of(const etcdserverpb::StatusResponse& status) {
  const std::string bytes = field_of(status, kLevelsField);
  ByteReader reader(bytes);
  StatusLevels levels{.cluster = reader.le<Level>().value_or(kUnknownLevel)};
  for (;;) {
    const auto member = reader.le<std::uint64_t>();
    const auto level = reader.le<Level>();
    if (!member || !level) return levels;
    levels.members.emplace(*member, *level);
  }
}

void add_warning(const std::string& text, etcdserverpb::StatusResponse& status) {
  add_field(status, kWarningField, text);
}

std::vector<std::string> warnings_of(const etcdserverpb::StatusResponse& status) {
  return fields_of(status, kWarningField);
}

void set_host(const std::string& name, const std::string& fingerprint,
              etcdserverpb::StatusResponse& status) {
  add_field(status, kHostNameField, name);
  add_field(status, kFingerprintField, fingerprint);
}

std::string host_name_of(const etcdserverpb::StatusResponse& status) {
  return field_of(status, kHostNameField);
}

std::string fingerprint_of(const etcdserverpb::StatusResponse& status) {
  return field_of(status, kFingerprintField);
}

void set_revocation_report(const RevocationReport& report, etcdserverpb::StatusResponse& status) {
  for (const int number : {kEnforcerField, kRevocationField, kOwnCertificateField}) {
    status.GetReflection()->MutableUnknownFields(&status)->DeleteByNumber(number);
  }
  add_field(status, kEnforcerField, report.is_proxy ? "proxy" : "member");
  for (const std::string& entry : report.entries) add_field(status, kRevocationField, entry);
  for (const std::string& pem : report.own_certificates) {
    add_field(status, kOwnCertificateField, pem);
  }
}

std::optional<RevocationReport> revocation_report_of(const etcdserverpb::StatusResponse& status) {
  const std::string enforcer = field_of(status, kEnforcerField);
  if (enforcer.empty()) return std::nullopt;
  return RevocationReport{.entries = fields_of(status, kRevocationField),
                          .own_certificates = fields_of(status, kOwnCertificateField),
                          .is_proxy = enforcer == "proxy"};
}

}  // namespace conclave::api
