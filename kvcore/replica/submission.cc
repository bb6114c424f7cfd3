#include "conclave/replica/submission.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "conclave/api/version.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"
#include "conclave/mvcc/validate.h"
#include "conclave/replica/membership/promotion.h"

namespace conclave::replica {
namespace {

using api::Refusal;
using google::protobuf::Message;

// How much larger the store may become by this call. Deletions are let through when it is full.
std::uint64_t added_bytes(const api::AnyCall& call) {
  constexpr std::uint64_t kOverhead = 64;  // of a record's key, revisions and place
  return std::visit(
      [](const auto& each) {
        return each.adds_data(*each.request) ? kOverhead + each.request->ByteSizeLong() : 0;
      },
      call);
}

bool are_urls(const google::protobuf::RepeatedPtrField<std::string>& texts) {
  return !texts.empty() && std::ranges::all_of(texts, [](const std::string& text) {
    return parse_url(text).has_value() && std::ranges::none_of(text, is_ascii_control);
  });
}

// Two or three numbers with a point between them.
bool is_version(std::string_view text) {
  const auto points = std::ranges::count(text, '.');
  const bool has_digits_between =
      !text.starts_with('.') && !text.ends_with('.') && !text.contains("..");
  return (points == 1 || points == 2) && has_digits_between &&
         text.find_first_not_of("0123456789.") == std::string_view::npos;
}

etcdserverpb::Member member_of(std::uint64_t id) {
  etcdserverpb::Member member;
  member.set_id(id);
  return member;
}

// Carries out one call. An overload that succeeds has seen to it that the call is answered.
struct Submission {
  const Submissions::Parts& parts;
  const RequestId id;
  const Instant now;
  const std::optional<Instant> deadline;  // of a write; none: the usual one

  api::Reply<void> operator()(const api::RangeCall& call) {
    if (auto valid = mvcc::validate(*call.request); !valid) return valid;
    return read(call, call.request->serializable());
  }
  api::Reply<void> operator()(const api::PutCall& call) {
    if (auto valid = mvcc::validate(*call.request); !valid) return valid;
    return propose_uncopied(call, &Proposal::unsafe_arena_set_allocated_put,
                            &Proposal::unsafe_arena_release_put);
  }
  api::Reply<void> operator()(const api::DeleteRangeCall& call) {
    if (auto valid = mvcc::validate(*call.request); !valid) return valid;
    return propose_as(call, &Proposal::mutable_delete_range);
  }
  api::Reply<void> operator()(const api::TxnCall& call) {
    auto valid = mvcc::validate(*call.request, options().max_txn_operations);
    if (!valid) return valid;
    if (!call.writes(*call.request)) return read(call, api::is_serializable(*call.request));
    return propose_uncopied(call, &Proposal::unsafe_arena_set_allocated_txn,
                            &Proposal::unsafe_arena_release_txn);
  }
  api::Reply<void> operator()(const api::CompactCall& call) {
    return propose_as(call, &Proposal::mutable_compact);
  }

  api::Reply<void> operator()(const api::LeaseGrantCall& call) {
    Proposal proposal;
    *proposal.mutable_lease_grant() = *call.request;
    while (proposal.lease_grant().id() == 0) {
      // A positive id, which looks the same whether a client prints it as signed or as unsigned.
      const auto drawn = static_cast<std::int64_t>(parts.core.random.next() >> 1);
      if (!state().lessor().exists(drawn)) proposal.mutable_lease_grant()->set_id(drawn);
    }
    return propose(call, proposal);
  }
  api::Reply<void> operator()(const api::LeaseRevokeCall& call) {
    return propose_as(call, &Proposal::mutable_lease_revoke);
  }
  api::Reply<void> operator()(const api::LeaseKeepAliveCall& call) {
    if (auto allowed = check_caller(call); !allowed) return allowed;
    parts.leases.renew({id, call.request->id(), call.response, now + options().request_timeout});
    return {};
  }
  api::Reply<void> operator()(const api::LeaseTimeToLiveCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::LeaseLeasesCall& call) { return read(call, false); }

