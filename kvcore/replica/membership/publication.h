#pragma once

#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Publishes in the membership what only this member knows of itself: its name, its client URLs and
// the incarnation of its data directory. Tries until they are applied.
class Publication {
 public:
  Publication(Core& core, Proposals& proposals) : core_(core), proposals_(proposals) {}

  void propose_if_due(Instant now);
  // Tries again at once, since the last leader may have lost the entry.
  void leader_changed(Instant now) { due_ = now; }

 private:
  Core& core_;
  Proposals& proposals_;
  Instant due_{};
};

}  // namespace conclave::replica
