#pragma once

#include <cstdint>
#include <variant>

#include "conclave/api/auth.pb.h"
#include "conclave/api/credentials.h"
#include "conclave/api/election.pb.h"
#include "conclave/api/lock.pb.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/api/txn_kind.h"

namespace conclave::api {

// The unary calls of the API, each described once: its messages, its name on the wire, and the
// properties by which a member decides whether to accept it. The gRPC service, the queue of the
// core and the replica all work from this list.
//
// A new call is an entry here and in AnyCall, and a function that carries it out in
// replica/submission.cc.

// What a call does to the store, whatever its request says.
enum class Effect : std::uint8_t { reads, writes, adds_data };

// A decoded request, the place for its answer, and who asks. All belong to the caller, and must
// stay alive and untouched until the call is answered.
//
// A call overrides the functions below if their result depends on its request.
template <class RequestType, class ResponseType, Effect kEffect = Effect::reads>
struct Call {
  using Request = RequestType;
  using Response = ResponseType;

  const Request* request = nullptr;
  Response* response = nullptr;
  const Credentials* credentials = nullptr;  // null: nobody has logged in

  // The call needs an entry of its own in the log.
  static bool writes(const Request&) { return kEffect != Effect::reads; }
  // The call may make the store larger, and is refused when there is no space.
  static bool adds_data(const Request&) { return kEffect == Effect::adds_data; }
  // A learner answers this call, too. It refuses all others, as in etcd, and clients then ask
  // another member.
  static bool learner_answers(const Request&) { return false; }
  // Most refusals are sent with the code `unknown` and their own text, as etcd's lock and election
  // services do.
  static constexpr bool kHidesCodes = false;
};

// A call that always needs an entry in the log.
template <class Request, class Response>
using Change = Call<Request, Response, Effect::writes>;

// A change that may make the store larger.
template <class Request, class Response>
using Addition = Call<Request, Response, Effect::adds_data>;

struct RangeCall : Call<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse> {
  static constexpr const char* kPath = "/etcdserverpb.KV/Range";
  static bool learner_answers(const Request& request) { return request.serializable(); }

  // False: if there are more keys than the limit, `count` is only a lower bound. RangeStream, which
  // reads a long range in parts, needs the exact number only once.
  bool counts_all = true;
};

struct PutCall : Addition<etcdserverpb::PutRequest, etcdserverpb::PutResponse> {
  static constexpr const char* kPath = "/etcdserverpb.KV/Put";
};

struct DeleteRangeCall
    : Change<etcdserverpb::DeleteRangeRequest, etcdserverpb::DeleteRangeResponse> {
  static constexpr const char* kPath = "/etcdserverpb.KV/DeleteRange";
};

struct TxnCall : Call<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse> {
  static constexpr const char* kPath = "/etcdserverpb.KV/Txn";
  static bool writes(const Request& request) { return !is_read_only(request); }
  static bool adds_data(const Request& request) { return has_put(request); }
};

struct CompactCall : Change<etcdserverpb::CompactionRequest, etcdserverpb::CompactionResponse> {
  static constexpr const char* kPath = "/etcdserverpb.KV/Compact";
};

struct LeaseGrantCall
    : Addition<etcdserverpb::LeaseGrantRequest, etcdserverpb::LeaseGrantResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Lease/LeaseGrant";
};

struct LeaseRevokeCall
    : Change<etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseRevokeResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Lease/LeaseRevoke";
};

// One message of a LeaseKeepAlive stream. It has no log entry of its own: one entry carries all
// renewals that wait at that time.
struct LeaseKeepAliveCall
    : Call<etcdserverpb::LeaseKeepAliveRequest, etcdserverpb::LeaseKeepAliveResponse> {};

struct LeaseTimeToLiveCall
    : Call<etcdserverpb::LeaseTimeToLiveRequest, etcdserverpb::LeaseTimeToLiveResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Lease/LeaseTimeToLive";
};

