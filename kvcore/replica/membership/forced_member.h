#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"

// The rules that keep --force-new-cluster from harming a cluster that still runs. The server and
// the simulation both ask them.
namespace conclave::replica {

// What a member says about itself when it opens a link.
struct Introduction {
  raft::NodeId member = 0;
  std::uint64_t data_incarnation = 0;
  std::uint64_t lineage = 0;
};

struct PeerRefusal {
  std::string reason;
  bool is_final = false;
  bool is_given_up = false;  // the caller must never serve again
};

// Why a member refuses a caller that has the id of its cluster, if it does. `own_lineage` is that
// of `membership`, or, while that is empty, that of the cluster which the member joins.
std::optional<PeerRefusal> refusal_of_peer(const Membership& membership, std::uint64_t own_lineage,
                                           const Introduction& caller);

// Whether peer URLs lead to this process, as far as it can tell. It cannot see through NAT.
enum class Reach : std::uint8_t { elsewhere, from_this_machine, from_others };

struct PeerAddress {
  std::vector<std::string> urls;
  Reach reach = Reach::elsewhere;
};

// Whether a forced member takes the address of --initial-advertise-peer-urls instead of the stored
// one. That flag can be stale, because it counts only at the first start. `is_first` says that the
// member is known to have had this address then.
bool takes_told_address(const PeerAddress& stored, const PeerAddress& told, bool is_first);

}  // namespace conclave::replica
