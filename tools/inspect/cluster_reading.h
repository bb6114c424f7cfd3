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

#include "conclave/base/printing.h"
#include "conclave/client/client.h"
#include "conclave/client/member_errors.h"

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
  std::int64_t quota_bytes = 0;               // the storage quota, or 0 if none is reported
  std::vector<client::MemberError> errors{};  // the alarms or stall that the member reports
  std::vector<std::string> warnings{};        // notices, such as of an expiring certificate
  bool knows_leader = true;
  bool is_etcd = false;
  std::string wrong_address{};     // an error message if another server responds at `address`
  bool is_absent_founder = false;  // true for an initial member that has never joined
  // `split` is set if the member's data has a different history than the cluster that lists it.
  struct Split {
    std::int64_t own_revision = 0;  // the member's revision, or 0 if this user may not read it
    std::int64_t cluster_revision = 0;

    friend bool operator==(const Split&, const Split&) = default;
  };
  std::optional<Split> split{};
  std::size_t lacking_revocations = 0;  // how many of the cluster's revocations the member lacks
  std::string host_name{};  // empty if the member does not report it, as is `fingerprint`
  std::string fingerprint{};

  friend bool operator==(const MemberState&, const MemberState&) = default;
};
inline std::string_view name_of(MemberState::Role role) {
  return enumerator_name(role);
}

struct ClusterState {
  std::vector<MemberState> members{};  // the cluster's members, sorted by name
  std::int64_t revision = 0;
  bool has_leader = false;  // true if any member reports a Raft leader
  // `own_endpoint` is the first endpoint that responded as this cluster. `foreign_endpoints`
  // responded as a different cluster.
  std::string own_endpoint{};
  std::vector<std::string> foreign_endpoints{};
  // Endpoints that do not respond although every member does, so they are probably outdated.
  std::vector<std::string> stale_endpoints{};
  std::string certificate_warning{};  // a warning if the client's certificate expires soon, or ""
  // `was_never_compacted` is true if revision 1 can still be read. `has_long_history` is true if
  // the store keeps at least half of its revisions, or at least the last 200,000.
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

// Asks the endpoints in parallel which host they run on. Maps the id of each member of
// `cluster_id` that responds to its own_fingerprint(), or to "" if it reports none.
std::map<std::uint64_t, std::string> read_fingerprints(Client& client, std::uint64_t cluster_id,
                                                       const std::vector<std::string>& endpoints,
                                                       const CallOptions& options);

}  // namespace conclave::inspect
