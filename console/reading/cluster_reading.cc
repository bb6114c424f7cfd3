#include <algorithm>
#include <future>
#include <map>

#include "conclave/api/server_name.h"
#include "conclave/base/bytes.h"
#include "conclave/client/api_call.h"
#include "conclave/console/reading/store_reading.h"

namespace conclave::console {
namespace {

constexpr std::chrono::milliseconds kMemberTimeout(2'000);

using MemberAnswer = Result<etcdserverpb::StatusResponse>;

std::future<MemberAnswer> ask_member(Client& client, const std::string& endpoint,
                                     const CallOptions& options) {
  return std::async(std::launch::async, [&client, endpoint, options] {
    return client::call_at<api::StatusCall>(client, endpoint, {}, options);
  });
}

std::vector<MemberState> list_members(Client& client, const ClusterState& before,
                                      const CallOptions& options) {
  const auto list = client::call<api::MemberListCall>(client, {}, options);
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

void describe_member(MemberState& member, const etcdserverpb::StatusResponse& status,
                     std::uint64_t newest_index) {
  using Role = MemberState::Role;
  member.role = status.leader() == member.id ? Role::leader
                : status.islearner()         ? Role::learner
                                             : Role::follower;
  // Conclave's server gives the version of etcd that it imitates, and its own release beside that.
  const std::string release = api::server_name(status);
  member.version = release.empty() ? status.version() : release;
  member.lag = newest_index - std::min(newest_index, status.raftappliedindex());
  member.size_bytes = status.dbsize();
  member.used_bytes = status.dbsizeinuse();
  member.quota_bytes = status.dbsizequota();
  member.errors = client::own_errors(status);
  member.warnings = api::warnings_of(status);
}

}  // namespace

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
      if (!answer && answer.error().reason == ErrorReason::login_refused) is_refused = true;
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

}  // namespace conclave::console
