#include "conclave/inspect/cluster_reading.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <future>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "conclave/api/revision_bump.h"
#include "conclave/api/revocation_report.h"
#include "conclave/base/bytes.h"
#include "conclave/base/os/file.h"
#include "conclave/client/api_call.h"
#include "conclave/client/core/cluster_check.h"
#include "conclave/client/grpc/tls_files.h"
#include "conclave/inspect/member_link.h"
#include "conclave/session/key_roots.h"
#include "conclave/tls/files.h"
#include "conclave/tls/revocation.h"

namespace conclave::inspect {
namespace {

constexpr std::chrono::milliseconds kMemberTimeout(2'000);

// An endpoint's status and identity. The ids are 0 if they are not known.
struct EndpointResponse {
  Result<etcdserverpb::StatusResponse> status;
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;

  bool is_refused() const {
    return !status && (status.error().code == Errc::permission_denied ||
                       status.error().reason == ErrorReason::login_refused);
  }
  bool leads() const { return status && status->leader() == member_id; }
};
using EndpointResponses = std::vector<std::pair<std::string, EndpointResponse>>;

// Uses a client of its own, which sends no token.
std::optional<ResponseHeader> ask_identity(const Client& client, const std::string& endpoint,
                                           const CallOptions& options) {
  Result<Client> anonymous = Client::connect({.endpoints = {endpoint},
                                              .dial_timeout = client.options().dial_timeout,
                                              .tls = client.options().tls});
  if (!anonymous) return std::nullopt;
  Result<RawStream> stream =
      RawClient(*anonymous).open_at(endpoint, std::string(client::kIdentityMethod), options);
  if (!stream) return std::nullopt;
  stream->send(client::identity_request());
  const auto reply = stream->next(options.stop, options.timeout);
  return reply && *reply ? client::identity_in(**reply) : std::nullopt;
}

EndpointResponse ask_endpoint(Client& client, const std::string& endpoint,
                              const CallOptions& options) {
  EndpointResponse response{client::call_at<api::StatusCall>(client, endpoint, {}, options)};
  if (response.status) {
    response.cluster_id = response.status->header().cluster_id();
    response.member_id = response.status->header().member_id();
  } else if (response.is_refused() || !client.options().user.empty()) {
    // A foreign cluster rejects our token or times out on it, so ask again without a token.
    const ResponseHeader identity =
        ask_identity(client, endpoint, options).value_or(ResponseHeader());
    response.cluster_id = identity.cluster_id;
    response.member_id = identity.member_id;
  }
  return response;
}

void ask_at_once(Client& client, const std::vector<std::string>& endpoints,
                 const CallOptions& options, EndpointResponses& responses) {
  std::vector<std::future<EndpointResponse>> asked;
  asked.reserve(endpoints.size());
  for (const std::string& endpoint : endpoints) {
    // If no thread can be started, the request is deferred, and get() below sends it.
    asked.push_back(std::async(std::launch::async | std::launch::deferred, ask_endpoint,
                               std::ref(client), endpoint, options));
  }
  for (std::size_t i = 0; i < asked.size(); ++i)
    responses.emplace_back(endpoints[i], asked[i].get());
}

bool is_absent_founder(const etcdserverpb::Member& member) {
  // A member that was added after the cluster's start has no name until it has joined.
  return !member.name().empty() && member.clienturls().empty();
}

// Fills in `members`, and returns the server's list, which is empty if there is no response.
etcdserverpb::MemberListResponse list_members(Client& client, const ClusterState& before,
                                              const CallOptions& options,
                                              std::vector<MemberState>& members) {
  const auto list = client::call<api::MemberListCall>(client, {}, options);
  if (!list) {
    for (const MemberState& one : before.members)
      members.push_back({one.id, one.name, one.address});
    return {};
  }
  for (const etcdserverpb::Member& one : list->members()) {
    members.push_back({.id = one.id(),
                       .name = one.name().empty() ? hex(one.id()) : one.name(),
                       .address = one.clienturls().empty() ? "" : one.clienturls(0),
                       .is_absent_founder = is_absent_founder(one)});
  }
  std::ranges::sort(members, {}, &MemberState::name);
  return *list;
}

bool is_address_of(const MemberState& member, const std::string& endpoint) {
  const std::string& url = member.address;
  return endpoint == url || endpoint == url.substr(url.rfind('/') + 1);
}

// Whether two endpoints are separate servers with the same ids, as after restoring etcd twice. If
// they were one server, its Raft index could not go down between our requests.
bool are_copies(Client& client, const std::string& one, const std::string& other,
                std::uint64_t member_id, const CallOptions& options) {
  std::vector<std::uint64_t> indexes;
  for (const std::string& endpoint : {one, other, one}) {
    const auto status = client::call_at<api::StatusCall>(client, endpoint, {}, options);
    if (!status || status->header().member_id() != member_id) return false;
    indexes.push_back(status->raftindex());
  }
  return !std::ranges::is_sorted(indexes);
}

// Whether `endpoint` has left our cluster through --force-new-cluster, which keeps the cluster id.
// The other members still list the server, so only the server's own member list shows the split.
bool has_given_up(Client& client, const std::string& endpoint, const EndpointResponse& response,
                  const EndpointResponse& own, const CallOptions& options) {
  if (!response.status || !own.status || own.status->leader() == 0 ||
      response.status->leader() == 0 || own.status->leader() == response.status->leader()) {
    return false;
  }
  const auto list = client::call_at<api::MemberListCall>(client, endpoint, {}, options);
  return list && std::ranges::none_of(list->members(), [&own](const etcdserverpb::Member& one) {
           return one.id() == own.member_id || one.id() == own.status->leader();
         });
}

// Removes other clusters' entries from `responses`, and lists their endpoints in `cluster`.
void separate_foreign(Client& client, std::uint64_t listing_cluster, const CallOptions& options,
                      EndpointResponses& responses, ClusterState& cluster) {
  const auto is_listed = [&cluster](const EndpointResponse& response) {
    return std::ranges::count(cluster.members, response.member_id, &MemberState::id) > 0;
  };
  auto first = std::ranges::find_if(responses, [&](const auto& one) {
    return is_listed(one.second) && one.second.cluster_id != 0 &&
           (listing_cluster == 0 || one.second.cluster_id == listing_cluster);
  });
  if (first == responses.end()) {
    first =
        std::ranges::find_if(responses, [](const auto& one) { return one.second.cluster_id != 0; });
  }
  if (first == responses.end()) return;
  const auto& [own_endpoint, own] = *first;
  cluster.own_endpoint = own_endpoint;
  for (const auto& [endpoint, response] : responses) {
    if (response.cluster_id == 0 || endpoint == cluster.own_endpoint) continue;
    const bool has_seceded = (is_listed(own) && response.leads() && !is_listed(response)) ||
                             has_given_up(client, endpoint, response, own, options) ||
                             has_given_up(client, own_endpoint, own, response, options);
    if (response.cluster_id != own.cluster_id || has_seceded ||
        (response.member_id == own.member_id &&
         are_copies(client, cluster.own_endpoint, endpoint, own.member_id, options))) {
      cluster.foreign_endpoints.push_back(endpoint);
    }
  }
  std::erase_if(responses, [&cluster](const auto& one) {
    return std::ranges::count(cluster.foreign_endpoints, one.first) > 0;
  });
}

// Detects a partial restore, which gives members new ids. A foreign server with the peer URLs of a
// listed member is the restored member, so its entry in `heard` gets the listed member's id.
void recognize_restored(Client& client, const etcdserverpb::MemberListResponse& list,
                        const CallOptions& options, const ClusterState& cluster,
                        EndpointResponses& heard) {
  for (auto& [endpoint, response] : heard) {
    if (std::ranges::count(cluster.foreign_endpoints, endpoint) == 0) continue;
    const auto other = client::call_at<api::MemberListCall>(client, endpoint, {}, options);
    if (!other) continue;
    for (const etcdserverpb::Member& self : other->members()) {
      for (const etcdserverpb::Member& one : list.members()) {
        if (self.id() == response.member_id && std::ranges::equal(one.peerurls(), self.peerurls()))
          response.member_id = one.id();
      }
    }
  }
}

bool has_answered(const EndpointResponses& responses, std::uint64_t member_id) {
  return std::ranges::any_of(responses,
                             [&](const auto& one) { return one.second.member_id == member_id; });
}

// Looks for members at whose address a different server has responded, and adds their responses to
// `responses`. `heard` has all responses so far, including those of other clusters.
void find_misaddressed(Client& client, const etcdserverpb::MemberListResponse& list,
                       const ClusterState& before, const CallOptions& options,
                       const EndpointResponses& heard, EndpointResponses& responses,
                       ClusterState& cluster) {
  // The console polls repeatedly, so use few retries for a member that was not found before.
  constexpr int kRetriesAfterMiss = 2;
  for (MemberAddress& address : member_addresses(list, {})) {
    const auto member = std::ranges::find(cluster.members, address.member_id, &MemberState::id);
    const bool has_other_server = std::ranges::any_of(heard, [&member](const auto& one) {
      return one.second.member_id != 0 && is_address_of(*member, one.first);
    });
    if (address.url != member->address || !has_other_server || has_answered(heard, member->id))
      continue;
    const auto earlier = std::ranges::find(before.members, member->id, &MemberState::id);
    if (earlier != before.members.end() && !earlier->wrong_address.empty()) {
      address.retries = kRetriesAfterMiss;
    }
    MemberLink link(client, address, options);
    if (const Result<void> located = link.locate(); !located) {
      member->wrong_address = located.error().message;
      continue;
    }
    EndpointResponse response{link.call<api::StatusCall>(), address.cluster_id, address.member_id};
    if (response.status || response.is_refused())
      responses.emplace_back(link.endpoint(), std::move(response));
  }
}

// Detects diverged logs. Members that restart empty create a new cluster with the old ids, and a
// member that kept its data rejects their Raft leader. The split looks like a partition, but a
// partitioned member cannot be ahead of the leader, or have data without having joined.
bool has_other_history(Client& client, const EndpointResponse& response,
                       const EndpointResponses& responses, const CallOptions& options) {
  constexpr std::int64_t kEmptyStoreRevision = 1;
  if (!response.status || response.status->leader() != 0) return false;
  const std::int64_t revision = response.status->header().revision();
  const auto leader =
      std::ranges::find_if(responses, [](const auto& one) { return one.second.leads(); });
  if (leader == responses.end() || revision <= kEmptyStoreRevision) return false;
  MemberLink link(client, {leader->first, leader->second.cluster_id, leader->second.member_id},
                  options);
  // The leader is asked again, because its first answer may be older than the member's.
  const auto status = link.call<api::StatusCall>();
  if (!status || status->leader() != leader->second.member_id) return false;
  if (revision > status->header().revision()) return true;
  // Skip the next test in a restored cluster, where members have data before they have joined.
  if (status->header().revision() >= api::kRevisionBump) return false;
  const auto list = link.call<api::MemberListCall>();
  return list && std::ranges::any_of(list->members(), [&response](const etcdserverpb::Member& one) {
           return one.id() == response.member_id && is_absent_founder(one);
         });
}

// Marks the members whose data has diverged, whether or not they still have the cluster's id.
void find_splits(Client& client, const CallOptions& options, const EndpointResponses& heard,
                 const EndpointResponses& responses, ClusterState& cluster) {
  for (MemberState& member : cluster.members) {
    const bool is_in_cluster = has_answered(responses, member.id);
    for (const auto& [endpoint, response] : is_in_cluster ? responses : heard) {
      if (response.member_id != member.id) continue;
      if (!is_in_cluster || has_other_history(client, response, responses, options)) {
        member.split =
            MemberState::Split{response.status ? response.status->header().revision() : 0};
        member.role = MemberState::Role::unknown;
        member.knows_leader = false;
        if (member.address.empty()) member.address = endpoint;
      }
      break;
    }
  }
}

void describe_member(MemberState& member, const etcdserverpb::StatusResponse& status,
                     std::uint64_t newest_index) {
  using Role = MemberState::Role;
  member.role = status.leader() == member.id ? Role::leader
                : status.islearner()         ? Role::learner
                                             : Role::follower;
  // conclaved reports the etcd version that it imitates, and its own release in a separate field.
  const std::string& release = status.server();
  member.version = release.empty() ? status.version() : release;
  member.is_etcd = release.empty();
  member.host_name = status.host_name();
  member.fingerprint = status.fingerprint();
  member.lag = newest_index - std::min(newest_index, status.raftappliedindex());
  member.size_bytes = status.dbsize();
  member.used_bytes = status.dbsizeinuse();
  member.quota_bytes = status.dbsizequota();
  member.errors = client::own_errors(status);
  member.warnings.assign(status.warnings().begin(), status.warnings().end());
  member.knows_leader = status.leader() != 0;
}

// Responses from before and after a leader change may show two leaders, so ask the leaders again.
void confirm_leaders(Client& client, const CallOptions& options, EndpointResponses& responses) {
  if (std::ranges::count_if(responses, [](const auto& one) { return one.second.leads(); }) < 2)
    return;
  for (auto& [endpoint, response] : responses) {
    if (!response.leads()) continue;
    MemberLink link(client, {endpoint, response.cluster_id, response.member_id}, options);
    if (auto status = link.call<api::StatusCall>()) response.status = std::move(status);
  }
}

// etcd does not report stalls. So a lagging member counts as stalled if it applies nothing in 5 s.
void find_stalled_etcd(Client& client, const ClusterState& before, const CallOptions& options,
                       const EndpointResponses& responses, ClusterState& cluster) {
  const client::MemberError stall{
      client::MemberError::Kind::stalled,
      "stalled: it applies none of the cluster's new entries; it may be waiting for a snapshot"};
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  for (const auto& [endpoint, response] : responses) {
    const auto member = std::ranges::find(cluster.members, response.member_id, &MemberState::id);
    if (!response.status || member == cluster.members.end() || !member->is_etcd ||
        member->lag == 0 || !member->knows_leader || response.status->islearner() ||
        !member->errors.empty()) {
      continue;
    }
    // The console polls repeatedly, so do not wait again for a stall that is already known.
    const auto earlier = std::ranges::find(before.members, member->id, &MemberState::id);
    const bool is_known = earlier != before.members.end() &&
                          earlier->errors == std::vector{stall} && earlier->lag <= member->lag;
    MemberLink link(client, {endpoint, response.cluster_id, response.member_id}, options);
    for (auto status = link.call<api::StatusCall>();
         status && status->raftappliedindex() == response.status->raftappliedindex();
         status = link.call<api::StatusCall>()) {
      if (is_known || std::chrono::steady_clock::now() >= end) {
        member->errors = {stall};
        break;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }
}

void find_stale_endpoints(const EndpointResponses& responses, ClusterState& cluster) {
  const auto is_silent = [](const MemberState& one) {
    return one.role == MemberState::Role::unreachable;
  };
  if (cluster.members.empty() || std::ranges::any_of(cluster.members, is_silent)) return;
  for (const auto& [endpoint, response] : responses) {
    if (response.member_id == 0 && !response.is_refused())
      cluster.stale_endpoints.push_back(endpoint);
  }
}

// Compares each member's revocations with the union of all members' lists.
void find_lacking_revocations(const EndpointResponses& responses, ClusterState& cluster) {
  std::vector<std::pair<MemberState*, tls::RevocationList>> lists;
  tls::RevocationList all;
  for (const auto& [endpoint, response] : responses) {
    const auto member = std::ranges::find(cluster.members, response.member_id, &MemberState::id);
    if (!response.status || member == cluster.members.end() || member->is_etcd) continue;
    const auto report = api::revocation_report_of(*response.status);
    if (!report || report->is_proxy) continue;
    all.merge(lists.emplace_back(&*member, tls::RevocationList(report->entries)).second);
  }
  for (const auto& [member, own] : lists)
    member->lacking_revocations = all.missing_from(own).size();
}

// Skips a CA file that is also the client's key file, and a pipe, which cannot be read twice.
bool has_key_in_ca_file(const ClientOptions& options) {
  std::error_code unknown;
  const std::string& path = options.tls.ca_file;
  if (path == options.tls.key_file || !std::filesystem::is_regular_file(path, unknown))
    return false;
  const Result<std::string> text = read_file(path);
  return text && tls::holds_private_key(*text);
}

// Probes old revisions to see how much history is kept. Without permission, it finds none.
void measure_history(Client& client, const CallOptions& options, ClusterState& cluster) {
  constexpr std::int64_t kYoungRevisions = 500;
  constexpr std::int64_t kLongHistoryRevisions = 200'000;
  if (cluster.revision < kYoungRevisions || !cluster.has_leader) return;
  const auto has = [&](std::int64_t revision) {
    const Get probe{
        .key = std::string(roots::kElections), .revision = revision, .count_only = true};
    return client.get(probe, options).has_value();
  };
  cluster.has_long_history =
      has(std::max(cluster.revision / 2, cluster.revision - kLongHistoryRevisions));
  cluster.was_never_compacted = cluster.has_long_history && has(1);
}

}  // namespace

ClusterState read_cluster(Client& client, const ClusterState& before, const std::stop_token& stop) {
  const CallOptions options{std::min(kMemberTimeout, client.options().request_timeout), stop};
  // list_members() also logs in, so the login does not count against any member's timeout.
  ClusterState cluster;
  const auto list = list_members(client, before, options, cluster.members);
  // Ask the endpoints first, because the members' advertised URLs may be unreachable from here.
  EndpointResponses responses;
  ask_at_once(client, client.options().endpoints, options, responses);
  std::vector<std::string> remaining;
  for (const MemberState& member : cluster.members) {
    const auto is_it = [&member](const auto& one) {
      return one.second.member_id == member.id || is_address_of(member, one.first);
    };
    if (!member.address.empty() && std::ranges::none_of(responses, is_it)) {
      remaining.push_back(member.address);
    }
  }
  ask_at_once(client, remaining, options, responses);
  EndpointResponses heard = responses;
  separate_foreign(client, list.header().cluster_id(), options, responses, cluster);
  recognize_restored(client, list, options, cluster, heard);
  find_misaddressed(client, list, before, options, heard, responses, cluster);
  find_splits(client, options, heard, responses, cluster);
  confirm_leaders(client, options, responses);
  std::uint64_t newest_index = 0;
  for (const auto& [endpoint, response] : responses) {
    const auto member = std::ranges::find(cluster.members, response.member_id, &MemberState::id);
    if (!response.status || (member != cluster.members.end() && member->split)) continue;
    newest_index = std::max<std::uint64_t>(newest_index, response.status->raftindex());
    cluster.revision =
        std::max<std::int64_t>(cluster.revision, response.status->header().revision());
    cluster.has_leader = cluster.has_leader || response.status->leader() != 0;
  }
  for (MemberState& member : cluster.members) {
    if (member.split) member.split->cluster_revision = cluster.revision;
    for (const auto& [endpoint, response] : responses) {
      if (response.status && response.member_id == member.id) {
        describe_member(member, *response.status, newest_index);
        break;
      }
      const bool is_it = response.member_id != 0 ? response.member_id == member.id
                                                 : is_address_of(member, endpoint);
      if (is_it && response.is_refused()) member.role = MemberState::Role::unknown;
    }
  }
  find_stalled_etcd(client, before, options, responses, cluster);
  find_stale_endpoints(responses, cluster);
  find_lacking_revocations(responses, cluster);
  measure_history(client, options, cluster);
  if (has_key_in_ca_file(client.options())) cluster.ca_file_with_key = client.options().tls.ca_file;
  cluster.certificate_warning = client::expiry_warning(client.options().tls.cert_file);
  return cluster;
}

std::map<std::uint64_t, std::string> read_fingerprints(Client& client, std::uint64_t cluster_id,
                                                       const std::vector<std::string>& endpoints,
                                                       const CallOptions& options) {
  EndpointResponses responses;
  ask_at_once(client, endpoints, options, responses);
  std::map<std::uint64_t, std::string> fingerprints;
  for (const auto& [endpoint, response] : responses) {
    if (!response.status || response.cluster_id != cluster_id) continue;
    fingerprints[response.member_id] = response.status->fingerprint();
  }
  return fingerprints;
}

}  // namespace conclave::inspect