struct LeaseLeasesCall : Call<etcdserverpb::LeaseLeasesRequest, etcdserverpb::LeaseLeasesResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Lease/LeaseLeases";
};

struct StatusCall : Call<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Status";
  static bool learner_answers(const Request&) { return true; }
};

// The hash of the data of the member that gets the call, to be compared with the other members'
// hashes.
struct HashKvCall : Call<etcdserverpb::HashKVRequest, etcdserverpb::HashKVResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/HashKV";
};

// Makes the file of one member's store smaller. Reads go on meanwhile, and writes as long as they
// find room in memory.
struct DefragmentCall : Call<etcdserverpb::DefragmentRequest, etcdserverpb::DefragmentResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Defragment";
};

struct AlarmCall : Call<etcdserverpb::AlarmRequest, etcdserverpb::AlarmResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Alarm";
  static bool writes(const Request& request) {
    return request.action() != etcdserverpb::AlarmRequest::GET;
  }
};

struct MoveLeaderCall : Call<etcdserverpb::MoveLeaderRequest, etcdserverpb::MoveLeaderResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/MoveLeader";
};

struct MemberListCall : Call<etcdserverpb::MemberListRequest, etcdserverpb::MemberListResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Cluster/MemberList";
};

struct MemberAddCall : Change<etcdserverpb::MemberAddRequest, etcdserverpb::MemberAddResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Cluster/MemberAdd";
};

struct MemberRemoveCall
    : Change<etcdserverpb::MemberRemoveRequest, etcdserverpb::MemberRemoveResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Cluster/MemberRemove";
};

struct MemberUpdateCall
    : Change<etcdserverpb::MemberUpdateRequest, etcdserverpb::MemberUpdateResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Cluster/MemberUpdate";
};

struct MemberPromoteCall
    : Change<etcdserverpb::MemberPromoteRequest, etcdserverpb::MemberPromoteResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Cluster/MemberPromote";
};

// Every downgrade is refused, since this server writes its data in one version only.
struct DowngradeCall : Call<etcdserverpb::DowngradeRequest, etcdserverpb::DowngradeResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Maintenance/Downgrade";
};

// The lock and election services (replica/locks/turns.h).
template <class Request, class Response, Effect kEffect = Effect::reads>
struct TurnCall : Call<Request, Response, kEffect> {
  static constexpr bool kHidesCodes = true;
};

struct LockCall : TurnCall<v3lockpb::LockRequest, v3lockpb::LockResponse, Effect::adds_data> {
  static constexpr const char* kPath = "/v3lockpb.Lock/Lock";
};

struct UnlockCall : TurnCall<v3lockpb::UnlockRequest, v3lockpb::UnlockResponse, Effect::writes> {
  static constexpr const char* kPath = "/v3lockpb.Lock/Unlock";
};

struct CampaignCall
    : TurnCall<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse, Effect::adds_data> {
  static constexpr const char* kPath = "/v3electionpb.Election/Campaign";
};

struct ProclaimCall
    : TurnCall<v3electionpb::ProclaimRequest, v3electionpb::ProclaimResponse, Effect::adds_data> {
  static constexpr const char* kPath = "/v3electionpb.Election/Proclaim";
};

struct ResignCall
    : TurnCall<v3electionpb::ResignRequest, v3electionpb::ResignResponse, Effect::writes> {
  static constexpr const char* kPath = "/v3electionpb.Election/Resign";
};

struct LeaderCall : TurnCall<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse> {
  static constexpr const char* kPath = "/v3electionpb.Election/Leader";
};

// Asks whether the client may take a snapshot. The snapshot itself is sent on a stream.
struct SnapshotRightCall : Call<etcdserverpb::SnapshotRequest, etcdserverpb::SnapshotResponse> {
  static bool learner_answers(const Request&) { return true; }
};

// Users, roles and their rights.

struct AuthEnableCall : Change<etcdserverpb::AuthEnableRequest, etcdserverpb::AuthEnableResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/AuthEnable";
};

struct AuthDisableCall
    : Change<etcdserverpb::AuthDisableRequest, etcdserverpb::AuthDisableResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/AuthDisable";
};

