#pragma once

#include <cstdint>
#include <memory>

#include "conclave/mirror/cluster.h"
#include "conclave/mirror/target.h"

namespace conclave::mirror {

// Copies keys to a prefix in another cluster. A key of its own has the state, and changes in the
// same transaction as the copied keys. So no change is written twice or left out, even if answers
// are lost, and of two mirrors to the same prefix only the later one continues.
//
// Keys with a lease share one lease for each TTL. Its id follows from the prefix and the TTL, so
// the next mirror knows it, too.
//
// `nonce` must differ for each mirror. `link` and `source` must outlive the target.
std::unique_ptr<MirrorTarget> make_cluster_target(Link& link, Cluster& source,
                                                  const Options& options, std::uint64_t nonce);

}  // namespace conclave::mirror
