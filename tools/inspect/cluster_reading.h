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

// What a client can see of a cluster's members.
namespace conclave::inspect {

struct MemberState {
  // `unknown`: it answers, but does not tell this user its status.
  enum class Role : std::uint8_t { leader, follower, learner, unreachable, unknown };
  std::uint64_t id = 0;
  std::string name{};
  std::string address{};
  Role role = Role::unreachable;
  std::string version{};
  std::uint64_t lag = 0;  // entries of the log that it has not applied
  std::int64_t size_bytes = 0;
  std::int64_t used_bytes = 0;
  std::int64_t quota_bytes = 0;               // 0: it does not say
  std::vector<client::MemberError> errors{};  // its alarms, and whether its disk hangs
  std::vector<std::string> warnings{};        // such as a certificate that expires soon
  bool knows_leader = true;
  bool is_etcd = false;
  std::string wrong_address{};     // says who answers at `address` in this member's place
  bool is_absent_founder = false;  // it is listed by name, but has never told the cluster its URLs
  // Set if the member runs with other data than the cluster that lists it.
  struct Split {
    std::int64_t own_revision = 0;  // 0: it does not tell this user
    std::int64_t cluster_revision = 0;

    friend bool operator==(const Split&, const Split&) = default;
  };
  std::optional<Split> split{};
  std::size_t lacking_revocations = 0;  // the cluster has them, but they do not hold at this member
  bool enforces_revocations = true;     // false: its program is too old for that

  friend bool operator==(const MemberState&, const MemberState&) = default;
};
inline std::string_view name_of(MemberState::Role role) {
  constexpr std::string_view kNames[] = {"leader", "follower", "learner", "unreachable", "unknown"};
  return kNames[static_cast<std::size_t>(role)];
}

struct ClusterState {
  std::vector<MemberState> members{};  // by name
  std::int64_t revision = 0;
  bool has_leader = false;  // a member says so
  // The endpoint of this cluster that answered first, and those at which another cluster answers.
  std::string own_endpoint{};
  std::vector<std::string> foreign_endpoints{};
  std::vector<std::string> stale_endpoints{};  // silent, while every member answers elsewhere
  std::string certificate_warning{};           // about the reader's own
  // Whether the store still has its first revision, and one that is far back.
  bool was_never_compacted = false;
  bool has_long_history = false;
  std::string ca_file_with_key{};  // the path of the reader's CA file, if it holds a private key

  // Whether the state of some member could not be seen.
  bool is_partly_unknown() const {
    return members.empty() ||
           std::ranges::count(members, MemberState::Role::unknown, &MemberState::role) > 0;
  }

  friend bool operator==(const ClusterState&, const ClusterState&) = default;
};

// Asks all endpoints at once, and then the remaining members. It never fails, and no request takes
// more than 2 s. If no endpoint lists the members, they are taken from `before`.
ClusterState read_cluster(Client& client, const ClusterState& before,
                          const std::stop_token& stop = {});

// Asks the endpoints at once. Returns, by member id, the own_fingerprint() of each member of that
// cluster that has answered. It is empty if the member states none. Never fails.
std::map<std::uint64_t, std::string> read_fingerprints(Client& client, std::uint64_t cluster_id,
                                                       const std::vector<std::string>& endpoints,
                                                       const CallOptions& options);

}  // namespace conclave::inspect