struct AuthStatusCall : Call<etcdserverpb::AuthStatusRequest, etcdserverpb::AuthStatusResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/AuthStatus";
};

// It only reads the hash of the password. If the password matches, the member proposes an entry
// that makes the token known to all members.
struct AuthenticateCall
    : Call<etcdserverpb::AuthenticateRequest, etcdserverpb::AuthenticateResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/Authenticate";
};

struct UserAddCall : Change<etcdserverpb::AuthUserAddRequest, etcdserverpb::AuthUserAddResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserAdd";
};

struct UserGetCall : Call<etcdserverpb::AuthUserGetRequest, etcdserverpb::AuthUserGetResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserGet";
};

struct UserListCall : Call<etcdserverpb::AuthUserListRequest, etcdserverpb::AuthUserListResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserList";
};

struct UserDeleteCall
    : Change<etcdserverpb::AuthUserDeleteRequest, etcdserverpb::AuthUserDeleteResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserDelete";
};

struct UserChangePasswordCall : Change<etcdserverpb::AuthUserChangePasswordRequest,
                                       etcdserverpb::AuthUserChangePasswordResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserChangePassword";
};

struct UserGrantRoleCall
    : Change<etcdserverpb::AuthUserGrantRoleRequest, etcdserverpb::AuthUserGrantRoleResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserGrantRole";
};

struct UserRevokeRoleCall
    : Change<etcdserverpb::AuthUserRevokeRoleRequest, etcdserverpb::AuthUserRevokeRoleResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/UserRevokeRole";
};

struct RoleAddCall : Change<etcdserverpb::AuthRoleAddRequest, etcdserverpb::AuthRoleAddResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleAdd";
};

struct RoleGetCall : Call<etcdserverpb::AuthRoleGetRequest, etcdserverpb::AuthRoleGetResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleGet";
};

struct RoleListCall : Call<etcdserverpb::AuthRoleListRequest, etcdserverpb::AuthRoleListResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleList";
};

struct RoleDeleteCall
    : Change<etcdserverpb::AuthRoleDeleteRequest, etcdserverpb::AuthRoleDeleteResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleDelete";
};

struct RoleGrantPermissionCall : Change<etcdserverpb::AuthRoleGrantPermissionRequest,
                                        etcdserverpb::AuthRoleGrantPermissionResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleGrantPermission";
};

struct RoleRevokePermissionCall : Change<etcdserverpb::AuthRoleRevokePermissionRequest,
                                         etcdserverpb::AuthRoleRevokePermissionResponse> {
  static constexpr const char* kPath = "/etcdserverpb.Auth/RoleRevokePermission";
};

using AnyCall = std::variant<
    RangeCall, PutCall, DeleteRangeCall, TxnCall, CompactCall, LeaseGrantCall, LeaseRevokeCall,
    LeaseKeepAliveCall, LeaseTimeToLiveCall, LeaseLeasesCall, StatusCall, HashKvCall,
    DefragmentCall, AlarmCall, MoveLeaderCall, MemberListCall, MemberAddCall, MemberRemoveCall,
    MemberUpdateCall, MemberPromoteCall, DowngradeCall, LockCall, UnlockCall, CampaignCall,
    ProclaimCall, ResignCall, LeaderCall, SnapshotRightCall, AuthEnableCall, AuthDisableCall,
    AuthStatusCall, AuthenticateCall, UserAddCall, UserGetCall, UserListCall, UserDeleteCall,
    UserChangePasswordCall, UserGrantRoleCall, UserRevokeRoleCall, RoleAddCall, RoleGetCall,
    RoleListCall, RoleDeleteCall, RoleGrantPermissionCall, RoleRevokePermissionCall>;

// Not inline, because every source would compile a visit of all these types.
bool writes(const AnyCall& call);
const Credentials* credentials_of(const AnyCall& call);
bool learner_answers(const AnyCall& call);

}  // namespace conclave::api
