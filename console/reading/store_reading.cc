#include "conclave/console/reading/store_reading.h"

#include <algorithm>
#include <future>
#include <map>
#include <utility>

#include "conclave/api/auth.pb.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/client/raw.h"
#include "conclave/lock/lock_list.h"
#include "conclave/once/entries.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/entries.h"
#include "conclave/semaphore/entries.h"

namespace conclave::console {
namespace {

constexpr std::size_t kRangesInProbe = 100;  // a transaction takes 128 operations
constexpr std::size_t kValuesInRequest = 2'000;
constexpr std::chrono::milliseconds kMemberTimeout(2'000);
constexpr int kCopyAttempts = 3;

// `endpoint`: empty for any.
template <class Reply, class Request>
Result<Reply> ask(Client& client, const std::string& endpoint, const char* method,
                  const Request& request, const CallOptions& options) {
  RawClient raw(client);
  std::string message = request.SerializeAsString();
  const Result<std::string> bytes =
      endpoint.empty() ? raw.call(method, std::move(message), CallKind::read, options)
                       : raw.call_at(endpoint, method, std::move(message), CallKind::read, options);
  if (!bytes) return bytes.error();
  Reply reply;
  if (!reply.ParseFromString(*bytes)) return Error{Errc::refused, "the reply cannot be read"};
  return reply;
}

bool lacks_right(const Error& error) {
  return error.reason == ErrorReason::missing_right;
}

// Every user may ask for the own roles, and for their permissions.
Result<Rights> rights_by_roles(Client& client, const CallOptions& options) {
  etcdserverpb::AuthUserGetRequest user;
  user.set_name(client.options().user);
  const auto roles = ask<etcdserverpb::AuthUserGetResponse>(
      client, "", "/etcdserverpb.Auth/UserGet", user, options);
  if (!roles) return roles.error();
  Rights rights;
  for (const std::string& name : roles->roles()) {
    if (name == "root") return Rights::everything();
    etcdserverpb::AuthRoleGetRequest role;
    role.set_role(name);
    const auto got = ask<etcdserverpb::AuthRoleGetResponse>(
        client, "", "/etcdserverpb.Auth/RoleGet", role, options);
    if (!got) return got.error();
    for (const authpb::Permission& permission : got->perm()) {
      const KeyRange range = KeyRange::of_request(permission.key(), permission.range_end());
      if (permission.permtype() != authpb::Permission::WRITE) rights.reads.push_back(range);
      if (permission.permtype() != authpb::Permission::READ) rights.writes.push_back(range);
    }
  }
  return Rights{merged(std::move(rights.reads)), merged(std::move(rights.writes))};
}

// The user of a client certificate does not know its name, and can only try.
Result<Rights> rights_by_trial(Client& client, const CallOptions& options) {
  Rights rights;
  for (const std::string& prefix :
       {registry::registry_prefix(), std::string(rollout::kAllRollouts),
        std::string(semaphore::kAllSemaphores), std::string(once::kAllJobs)}) {
    const auto probed = probe_ranges(client, {KeyRange::of_prefix(prefix)}, options);
    if (probed) rights.reads.push_back(KeyRange::of_prefix(prefix));
    if (!probed && !lacks_right(probed.error())) return probed.error();
  }
  return Rights{merged(std::move(rights.reads)), {}};
}

// list_locks() walks all names, and fetches the contenders. This store confines it to one range and
// one revision, and keeps what passes, so that the names are walked only once.
class CopyingStore final : public PartialStore {
 public:
  CopyingStore(Store& store, const KeyRange& range, KeyCopy& copy, bool with_names)
      : PartialStore(store.executor()),
        store_(store),
        range_(range),
        copy_(copy),
        with_names_(with_names) {}

  void get(Get get, Instant deadline, Done<GetResult> done) override {
    const KeyRange range = range_.intersection(KeyRange::of_request(get.key, get.range_end));
    get.key = range.request_key();
    get.range_end = range.request_end();
    get.revision = copy_.revision;
    const bool keys_only = get.keys_only;
    store_.get(std::move(get), deadline,
               [this, keys_only, done = std::move(done)](Result<GetResult> read) {
                 if (read) keys_only ? take_names(read->kvs) : take_values(read->kvs);
                 done(std::move(read));
               });
  }
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override {
    store_.leases(deadline, std::move(done));
  }

  void take_values(const std::vector<KeyValue>& kvs) {
    for (const KeyValue& kv : kvs) {
      if (owner_of(kv)) copy_.recipes.emplace_hint(copy_.recipes.end(), kv.key, kv);
    }
  }
  // Ranges that have all keys of the recipes, and no others.
  const std::vector<KeyRange>& recipe_ranges() const { return recipe_ranges_; }

 private:
  void take_names(const std::vector<KeyValue>& kvs) {
    for (const KeyValue& kv : kvs) {
      if (with_names_) copy_.names.emplace_hint(copy_.names.end(), kv.key, kv.mod_revision);
      if (!recipe_of(kv.key)) {
        in_last_range_ = 0;
        continue;
      }
      if (in_last_range_++ % kValuesInRequest == 0) recipe_ranges_.push_back({kv.key, ""});
      recipe_ranges_.back().end = kv.key + '\0';
    }
  }

  Store& store_;
  const KeyRange& range_;
  KeyCopy& copy_;
  const bool with_names_;
  std::vector<KeyRange> recipe_ranges_;
  std::size_t in_last_range_ = 0;
};

Result<KeyCopy> read_copy_once(Client& client, const std::vector<KeyRange>& ranges, bool with_names,
                               const std::stop_token& stop) {
  const Result<std::int64_t> revision = probe_ranges(client, ranges, {.stop = stop});
  if (!revision) return revision.error();
  KeyCopy copy{.revision = *revision};
  for (const KeyRange& range : ranges) {
    CopyingStore store(client, range, copy, with_names);
    if (const Result<LockList> list = list_locks(store); !list) return list.error();
    for (const KeyRange& part : store.recipe_ranges()) {
      const Result<GetResult> read = client.get(
          {.key = part.begin, .range_end = part.end, .revision = copy.revision}, {.stop = stop});
      if (!read) return read.error();
      store.take_values(read->kvs);
    }
  }
  return copy;
}

using MemberAnswer = Result<etcdserverpb::StatusResponse>;

std::future<MemberAnswer> ask_member(Client& client, const std::string& endpoint,
                                     const CallOptions& options) {
  return std::async(std::launch::async, [&client, endpoint, options] {
    return ask<etcdserverpb::StatusResponse>(client, endpoint, "/etcdserverpb.Maintenance/Status",
                                             etcdserverpb::StatusRequest(), options);
  });
}

std::vector<MemberState> list_members(Client& client, const ClusterState& before,
                                      const CallOptions& options) {
  const auto list = ask<etcdserverpb::MemberListResponse>(
      client, "", "/etcdserverpb.Cluster/MemberList", etcdserverpb::MemberListRequest(), options);
  std::vector<MemberState> members;
  if (!list) {
    members.reserve(before.members.size());
    for (const MemberState& one : before.members)
      members.push_back({one.id, one.name, one.address});
    return members;
  }
  members.reserve(static_cast<std::size_t>(list->members_size()));
  for (const etcdserverpb::Member& one : list->members()) {
    members.push_back({one.id(), one.name().empty() ? hex(one.id()) : one.name(),
                       one.clienturls().empty() ? "" : one.clienturls(0)});
  }
  std::ranges::sort(members, {}, &MemberState::name);
  return members;
}

// etcd gives the alarms of all members in each status: "memberID:4711 alarm:NOSPACE ".
std::vector<std::string> alarms_of(std::uint64_t id, const etcdserverpb::StatusResponse& status) {
  std::vector<std::string> alarms;
  for (const std::string& error : status.errors()) {
    if (error.ends_with("no leader")) continue;
    if (error.find("memberID") != std::string::npos &&
        error.find(std::to_string(id)) == std::string::npos) {
      continue;
    }
    if (error.find("NOSPACE") != std::string::npos) {
      alarms.emplace_back("is full (NOSPACE): the store takes no puts");
    } else if (error.find("CORRUPT") != std::string::npos) {
      alarms.emplace_back("has other data than the majority (CORRUPT)");
    } else {
      alarms.push_back(error);
    }
  }
  return alarms;
}

void describe_member(MemberState& member, const etcdserverpb::StatusResponse& status,
                     std::uint64_t newest_index) {
  using Role = MemberState::Role;
  member.role = status.leader() == member.id ? Role::leader
                : status.islearner()         ? Role::learner
                                             : Role::follower;
  member.version = status.version();
  member.lag = newest_index - std::min(newest_index, status.raftappliedindex());
  member.size_bytes = status.dbsize();
  member.used_bytes = status.dbsizeinuse();
  member.quota_bytes = status.dbsizequota();
  member.errors = alarms_of(member.id, status);
}

}  // namespace

Result<std::int64_t> probe_ranges(Client& client, const std::vector<KeyRange>& ranges,
                                  const CallOptions& options) {
  for (auto next = ranges.begin();;) {
    // The store checks the rights for both branches, and carries out the empty one.
    Txn txn;
    for (; next != ranges.end() && txn.failure.size() < kRangesInProbe; ++next) {
      txn.failure.emplace_back(Get{.key = next->request_key(), .range_end = next->request_end()});
    }
    const Result<TxnResult> answer = client.txn(std::move(txn), options);
    if (!answer) return answer.error();
    if (next == ranges.end()) return answer->revision;
  }
}

Result<std::int64_t> count_keys(Client& client, const std::vector<KeyRange>& ranges,
                                std::int64_t revision, const std::stop_token& stop) {
  std::int64_t count = 0;
  for (const KeyRange& range : ranges) {
    const Result<GetResult> read = client.get({.key = range.request_key(),
                                               .range_end = range.request_end(),
                                               .revision = revision,
                                               .count_only = true},
                                              {.stop = stop});
    if (!read) return read.error();
    count += read->count;
  }
  return count;
}

Result<Rights> read_rights(Client& client, const std::stop_token& stop) {
  const CallOptions options{.stop = stop};
  const Result<std::int64_t> all = probe_ranges(client, {KeyRange{}}, options);
  if (!all && !lacks_right(all.error())) return all.error();
  if (client.options().user.empty()) {
    return all ? Rights::everything() : rights_by_trial(client, options);
  }
  Result<Rights> rights = rights_by_roles(client, options);
  // While authentication is off, the user need not exist, and the roles mean nothing.
  if (all && (!rights || !rights->reads_everything())) return Rights::everything();
  return rights;
}

Result<KeyCopy> read_copy(Client& client, const std::vector<KeyRange>& ranges, bool with_names,
                          const std::stop_token& stop) {
  for (int attempt = 1;; ++attempt) {
    Result<KeyCopy> copy = read_copy_once(client, ranges, with_names, stop);
    if (copy || copy.error().code != Errc::compacted || attempt == kCopyAttempts) return copy;
  }
}

ClusterState read_cluster(Client& client, const ClusterState& before, const std::stop_token& stop) {
  const CallOptions options{std::min(kMemberTimeout, client.options().request_timeout), stop};
  // The endpoints come first: what the members advertise may not be reachable from here.
  std::map<std::string, std::future<MemberAnswer>> asked;
  for (const std::string& endpoint : client.options().endpoints) {
    asked.emplace(endpoint, ask_member(client, endpoint, options));
  }
  ClusterState cluster{.members = list_members(client, before, options)};
  std::map<std::uint64_t, etcdserverpb::StatusResponse> statuses;
  bool is_refused = false;
  const auto collect = [&] {
    for (auto& [endpoint, future] : asked) {
      if (!future.valid()) continue;
      const MemberAnswer answer = future.get();
      if (answer) statuses[answer->header().member_id()] = *answer;
      if (!answer && answer.error().code == Errc::permission_denied) is_refused = true;
    }
  };
  collect();
  for (const MemberState& member : cluster.members) {
    const std::string& url = member.address;
    if (url.empty() || statuses.contains(member.id) || asked.contains(url)) continue;
    if (asked.contains(url.substr(url.rfind('/') + 1))) continue;
    asked.emplace(url, ask_member(client, url, options));
  }
  collect();
  std::uint64_t newest_index = 0;
  for (const auto& [id, status] : statuses) {
    newest_index = std::max<std::uint64_t>(newest_index, status.raftindex());
    cluster.revision = std::max<std::int64_t>(cluster.revision, status.header().revision());
    cluster.has_leader = cluster.has_leader || status.leader() != 0;
  }
  for (MemberState& member : cluster.members) {
    if (const auto found = statuses.find(member.id); found != statuses.end()) {
      describe_member(member, found->second, newest_index);
    } else if (is_refused) {
      member.role = MemberState::Role::unknown;
    }
  }
  return cluster;
}

Result<void> check_password(Client& client, const std::string& user, const std::string& password,
                            const std::stop_token& stop) {
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password(password);
  const auto reply = ask<etcdserverpb::AuthenticateResponse>(
      client, "", "/etcdserverpb.Auth/Authenticate", request, {.stop = stop});
  return reply ? Result<void>() : reply.error();
}

Result<bool> requires_login(Client& client, const std::stop_token& stop) {
  const Result<void> tried = check_password(client, "", "", stop);
  if (tried || tried.error().code == Errc::permission_denied) return true;
  if (tried.error().reason == ErrorReason::authentication_off) return false;
  return tried.error();
}

}  // namespace conclave::console
