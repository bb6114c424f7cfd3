#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"

// These rules keep --force-new-cluster from harming a cluster that is still running.
namespace conclave::replica {

// The identity that a member reports when it opens a link to a peer.
struct Introduction {
  raft::NodeId member = 0;
  std::uint64_t data_incarnation = 0;
  std::uint64_t lineage = 0;
};

struct PeerRefusal {
  std::string reason;
  bool is_final = false;
  bool is_given_up = false;  // true if the caller was removed, and must never serve again
};

// Decides whether to accept a peer that has the same cluster id as this member. `own_lineage`
// is the lineage of `membership`, or of the cluster being joined if `membership` is still empty.
Result<void, PeerRefusal> check_peer(const Membership& membership, std::uint64_t own_lineage,
                                     const Introduction& caller);

// Says which hosts can reach this process at some peer URLs. `elsewhere` means that the URLs do
// not seem to point to this process, which is also the result behind NAT.
enum class Reach : std::uint8_t { elsewhere, from_this_host, from_others };

struct PeerAddress {
  std::vector<std::string> urls;
  Reach reach = Reach::elsewhere;
};

// Returns true if --force-new-cluster should replace the `stored` peer address with `told`, from
// --initial-advertise-peer-urls. That flag may be stale, because normally only the first start
// reads it. `is_first` means that `told` is known to be the address from the first start.
bool takes_told_address(const PeerAddress& stored, const PeerAddress& told, bool is_first);

}  // namespace conclave::replica
