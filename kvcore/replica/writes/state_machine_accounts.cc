// Users and rights in the state machine.
#include <utility>

#include "conclave/base/planted_bugs.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/writes/state_machine.h"

namespace conclave::replica {
namespace {

using api::Refusal;
using api::Reply;

Reply<void> change(auth::Accounts& accounts, const Proposal& proposal) {
  switch (proposal.request_case()) {
    case Proposal::kAuthEnable:
      return accounts.apply(proposal.auth_enable());
    case Proposal::kAuthDisable:
      return accounts.apply(proposal.auth_disable());
    case Proposal::kUserAdd:
      return accounts.apply(proposal.user_add());
    case Proposal::kUserDelete:
      return accounts.apply(proposal.user_delete());
    case Proposal::kUserChangePassword:
      return accounts.apply(proposal.user_change_password());
    case Proposal::kUserGrantRole:
      return accounts.apply(proposal.user_grant_role());
    case Proposal::kUserRevokeRole:
      return accounts.apply(proposal.user_revoke_role());
    case Proposal::kRoleAdd:
      return accounts.apply(proposal.role_add());
    case Proposal::kRoleDelete:
      return accounts.apply(proposal.role_delete());
    case Proposal::kRoleGrantPermission:
      return accounts.apply(proposal.role_grant_permission());
    case Proposal::kRoleRevokePermission:
      return accounts.apply(proposal.role_revoke_permission());
    default:
      CONCLAVE_CHECK(false, "an entry that does not concern accounts");
      return {};
  }
}

}  // namespace

// The member that proposed the entry may not have known yet that authentication is on. Then the
// entry names no user, and is refused.
std::optional<Refusal> StateMachine::refuse_for_rights(const Proposal& proposal) const {
  if (proposal.by_member() || CONCLAVE_PLANTED(entry_needs_no_right)) return std::nullopt;
  const std::optional<api::AnyCall> call = call_of(proposal);
  if (!call) return std::nullopt;
  const auth::Caller caller{proposal.caller().user(), proposal.caller().revision()};
  return accounts_.refusal_of(caller, auth::needs_of(*call), lessor_);
}

// Returns the token in the response.
Reply<void> StateMachine::log_in(const Login& login, google::protobuf::Message* response) {
  if (!accounts_.enabled()) return Refusal::authentication_not_enabled;
  if (!accounts_.is_valid({login.caller().user(), login.caller().revision()})) {
    return Refusal::authentication_failed;
  }
  if (response != nullptr) {
    static_cast<etcdserverpb::AuthenticateResponse*>(response)->set_token(
        token_of(login, applied_index_ + 1));
  }
  return {};
}

StateMachine::Outcome StateMachine::apply_to_accounts(const Proposal& proposal,
                                                      google::protobuf::Message* response) {
  Outcome outcome;
  const Reply<void> done =
      proposal.has_login() ? log_in(proposal.login(), response) : change(accounts_, proposal);
  if (!done) outcome.refusal = done.error();
  if (done && response != nullptr) header_of(*response).set_revision(store_->current_revision());
  return outcome;
}

}  // namespace conclave::replica