  api::Reply<void> operator()(const api::StatusCall& call) { return read(call, true); }
  api::Reply<void> operator()(const api::HashKvCall& call) { return read(call, true); }
  api::Reply<void> operator()(const api::DefragmentCall& call) {
    if (auto allowed = check_caller(call); !allowed) return allowed;
    parts.checkpoints.defragment(id);
    return {};
  }
  api::Reply<void> operator()(const api::AlarmCall& call) {
    if (!call.writes(*call.request)) return read(call, false);
    Proposal proposal;
    *proposal.mutable_alarm_change()->mutable_request() = *call.request;
    return propose(call, proposal);
  }
  api::Reply<void> operator()(const api::MoveLeaderCall& call) {
    if (auto allowed = check_caller(call); !allowed) return allowed;
    return parts.members.move_leader(id, call.request->targetid(), now);
  }

  api::Reply<void> operator()(const api::MemberListCall& call) {
    return read(call, !call.request->linearizable());
  }
  api::Reply<void> operator()(const api::MemberAddCall& call) {
    if (!are_urls(call.request->peerurls())) return Refusal::member_urls_invalid;
    const Membership& members = state().membership();
    // A larger cluster refuses a voter that would cost its majority.
    const bool votes_late = call.request->late_vote() && !call.request->islearner() &&
                            members.config().voters.size() == 1;
    etcdserverpb::Member member;
    do {
      const std::uint64_t drawn = parts.core.random.next();
      member.set_id(votes_late ? (drawn & ~kLateVoteMask) | kLateVoteMark : drawn);
    } while (member.id() == 0 || members.find(member.id()) != nullptr ||
             members.removed(member.id()) || has_late_vote(member.id()) != votes_late);
    *member.mutable_peerurls() = call.request->peerurls();
    member.set_islearner(call.request->islearner() || votes_late);
    return change_members(call, MemberChange::ADD, std::move(member));
  }
  api::Reply<void> operator()(const api::MemberRemoveCall& call) {
    return change_members(call, MemberChange::REMOVE, member_of(call.request->id()));
  }
  api::Reply<void> operator()(const api::MemberUpdateCall& call) {
    if (!are_urls(call.request->peerurls())) return Refusal::member_urls_invalid;
    etcdserverpb::Member member = member_of(call.request->id());
    *member.mutable_peerurls() = call.request->peerurls();
    return change_members(call, MemberChange::UPDATE, std::move(member));
  }
  api::Reply<void> operator()(const api::MemberPromoteCall& call) {
    return change_members(call, MemberChange::PROMOTE, member_of(call.request->id()));
  }

  api::Reply<void> operator()(const api::DowngradeCall& call) {
    if (auto allowed = check_caller(call); !allowed) return allowed;
    if (call.request->action() != etcdserverpb::DowngradeRequest::CANCEL) {
      return is_version(call.request->version()) ? Refusal::downgrade_version_invalid
                                                 : Refusal::downgrade_version_malformed;
    }
    // As in etcd, CANCEL succeeds although no downgrade is under way.
    parts.core.fill_current_header(call.response->mutable_header());
    const std::string_view version = api::kStorageVersion;
    call.response->set_version(std::string(version.substr(0, version.rfind('.'))));
    parts.core.answer(id, {});
    return {};
  }

