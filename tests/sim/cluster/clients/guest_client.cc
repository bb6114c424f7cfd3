#include "tests/sim/cluster/clients/guest_client.h"

#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using namespace etcdserverpb;

namespace {

constexpr char kGuest[] = "guest";  // his name, his password and his role
constexpr char kRoot[] = "root";
constexpr char kKey[] = "guest/key";

// The change was carried out before, and only its answer was lost.
bool is_done_already(std::optional<api::Refusal> refusal) {
  return refusal == api::Refusal::user_exists || refusal == api::Refusal::role_exists ||
         refusal == api::Refusal::permission_not_granted;
}

AuthUserAddRequest user(const char* name) {
  AuthUserAddRequest request;
  request.set_name(name);
  request.set_password(name);
  return request;
}

AuthRoleAddRequest role(const char* name) {
  AuthRoleAddRequest request;
  request.set_name(name);
  return request;
}

AuthUserGrantRoleRequest membership(const char* name) {
  AuthUserGrantRoleRequest request;
  request.set_user(name);
  request.set_role(name);
  return request;
}

}  // namespace

GuestClient::GuestClient(Cluster& cluster, ClientNetwork& network)
    : cluster_(cluster), network_(network) {
  cluster.ledger().on_entry = [this](raft::Index index) {
    AuthRoleGetRequest request;
    request.set_role(kGuest);
    AuthRoleGetResponse response;
    const bool exists = cluster_.ledger().witness().accounts().read(request, response).has_value();
    const bool has_right = exists && response.perm_size() != 0;
    if (has_right != rights_.rbegin()->second) rights_[index] = has_right;
  };
}

void GuestClient::start() {
  set_up(0);
}

void GuestClient::set_up(int step) {
  const auto next = [this, step] { set_up(step + 1); };
  switch (step) {
    case 0:
      return ask<AuthUserAddRequest, AuthUserAddResponse>(user(kRoot), next);
    case 1:
      return ask<AuthRoleAddRequest, AuthRoleAddResponse>(role(kRoot), next);
    case 2:
      return ask<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(membership(kRoot), next);
    case 3:
      return ask<AuthUserAddRequest, AuthUserAddResponse>(user(kGuest), next);
    case 4:
      return ask<AuthRoleAddRequest, AuthRoleAddResponse>(role(kGuest), next);
    case 5:
      return ask<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(membership(kGuest), next);
    case 6:
      return ask<AuthEnableRequest, AuthEnableResponse>({}, next);
    default:
      is_ready_ = true;
      change_something();
      act();
  }
}

template <class Request, class Response>
void GuestClient::ask(Request request, std::function<void()> next) {
  network_.call<Request, Response>(
      cluster_.any_node(), request, 2s,
      [this, request, next = std::move(next)](const Reply<Response>& reply) {
        if (reply.ok || is_done_already(reply.refusal)) return next();
        cluster_.world().after(50ms,
                               [this, request, next] { ask<Request, Response>(request, next); });
      });
}

void GuestClient::change_something() {
  if (stopped_) return;
  cluster_.world().after(cluster_.world().between(20ms, 2s), [this] {
    const auto next = [this] { change_something(); };
    const std::uint64_t choice = cluster_.world().random().below(5);
    if (choice < 2) {
      AuthRoleGrantPermissionRequest request;
      request.set_name(kGuest);
      request.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
      request.mutable_perm()->set_key(kKey);
      return ask<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(request, next);
    }
    if (choice < 4) {
      AuthRoleRevokePermissionRequest request;
      request.set_role(kGuest);
      request.set_key(kKey);
      return ask<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(request, next);
    }
    AuthUserChangePasswordRequest request;  // keeps the password, but invalidates the token
    request.set_name(kGuest);
    request.set_password(kGuest);
    ask<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(request, next);
  });
}

void GuestClient::act() {
  if (stopped_) return;
  World& world = cluster_.world();
  world.after(world.between(1ms, 100ms), [this, &world] {
    if (token_.empty() && world.chance(1, 2)) return log_in();
    if (world.chance(1, 2)) return put();
    get();
  });
}

void GuestClient::log_in() {
  AuthenticateRequest request;
  request.set_name(kGuest);
  request.set_password(kGuest);
  network_.call<AuthenticateRequest, AuthenticateResponse>(
      cluster_.any_node(), request, 2s, [this](const Reply<AuthenticateResponse>& reply) {
        if (reply.ok) token_ = reply.response.token();
        act();
      });
}

void GuestClient::put() {
  PutRequest request;
  request.set_key(kKey);
  request.set_value("u" + std::string(kGuest) + std::to_string(++count_));
  call<PutRequest, PutResponse>(request, request.value());
}

void GuestClient::get() {
  RangeRequest request;
  request.set_key(kKey);
  call<RangeRequest, RangeResponse>(request, "");
}

template <class Request, class Response>
void GuestClient::call(Request request, std::string value) {
  api::Credentials credentials{token_, token_.empty() ? kGuest : ""};
  network_.call<Request, Response>(
      cluster_.any_node(), std::move(request), 5s,
      [this, first = cluster_.ledger().last_index(),
       value = std::move(value)](const Reply<Response>& reply) {
        if (reply.ok || reply.refusal) judge(reply.refusal, first, value);
        act();
      },
      std::move(credentials));
}

void GuestClient::judge(std::optional<api::Refusal> refusal, raft::Index first,
                        const std::string& value) {
  const bool is_allowed = !refusal;
  if (refusal && refusal != api::Refusal::permission_denied) {
    if (surely_not_done(*refusal)) refused_.insert(value);
    if (refusal == api::Refusal::invalid_auth_token || refusal == api::Refusal::old_auth_revision) {
      token_.clear();
    }
    return;
  }
  last_answer_ = cluster_.world().now();
  ++(is_allowed ? allowed_count_ : refused_count_);
  if (!is_allowed) refused_.insert(value);
  if (had_right(is_allowed, first, cluster_.ledger().last_index())) return;
  cluster_.trace().violation(value.empty() ? "a read" : "a write", " of the guest was ",
                             is_allowed ? "allowed" : "refused",
                             ", which his rights never said since entry ", first);
}

bool GuestClient::had_right(bool right, raft::Index first, raft::Index last) const {
  for (auto at = std::prev(rights_.upper_bound(first)); at != rights_.end() && at->first <= last;
       ++at) {
    if (at->second == right) return true;
  }
  return false;
}

void GuestClient::check_progress(Instant healed) const {
  if (is_ready_ && last_answer_ < healed) {
    cluster_.trace().violation("the guest was not told of his rights after the faults' end");
  }
}

void GuestClient::check_end() const {
  for (const std::string& value : refused_) {
    if (value.empty() || cluster_.ledger().revision_of_value(value) == 0) continue;
    cluster_.trace().violation("the guest's write of ", value, " was refused, and carried out");
  }
}

}  // namespace conclave::sim
