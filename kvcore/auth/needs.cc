#include "conclave/auth/needs.h"

#include <concepts>
#include <variant>

namespace conclave::auth {
namespace {

using namespace etcdserverpb;  // NOLINT: a list of this package's requests
using Kind = Need::Kind;

template <class Request, class... Requests>
concept AnyOf = (std::same_as<Request, Requests> || ...);

class Walk {
 public:
  void add(const RangeRequest& request) { keys(Kind::read, request.key(), request.range_end()); }

  // Revoking or expiring a lease deletes its keys, so attaching another key requires write
  // permission for all of them.
  void add(const PutRequest& request) {
    keys(Kind::write, request.key());
    if (request.lease() != 0) keys_of_lease(Kind::write_lease, request.lease());
    if (request.prev_kv()) keys(Kind::read, request.key());
  }

  void add(const DeleteRangeRequest& request) {
    keys(Kind::write, request.key(), request.range_end());
    if (request.prev_kv()) keys(Kind::read, request.key(), request.range_end());
  }

  void add(const TxnRequest& request) {
    for (const Compare& compare : request.compare()) {
      keys(Kind::read, compare.key(), compare.range_end());
    }
    for (const auto* operations : {&request.success(), &request.failure()}) {
      for (const RequestOp& operation : *operations) add(operation);
    }
  }

  void add(const WatchCreateRequest& request) {
    constexpr std::string_view kFirstKey("\0", 1);
    keys(Kind::read, request.key().empty() ? kFirstKey : request.key(), request.range_end());
  }

  void add(const LeaseGrantRequest&) { add(Kind::login); }
  void add(const LeaseRevokeRequest& request) {
    add(Kind::login);
    keys_of_lease(Kind::write_lease, request.id());
  }
  void add(const LeaseKeepAliveRequest& request) {
    add(Kind::login);
    keys_of_lease(Kind::write_lease, request.id());
  }
  void add(const LeaseTimeToLiveRequest& request) {
    add(Kind::login);
    if (request.keys()) keys_of_lease(Kind::read_lease, request.id());
  }
  void add(const LeaseLeasesRequest&) {
    add(Kind::login);
    add(Kind::read_leases);
  }

  void add(const AlarmRequest& request) {
    add(request.action() == AlarmRequest::GET ? Kind::login : Kind::root);
  }
  void add(const AuthUserGetRequest& request) { keys(Kind::self, request.name()); }
  void add(const AuthRoleGetRequest& request) { keys(Kind::role, request.role()); }

  template <AnyOf<StatusRequest, MemberListRequest> Request>
  void add(const Request&) {
    add(Kind::login);
  }

  template <AnyOf<
      CompactionRequest, HashKVRequest, DefragmentRequest, MoveLeaderRequest, SnapshotRequest,
      DowngradeRequest, MemberAddRequest, MemberRemoveRequest, MemberUpdateRequest,
      MemberPromoteRequest, AuthEnableRequest, AuthDisableRequest, AuthUserAddRequest,
      AuthUserListRequest, AuthUserDeleteRequest, AuthUserChangePasswordRequest,
      AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, AuthRoleAddRequest, AuthRoleListRequest,
      AuthRoleDeleteRequest, AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest>
                Request>
  void add(const Request&) {
    add(Kind::root);
  }

  // Clients send these before they log in.
  template <AnyOf<AuthStatusRequest, AuthenticateRequest> Request>
  void add(const Request&) {}

  // The replica carries these out as several calls, and checks the rights for each.
  template <
      AnyOf<v3lockpb::LockRequest, v3lockpb::UnlockRequest, v3electionpb::CampaignRequest,
            v3electionpb::ProclaimRequest, v3electionpb::ResignRequest, v3electionpb::LeaderRequest>
          Request>
  void add(const Request&) {}

  Needs take() { return std::move(needs_); }

 private:
  void add(Kind kind) { needs_.push_back({kind}); }
  void keys(Kind kind, std::string_view key, std::string_view range_end = {}) {
    needs_.push_back({kind, key, range_end});
  }
  void keys_of_lease(Kind kind, std::int64_t lease) { needs_.push_back({kind, {}, {}, lease}); }

  void add(const RequestOp& operation) {
    switch (operation.request_case()) {
      case RequestOp::kRequestRange:
        return add(operation.request_range());
      case RequestOp::kRequestPut:
        return add(operation.request_put());
      case RequestOp::kRequestDeleteRange:
        return add(operation.request_delete_range());
      case RequestOp::kRequestTxn:
        return add(operation.request_txn());
      case RequestOp::REQUEST_NOT_SET:
        return;
    }
  }

  Needs needs_;
};

template <class Request>
Needs walked(const Request& request) {
  Walk walk;
  walk.add(request);
  return walk.take();
}

}  // namespace

Needs needs_of(const api::AnyCall& call) {
  return std::visit([](const auto& each) { return walked(*each.request); }, call);
}

Needs needs_of(const WatchCreateRequest& request) {
  return walked(request);
}

}  // namespace conclave::auth