  api::Reply<void> operator()(const api::LockCall& call) {
    return parts.turns.enter(id, call, now);
  }
  api::Reply<void> operator()(const api::CampaignCall& call) {
    return parts.turns.enter(id, call, now);
  }
  api::Reply<void> operator()(const api::UnlockCall& call) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(call.request->key());
    return pass_on<api::DeleteRangeCall>(call, std::move(request),
                                         [](const auto&, auto&) { return api::Reply<void>(); });
  }
  api::Reply<void> operator()(const api::ProclaimCall& call) {
    if (!call.request->has_leader()) return Refusal::leader_not_given;
    return pass_on<api::TxnCall>(call, proclaim(*call.request),
                                 [](const auto& answer, auto&) -> api::Reply<void> {
                                   if (!answer.succeeded()) return Refusal::not_elected_leader;
                                   return {};
                                 });
  }
  api::Reply<void> operator()(const api::ResignCall& call) {
    if (!call.request->has_leader()) return Refusal::leader_not_given;
    return pass_on<api::TxnCall>(call, resign(*call.request),
                                 [](const auto&, auto&) { return api::Reply<void>(); });
  }
  api::Reply<void> operator()(const api::LeaderCall& call) {
    return pass_on<api::RangeCall>(call, find_leader(call.request->name()),
                                   [](const auto& answer, auto& response) -> api::Reply<void> {
                                     if (answer.kvs_size() == 0) return Refusal::no_elected_leader;
                                     *response.mutable_kv() = answer.kvs(0);
                                     return {};
                                   });
  }

  api::Reply<void> operator()(const api::SnapshotRightCall& call) { return read(call, true); }

  api::Reply<void> operator()(const api::AuthStatusCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::AuthenticateCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::UserGetCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::UserListCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::RoleGetCall& call) { return read(call, false); }
  api::Reply<void> operator()(const api::RoleListCall& call) { return read(call, false); }

  api::Reply<void> operator()(const api::UserAddCall& call) {
    Proposal proposal;
    proposal.mutable_user_add()->set_name(call.request->name());
    *proposal.mutable_user_add()->mutable_options() = call.request->options();
    if (call.request->options().no_password()) return propose(call, proposal);
    return hash(call, std::move(proposal));
  }
  api::Reply<void> operator()(const api::UserChangePasswordCall& call) {
    Proposal proposal;
    proposal.mutable_user_change_password()->set_name(call.request->name());
    if (!call.request->password().empty()) return hash(call, std::move(proposal));
    // As in etcd, the client may send a hash instead. A user with neither cannot log in.
    std::optional<std::string> given = decode_password_hash(call.request->hashedpassword());
    if (!given) return Refusal::invalid_auth_management;
    proposal.mutable_user_change_password()->set_hashedpassword(*std::move(given));
    return propose(call, proposal);
  }
  api::Reply<void> operator()(const api::AuthEnableCall& call) {
    return propose_as(call, &Proposal::mutable_auth_enable);
  }
  api::Reply<void> operator()(const api::AuthDisableCall& call) {
    return propose_as(call, &Proposal::mutable_auth_disable);
  }
  api::Reply<void> operator()(const api::UserDeleteCall& call) {
    return propose_as(call, &Proposal::mutable_user_delete);
  }
  api::Reply<void> operator()(const api::UserGrantRoleCall& call) {
    return propose_as(call, &Proposal::mutable_user_grant_role);
  }
  api::Reply<void> operator()(const api::UserRevokeRoleCall& call) {
    return propose_as(call, &Proposal::mutable_user_revoke_role);
  }
  api::Reply<void> operator()(const api::RoleAddCall& call) {
    return propose_as(call, &Proposal::mutable_role_add);
  }
  api::Reply<void> operator()(const api::RoleDeleteCall& call) {
    return propose_as(call, &Proposal::mutable_role_delete);
  }
  api::Reply<void> operator()(const api::RoleGrantPermissionCall& call) {
    return propose_as(call, &Proposal::mutable_role_grant_permission);
  }
  api::Reply<void> operator()(const api::RoleRevokePermissionCall& call) {
    return propose_as(call, &Proposal::mutable_role_revoke_permission);
  }

 private:
  const Options& options() const { return parts.core.options; }
  const StateMachine& state() const { return parts.core.state; }

