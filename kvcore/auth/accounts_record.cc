// Encodes and decodes the record in which accounts are stored.
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "conclave/auth/accounts.h"
#include "conclave/auth/record.pb.h"

namespace conclave::auth {
namespace {

constexpr std::uint32_t kAccountsVersion = 1;
// Release 0.1 stores the unknown fields of a permission, nested as deeply as a log entry allows.
constexpr int kStoredNestingMax = 400;

}  // namespace

std::optional<std::string> Accounts::take_write() {
  if (!std::exchange(is_changed_, false)) return std::nullopt;
  return encode();
}

std::string Accounts::encode() const {
  AccountsRecord record;
  record.set_version(kAccountsVersion);
  record.set_enabled(enabled_);
  record.set_revision(revision_);
  for (const auto& [name, user] : users_) {
    UserRecord& stored = *record.add_users();
    stored.set_name(name);
    stored.set_password_hash(user.password_hash);
    stored.set_no_password(user.no_password);
    stored.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
    stored.set_since(user.since);
  }
  for (const auto& [name, permissions] : roles_) {
    RoleRecord& stored = *record.add_roles();
    stored.set_name(name);
    stored.mutable_permissions()->Assign(permissions.begin(), permissions.end());
  }
  return record.SerializeAsString();
}

Result<void> Accounts::restore(std::string_view stored) {
  AccountsRecord record;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(stored.data()),
                                               static_cast<int>(stored.size()));
  input.SetRecursionLimit(kStoredNestingMax);
  if (!record.ParseFromCodedStream(&input) || !input.ConsumedEntireMessage()) {
    return Error{Errc::corrupt, "the stored users cannot be decoded"};
  }
  record.DiscardUnknownFields();
  if (record.version() != kAccountsVersion) {
    return Error{Errc::refused, "the users are stored in version " +
                                    std::to_string(record.version()) +
                                    ", which this program does not know"};
  }
  Accounts restored;
  restored.enabled_ = record.enabled();
  restored.revision_ = record.revision();
  for (const UserRecord& user : record.users()) {
    restored.users_.emplace(user.name(), User{.password_hash = user.password_hash(),
                                              .no_password = user.no_password(),
                                              .roles = {user.roles().begin(), user.roles().end()},
                                              .since = user.since()});
  }
  for (const RoleRecord& role : record.roles()) {
    restored.roles_.emplace(role.name(),
                            Role(role.permissions().begin(), role.permissions().end()));
  }
  *this = std::move(restored);
  return {};
}

}  // namespace conclave::auth
