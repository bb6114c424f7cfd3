#include "conclave/replica/membership/forced_member.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/replica/membership/empty_start.h"

namespace conclave::replica {

// The id of a removed member is not used again, the incarnation of a member's data never changes,
// and no member returns to an earlier lineage. So those refusals are final.
std::optional<PeerRefusal> refusal_of_peer(const Membership& membership, std::uint64_t own_lineage,
                                           const Introduction& caller) {
  const std::uint64_t lineage = caller.lineage.value_or(own_lineage);
  // A forced copy may have removed members of its own, but must not end a member of this cluster.
  const bool is_related = lineage == own_lineage || membership.descends_from(lineage);
  if (!is_related) {
    return PeerRefusal{"member " + hex(caller.member) +
                       " belongs to a copy of this cluster that --force-new-cluster has split off"};
  }
  if (auto reason = reason_to_refuse(membership, caller.member, caller.data_incarnation)) {
    return PeerRefusal{*std::move(reason), /*is_final=*/true, membership.removed(caller.member)};
  }
  if (lineage == own_lineage) return std::nullopt;
  // The forced member had not yet heard of this one.
  return PeerRefusal{"member " + hex(caller.member) + " was removed by --force-new-cluster",
                     /*is_final=*/true, /*is_given_up=*/true};
}

bool takes_told_address(const PeerAddress& stored, const PeerAddress& told, bool is_first) {
  const bool is_default = are_same_addresses(told.urls, {"http://localhost:2380"});
  if (is_default || told.urls.empty() || are_same_addresses(told.urls, stored.urls)) return false;
  if (told.reach != stored.reach) return told.reach > stored.reach;
  return told.reach == Reach::elsewhere && !is_first;
}

}  // namespace conclave::replica
