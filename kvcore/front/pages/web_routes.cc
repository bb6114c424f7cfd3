#include "conclave/front/pages/web_routes.h"

#include <algorithm>

#include "conclave/api/version.h"
#include "conclave/api/wire_names.h"
#include "conclave/base/check.h"
#include "conclave/front/json/json_call.h"
#include "conclave/front/pages/health_page.h"
#include "conclave/front/pages/metrics_page.h"
#include "conclave/front/pages/web_answer.h"

namespace conclave::front {
namespace {

struct JsonPath {
  std::string_view name;  // below /v3/
  const char* method;
  const char* package = "etcdserverpb.";
};

constexpr JsonPath kJsonPaths[] = {
    {"kv/range", "KV.Range"},
    {"kv/put", "KV.Put"},
    {"kv/deleterange", "KV.DeleteRange"},
    {"kv/txn", "KV.Txn"},
    {"kv/compaction", "KV.Compact"},
    {"watch", "Watch.Watch"},
    {"lease/grant", "Lease.LeaseGrant"},
    {"lease/revoke", "Lease.LeaseRevoke"},
    {"kv/lease/revoke", "Lease.LeaseRevoke"},
    {"lease/keepalive", "Lease.LeaseKeepAlive"},
    {"lease/timetolive", "Lease.LeaseTimeToLive"},
    {"kv/lease/timetolive", "Lease.LeaseTimeToLive"},
    {"lease/leases", "Lease.LeaseLeases"},
    {"kv/lease/leases", "Lease.LeaseLeases"},
    {"cluster/member/add", "Cluster.MemberAdd"},
    {"cluster/member/remove", "Cluster.MemberRemove"},
    {"cluster/member/update", "Cluster.MemberUpdate"},
    {"cluster/member/list", "Cluster.MemberList"},
    {"cluster/member/promote", "Cluster.MemberPromote"},
    {"maintenance/alarm", "Maintenance.Alarm"},
    {"maintenance/status", "Maintenance.Status"},
    {"maintenance/defragment", "Maintenance.Defragment"},
    {"maintenance/hash", "Maintenance.Hash"},
    {"maintenance/hashkv", "Maintenance.HashKV"},
    {"maintenance/snapshot", "Maintenance.Snapshot"},
    {"maintenance/transfer-leadership", "Maintenance.MoveLeader"},
    {"maintenance/downgrade", "Maintenance.Downgrade"},
    {"lock/lock", "Lock.Lock", "v3lockpb."},
    {"lock/unlock", "Lock.Unlock", "v3lockpb."},
    {"election/campaign", "Election.Campaign", "v3electionpb."},
    {"election/proclaim", "Election.Proclaim", "v3electionpb."},
    {"election/leader", "Election.Leader", "v3electionpb."},
    {"election/observe", "Election.Observe", "v3electionpb."},
    {"election/resign", "Election.Resign", "v3electionpb."},
    {"auth/authenticate", "Auth.Authenticate"},
    {"auth/enable", "Auth.AuthEnable"},
    {"auth/disable", "Auth.AuthDisable"},
    {"auth/status", "Auth.AuthStatus"},
    {"auth/user/add", "Auth.UserAdd"},
    {"auth/user/get", "Auth.UserGet"},
    {"auth/user/list", "Auth.UserList"},
    {"auth/user/delete", "Auth.UserDelete"},
    {"auth/user/changepw", "Auth.UserChangePassword"},
    {"auth/user/grant", "Auth.UserGrantRole"},
    {"auth/user/revoke", "Auth.UserRevokeRole"},
    {"auth/role/add", "Auth.RoleAdd"},
    {"auth/role/get", "Auth.RoleGet"},
    {"auth/role/list", "Auth.RoleList"},
    {"auth/role/delete", "Auth.RoleDelete"},
    {"auth/role/grant", "Auth.RoleGrantPermission"},
    {"auth/role/revoke", "Auth.RoleRevokePermission"},
};

const google::protobuf::MethodDescriptor* method_of(std::string_view name) {
  const auto found = std::ranges::find(kJsonPaths, name, &JsonPath::name);
  if (found == std::end(kJsonPaths)) return nullptr;
  const auto* method = api::find_method(std::string(found->package) + found->method);
  CONCLAVE_CHECK(method != nullptr, "a path in JSON without a method");
  return method;
}

// The page /version.
const std::string& version_text() {
  static const std::string text = R"({"etcdserver":")" + std::string(api::kApiVersion) +
                                  R"(","etcdcluster":")" + std::string(api::kStorageVersion) +
                                  R"(","storage":")" + std::string(api::kStorageVersion) + "\"}";
  return text;
}

// The path and the parameters of a request.
struct Target {
  explicit Target(std::string_view target) {
    const std::size_t mark = target.find('?');
    path = target.substr(0, mark);
    if (mark != std::string_view::npos) query = target.substr(mark + 1);
  }
  // What follows /v3/ or /v3beta/; empty for other paths.
  std::string_view json_name() const {
    for (const std::string_view root : {"/v3/", "/v3beta/"}) {
      if (path.starts_with(root)) return path.substr(root.size());
    }
    return {};
  }

