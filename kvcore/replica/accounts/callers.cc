#include "conclave/replica/accounts/callers.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace conclave::replica {

using api::Refusal;

api::Reply<auth::Caller> Callers::identify(const api::Credentials* credentials, Instant now) {
  if (credentials == nullptr) return auth::Caller();
  const auth::Accounts& accounts = core_.state.accounts();
  const std::string& token = credentials->token;
  if (token.empty()) return auth::Caller{credentials->certificate_name, accounts.revision()};
  if (core_.options.signed_tokens != nullptr) {
    std::optional<auth::Caller> caller = core_.options.signed_tokens->read(token);
    if (!caller) return Refusal::invalid_auth_token;
    if (!accounts.is_valid(*caller)) return Refusal::old_auth_revision;
    return *std::move(caller);
  }
  const std::string* user = tokens_.use(token, now);
  if (user == nullptr) return Refusal::invalid_auth_token;
  return auth::Caller{*user, accounts.revision()};
}

api::Reply<void> Callers::check(const api::AnyCall& call, Instant now) {
  if (!core_.state.accounts().enabled()) return {};
  const auth::Needs needs = auth::needs_of(call);
  const api::Credentials* credentials = shown_by(call);
  if (credentials != nullptr && credentials->is_member) return {};
  if (needs.empty() && credentials == nullptr) return {};
  const api::Reply<auth::Caller> caller = identify(credentials, now);
  if (!caller) return caller.error();
  return core_.state.accounts().check(*caller, needs, core_.state.lessor());
}

bool Callers::is_ahead(const api::Credentials* credentials) const {
  if (credentials == nullptr || core_.options.signed_tokens != nullptr) return false;
  const auto index = auth::Tokens::index_of(credentials->token);
  return index && *index > core_.state.applied_index();
}

void Callers::wait(const api::Credentials& credentials, Waiter waiter, Instant now) {
  // The queue is bounded because a client can forge a token whose login will never be applied.
  if (waiting_.size() >= kWaitingMax) return waiter.go_on(now);
  waiting_.push_back({*auth::Tokens::index_of(credentials.token),
                      now + core_.options.request_timeout, std::move(waiter)});
}

bool Callers::give_up(const google::protobuf::Message* response) {
  const auto found = std::ranges::find_if(
      waiting_, [response](const Waiting& each) { return each.waiter.response == response; });
  if (found == waiting_.end()) return false;
  core_.answer(*found->waiter.id, Refusal::stopped);
  waiting_.erase(found);
  return true;
}

void Callers::go_on(Instant now) {
  if (waiting_.empty()) return;
  const raft::Index applied = core_.state.applied_index();
  std::vector<Waiting> still;
  for (Waiting& each : std::exchange(waiting_, {})) {
    if (each.index <= applied || each.deadline <= now) {
      each.waiter.go_on(now);
    } else {
      still.push_back(std::move(each));
    }
  }
  waiting_.insert(waiting_.begin(), std::move_iterator(still.begin()),
                  std::move_iterator(still.end()));
}

void Callers::applied(const Proposal& proposal, raft::Index index) {
  switch (proposal.request_case()) {
    case Proposal::kLogin:
      return tokens_.add(token_of(proposal.login(), index), proposal.login().caller().user(), now_);
    case Proposal::kUserDelete:
      return tokens_.forget(proposal.user_delete().name());
    case Proposal::kUserChangePassword:
      return tokens_.forget(proposal.user_change_password().name());
    case Proposal::kAuthDisable:
      return tokens_.clear();
    default:
      return;
  }
}

void Callers::abandon(Refusal refusal) {
  for (const Waiting& each : std::exchange(waiting_, {})) {
    if (each.waiter.id) core_.answer(*each.waiter.id, refusal);
  }
}

}  // namespace conclave::replica