  api::Reply<void> read(const api::AnyCall& call, bool serializable) {
    const Core& core = parts.core;
    if (serializable && (!core.has_data() || core.raft.is_halted())) {
      // The operator has to hear why this member does not serve, and may save a halted one's data.
      const bool saves = core.has_data() && std::holds_alternative<api::SnapshotRightCall>(call);
      const bool describes = std::holds_alternative<api::StatusCall>(call) ||
                             std::holds_alternative<api::MemberListCall>(call);
      const bool has_error = !core.has_leader() || core.stall.any();
      if (!saves && !(describes && has_error)) return Refusal::no_leader;
    }
    if (serializable) {
      parts.reads.read_applied(id, call, now);
    } else {
      parts.reads.read_linearizable(id, call, now);
    }
    return {};
  }
  // Checks the client's rights to a call that this member carries out without a log entry.
  api::Reply<void> check_caller(const api::AnyCall& call) {
    if (!parts.core.has_data()) return Refusal::no_leader;
    if (!state().accounts().enabled()) return {};
    return parts.callers.check(call, now);
  }
  // Records the user in the proposal, so that the state machine can check rights when it applies
  // it.
  api::Reply<void> name_caller(const api::Credentials* credentials, Proposal& proposal) {
    const api::Reply<auth::Caller> caller = parts.callers.identify(credentials, now);
    if (!caller) return caller.error();
    proposal.mutable_caller()->set_user(caller->user);
    proposal.mutable_caller()->set_revision(caller->revision);
    return {};
  }
  api::Reply<void> propose(const auto& call, Proposal& proposal) {
    if (is_own_call(id) && call.credentials != nullptr && call.credentials->is_member) {
      proposal.set_by_member(true);
    } else if (state().accounts().enabled()) {
      if (auto named = name_caller(call.credentials, proposal); !named) return named;
    }
    return parts.proposals.propose(id, call.response, proposal, now, deadline);
  }
  // Makes another call in place of this one. `convert` fills this call's response (the header is
  // already set) from the other's, or returns a refusal.
  template <class Step, class ApiCall, class Convert>
  api::Reply<void> pass_on(const ApiCall& call, typename Step::Request request, Convert convert) {
    const auto then = [&core = parts.core, id = id, call, convert](api::Reply<void> reply,
                                                                   const auto& answer, Instant) {
      if (!reply) return core.answer(id, reply);
      *call.response->mutable_header() = answer.header();
      core.answer(id, convert(answer, *call.response));
    };
    parts.own_calls.make<Step>(OwnCalls::client_of(call), std::move(request), now, then);
    return {};
  }
  template <class Call>
  api::Reply<void> propose_as(const Call& call, typename Call::Request* (Proposal::*request)()) {
    Proposal proposal;
    *(proposal.*request)() = *call.request;
    // Unknown fields mean nothing to the accounts, so they stay out of the log.
    if (concerns_accounts(proposal)) proposal.DiscardUnknownFields();
    return propose(call, proposal);
  }
  // For the frequent writes: the proposal borrows the request while it is encoded, which leaves
  // the request unchanged.
  template <class Request>
  api::Reply<void> propose_uncopied(const auto& call, void (Proposal::*lend)(Request*),
                                    Request* (Proposal::*take_back)()) {
    Proposal proposal;
    (proposal.*lend)(const_cast<Request*>(call.request));
    const api::Reply<void> proposed = propose(call, proposal);
    (proposal.*take_back)();
    return proposed;
  }
  // Checks the client's rights before this member spends time on the hash.
  api::Reply<void> hash(const auto& call, Proposal proposal) {
    if (state().accounts().enabled()) {
      if (auto allowed = check_caller(call); !allowed) return allowed;
      if (auto named = name_caller(call.credentials, proposal); !named) return named;
    }
    return parts.passwords.hash(id, call.response, call.request->password(), std::move(proposal),
                                now);
  }
  api::Reply<void> change_members(const auto& call, MemberChange::Kind kind,
                                  etcdserverpb::Member member) {
    if (auto allowed = check_caller(call); !allowed) return allowed;
    Proposal proposal;
    proposal.mutable_member_change()->set_kind(kind);
    *proposal.mutable_member_change()->mutable_member() = std::move(member);
    return propose(call, proposal);
  }
};

}  // namespace