  std::string_view path;
  std::string_view query;
};

constexpr FixedAnswer::Text kNoPage{"404", kPlainText, "404 page not found\n"};
constexpr FixedAnswer::Text kOnlyGet{"405", kPlainText, "Method Not Allowed\n", "GET"};
constexpr FixedAnswer::Text kPreflight{"200", {}, {}};
constexpr FixedAnswer::Text kTooLong{"431", kPlainText, "the header fields are too long\n"};
constexpr FixedAnswer::Text kTooManyPages{"429", kPlainText,
                                          "a connection may wait for 16 pages at a time\n"};
constexpr FixedAnswer::Text kNoJsonPath{"404", kJson,
                                        R"({"error":"Not Found","code":5,"message":"Not Found"})"};
constexpr FixedAnswer::Text kOnlyPost{
    "501", kJson, R"({"error":"Method Not Allowed","code":12,"message":"Method Not Allowed"})"};

// Each page is a request to the node, or a long text.
constexpr int kOpenPagesMax = 16;

}  // namespace

std::shared_ptr<Exchange> WebRoutes::open(const std::shared_ptr<Calls>& calls, const Fields& head,
                                          bool has_api) {
  const std::string readers = readers_of(head);
  const auto fixed = [&](const FixedAnswer::Text& text) {
    return std::make_shared<FixedAnswer>(head, readers, text);
  };
  if (head.is_too_long()) return fixed(kTooLong);
  const std::string_view method = head.find(":method");
  if (method == "OPTIONS") return fixed(kPreflight);
  const Target target(head.find(":path"));
  if (const std::string_view name = target.json_name(); !name.empty()) {
    return has_api && access_.has_api ? open_json(calls, head, readers, name) : fixed(kNoPage);
  }
  const bool is_health = HealthPage::has(target.path);
  const bool is_metrics = target.path == "/metrics";
  if (!is_health && !is_metrics && target.path != "/version") return fixed(kNoPage);
  if (method != "GET") return fixed(kOnlyGet);
  if (!is_health && !is_metrics) return fixed({"200", kJson, version_text()});
  if (calls->client->pages >= kOpenPagesMax) return fixed(kTooManyPages);
  std::shared_ptr<WebAnswer> page;
  if (is_metrics) {
    page = std::make_shared<MetricsPage>(head, readers, calls, calls_, quick_worker_);
  } else {
    page = std::make_shared<HealthPage>(head, readers, calls, target.path, target.query);
  }
  page->count_as_page_of(calls->client);
  return page;
}

std::shared_ptr<Exchange> WebRoutes::open_json(const std::shared_ptr<Calls>& calls,
                                               const Fields& head, const std::string& readers,
                                               std::string_view name) {
  const auto* method = method_of(name);
  if (method == nullptr) return std::make_shared<FixedAnswer>(head, readers, kNoJsonPath);
  if (head.find(":method") != "POST") {
    return std::make_shared<FixedAnswer>(head, readers, kOnlyPost);
  }
  // Web pages of any origin may send this request, and the browser would add its user's
  // certificate. So, as in etcd, only a token tells who the user is.
  calls->certificate_name.clear();
  const std::string path = api::path_of(*method);
  return std::make_shared<JsonCall>(head, readers, calls, calls_.open(calls, head, path), *method,
                                    JsonCall::Workers{quick_worker_, slow_worker_});
}

// The router has refused other origins than the allowed ones.
std::string WebRoutes::readers_of(const Fields& head) const {
  return std::string(access_.allows_any_origin() ? "*" : head.find("origin"));
}

}  // namespace conclave::front
