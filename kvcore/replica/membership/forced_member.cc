#include "conclave/replica/membership/forced_member.h"

#include "conclave/base/bytes.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/replica/membership/empty_start.h"

namespace conclave::replica {

// These refusals are final. A removed member's id is never reused, a member's data incarnation
// never changes, and no member undoes a --force-new-cluster (see Membership::lineage()).
Result<void, PeerRefusal> check_peer(const Membership& membership, std::uint64_t own_lineage,
                                     const Introduction& caller) {
  if (auto known = check_member(membership, caller.member, caller.data_incarnation); !known) {
    return PeerRefusal{known.error(), /*is_final=*/true, membership.removed(caller.member)};
  }
  if (caller.lineage == own_lineage) return {};
  if (!membership.descends_from(caller.lineage)) {
    return PeerRefusal{"member " + hex(caller.member) +
                       " belongs to a copy of this cluster that --force-new-cluster has split off"};
  }
  // The caller may have lost its lineage because release 0.8 rebuilt its store from the log.
  if (membership.find(caller.member) != nullptr) return {};
  // The caller was added by an entry that the forced member never received.
  return PeerRefusal{"member " + hex(caller.member) + " was removed by --force-new-cluster",
                     /*is_final=*/true, /*is_given_up=*/true};
}

bool takes_told_address(const PeerAddress& stored, const PeerAddress& told, bool is_first) {
  const bool is_default = are_same_addresses(told.urls, {"http://localhost:2380"});
  if (is_default || is_first || told.urls.empty()) return false;
  return told.reach > stored.reach || stored.reach == Reach::elsewhere;
}

}  // namespace conclave::replica