void Submissions::submit(RequestId id, const api::AnyCall& call, std::size_t waiting, Instant now) {
  if (auto allowed = check_role(call); !allowed) return parts_.core.answer(id, allowed);
  if (auto allowed = check_load(call, waiting); !allowed) return parts_.core.answer(id, allowed);
  if (!parts_.quota.has_room_for(added_bytes(call))) return parts_.quota.refuse(id, now);
  const api::Credentials* credentials = Callers::shown_by(call);
  if (parts_.core.state.accounts().enabled() && parts_.callers.is_ahead(credentials)) {
    // This member may never learn of that login, and the operator has to hear why.
    const auto* status = std::get_if<api::StatusCall>(&call);
    if (status != nullptr && (parts_.core.stall.any() || !parts_.core.has_leader())) {
      return parts_.reads.read_public_status(id, *status, now);
    }
    const auto* response =
        std::visit([](const auto& each) -> const Message* { return each.response; }, call);
    const auto go_on = [this, id, call](Instant later) {
      carry_out(id, call, later, std::nullopt);
    };
    return parts_.callers.wait(*credentials, {id, response, go_on}, now);
  }
  carry_out(id, call, now, std::nullopt);
}

void Submissions::carry_out(RequestId id, const api::AnyCall& call, Instant now,
                            std::optional<Instant> deadline) {
  const api::Reply<void> begun = std::visit(Submission{parts_, id, now, deadline}, call);
  if (begun == Refusal::no_space && !parts_.core.state.alarms().any(etcdserverpb::NOSPACE)) {
    return parts_.quota.refuse(id, now);  // what the write copies exceeds this member's quota
  }
  if (!begun) parts_.core.answer(id, begun);
}

api::Reply<void> Submissions::check_role(const api::AnyCall& call) const {
  // Nothing was proposed, so clients of a cluster may ask another member.
  if (parts_.core.draining) return parts_.core.is_grouped() ? Refusal::no_leader : Refusal::stopped;
  if (parts_.corruption.holds_back()) return Refusal::no_leader;
  // The entry would name no user, and be refused for that when it is applied.
  if (parts_.core.awaits_auth() && api::writes(call)) return Refusal::no_leader;
  const raft::ConfigState& config = parts_.core.state.membership().config();
  if (config.is_voter(parts_.core.options.self.id)) {
    // A stalled member could forward these calls, but would never learn their outcome.
    const bool is_futile =
        parts_.core.stall.is_behind &&
        (api::writes(call) || std::holds_alternative<api::LeaseKeepAliveCall>(call));
    return is_futile ? Refusal::no_leader : api::Reply<void>();
  }
  // A member that has just joined has no state yet to answer from, even once raft lists it.
  if (!config.is_learner(parts_.core.options.self.id)) return Refusal::no_leader;
  return api::learner_answers(call) ? api::Reply<void>() : Refusal::not_supported_for_learner;
}

api::Reply<void> Submissions::check_load(const api::AnyCall& call, std::size_t waiting) const {
  if (waiting >= parts_.core.options.max_waiting_calls) return Refusal::too_many_requests;
  if (!api::writes(call)) return {};
  // A write that waits for a leader, or for its answer, is in memory twice: as the call and as the
  // proposal.
  if (parts_.proposals.bytes() >= 4 * parts_.core.options.max_uncommitted_bytes) {
    return Refusal::too_many_requests;
  }
  return parts_.proposals.check_growth();
}

}  // namespace conclave::replica
