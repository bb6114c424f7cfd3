#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/client/member_errors.h"

// The state of one cluster member, as far as a client can see it.
namespace conclave::inspect {

struct MemberState {
  // The role is `unknown` if the member responds, but does not let this user read its status.
  enum class Role : std::uint8_t { leader, follower, learner, unreachable, unknown };
  std::uint64_t id = 0;
  std::string name{};
  std::string address{};
  Role role = Role::unreachable;
  std::string version{};
  std::uint64_t lag = 0;  // the number of Raft log entries that the member has not applied
  std::int64_t size_bytes = 0;
  std::int64_t used_bytes = 0;
  std::int64_t quota_bytes = 0;               // 0 if the member reports no quota
  std::vector<client::MemberError> errors{};  // its alarms, and whether it is stalled
  std::vector<std::string> warnings{};        // such as a certificate that expires soon
  bool knows_leader = true;
  bool is_etcd = false;
  std::string wrong_address{};     // the error, if another server responds at `address`
  bool is_absent_founder = false;  // true if it is listed by name but never published its URLs
  // `split` is set if the member's data has a different history than the cluster that lists it.
  struct Split {
    std::int64_t own_revision = 0;  // 0 if this user may not read the member's revision
    std::int64_t cluster_revision = 0;

    friend bool operator==(const Split&, const Split&) = default;
  };
  std::optional<Split> split{};
  std::size_t lacking_revocations = 0;  // how many of the cluster's revocations the member lacks
  bool enforces_revocations = true;     // false if the member's release is too old

  friend bool operator==(const MemberState&, const MemberState&) = default;
};
inline std::string_view name_of(MemberState::Role role) {
  constexpr std::string_view kNames[] = {"leader", "follower", "learner", "unreachable", "unknown"};
  return kNames[static_cast<std::size_t>(role)];
}

struct ClusterState {
  std::vector<MemberState> members{};  // sorted by name
  std::int64_t revision = 0;
  bool has_leader = false;  // true if any member reports a Raft leader
  // The first endpoint at which this cluster responded, and those at which another cluster did.
  std::string own_endpoint{};
  std::vector<std::string> foreign_endpoints{};
  std::vector<std::string> stale_endpoints{};  // dead, although all members respond elsewhere
  std::string certificate_warning{};           // set if the client's own certificate expires soon
  // These say whether the store still has its first revision, and whether it has very old ones.
  bool was_never_compacted = false;
  bool has_long_history = false;
  std::string ca_file_with_key{};  // the path of the client's CA file, if it holds a private key

  // Returns true if no members are known, or if some member's role is `unknown`.
  bool is_partly_unknown() const {
    return members.empty() ||
           std::ranges::count(members, MemberState::Role::unknown, &MemberState::role) > 0;
  }

  friend bool operator==(const ClusterState&, const ClusterState&) = default;
};

// Queries all endpoints in parallel, and then the remaining members. It never fails, and each
// request takes at most 2 s. If no endpoint returns the member list, the list in `before` is used.
ClusterState read_cluster(Client& client, const ClusterState& before,
                          const std::stop_token& stop = {});

// Queries the endpoints in parallel, and maps each responding member of `cluster_id` to its
// own_fingerprint(), or to "" if it reports none. The call never fails.
std::map<std::uint64_t, std::string> read_fingerprints(Client& client, std::uint64_t cluster_id,
                                                       const std::vector<std::string>& endpoints,
                                                       const CallOptions& options);

}  // namespace conclave::inspect
