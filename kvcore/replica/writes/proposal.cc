#include "conclave/replica/writes/proposal.h"

#include <google/protobuf/io/coded_stream.h>

#include "conclave/base/text/format.h"

namespace conclave::replica {

bool parse_proposal(const std::string& payload, Proposal& proposal) {
  constexpr int kNestingMax = 400;
  constexpr std::size_t kShortBytes = 4096;
  // Faster, but limited to protobuf's default depth.
  if (payload.size() <= kShortBytes && proposal.ParseFromString(payload)) return true;
  google::protobuf::io::CodedInputStream input(
      reinterpret_cast<const std::uint8_t*>(payload.data()), static_cast<int>(payload.size()));
  input.SetRecursionLimit(kNestingMax);
  return proposal.ParseFromCodedStream(&input) && input.ConsumedEntireMessage();
}

Error unreadable_entry(std::uint64_t index) {
  return {Errc::corrupt, formatted("log entry {} cannot be read", index)};
}

std::optional<api::AnyCall> call_of(const Proposal& proposal) {
  switch (proposal.request_case()) {
    case Proposal::kPut:
      return api::PutCall{{&proposal.put()}};
    case Proposal::kDeleteRange:
      return api::DeleteRangeCall{{&proposal.delete_range()}};
    case Proposal::kTxn:
      return api::TxnCall{{&proposal.txn()}};
    case Proposal::kCompact:
      return api::CompactCall{{&proposal.compact()}};
    case Proposal::kLeaseGrant:
      return api::LeaseGrantCall{{&proposal.lease_grant()}};
    case Proposal::kLeaseRevoke:
      return api::LeaseRevokeCall{{&proposal.lease_revoke()}};
    case Proposal::kAlarmChange:
      return api::AlarmCall{{&proposal.alarm_change().request()}};
    // All changes of members need the same right.
    case Proposal::kMemberChange:
      return api::MemberUpdateCall{{&etcdserverpb::MemberUpdateRequest::default_instance()}};
    case Proposal::kAuthEnable:
      return api::AuthEnableCall{{&proposal.auth_enable()}};
    case Proposal::kAuthDisable:
      return api::AuthDisableCall{{&proposal.auth_disable()}};
    case Proposal::kUserAdd:
      return api::UserAddCall{{&proposal.user_add()}};
    case Proposal::kUserDelete:
      return api::UserDeleteCall{{&proposal.user_delete()}};
    case Proposal::kUserChangePassword:
      return api::UserChangePasswordCall{{&proposal.user_change_password()}};
    case Proposal::kUserGrantRole:
      return api::UserGrantRoleCall{{&proposal.user_grant_role()}};
    case Proposal::kUserRevokeRole:
      return api::UserRevokeRoleCall{{&proposal.user_revoke_role()}};
    case Proposal::kRoleAdd:
      return api::RoleAddCall{{&proposal.role_add()}};
    case Proposal::kRoleDelete:
      return api::RoleDeleteCall{{&proposal.role_delete()}};
    case Proposal::kRoleGrantPermission:
      return api::RoleGrantPermissionCall{{&proposal.role_grant_permission()}};
    case Proposal::kRoleRevokePermission:
      return api::RoleRevokePermissionCall{{&proposal.role_revoke_permission()}};
    default:
      return std::nullopt;
  }
}

bool concerns_accounts(const Proposal& proposal) {
  return proposal.request_case() >= Proposal::kAuthEnable;
}

std::string token_of(const Login& login, std::uint64_t index) {
  return login.token() + "." + std::to_string(index);
}

bool is_client_write(const Proposal& proposal) {
  switch (proposal.request_case()) {
    case Proposal::kPut:
    case Proposal::kDeleteRange:
    case Proposal::kTxn:
    case Proposal::kCompact:
    case Proposal::kLeaseGrant:
    case Proposal::kLeaseRevoke:
      return true;
    default:
      return false;
  }
}

bool adds_data(const Proposal& proposal) {
  switch (proposal.request_case()) {
    case Proposal::kPut:
      return api::PutCall::adds_data(proposal.put());
    case Proposal::kTxn:
      return api::TxnCall::adds_data(proposal.txn());
    case Proposal::kLeaseGrant:
      return api::LeaseGrantCall::adds_data(proposal.lease_grant());
    default:
      return false;
  }
}

}  // namespace conclave::replica
