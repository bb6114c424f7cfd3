#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Returns the client URLs that the member must publish. A wildcard address is normally advertised
// as "localhost", which on another member's host would reach the wrong member. So in a cluster of
// several members, the host of the member's peer URL is used instead.
std::vector<std::string> advertised_client_urls(const Options& options,
                                                const Membership& membership);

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
  std::vector<std::string> client_urls_;
  std::uint64_t client_urls_version_ = 0;  // the membership version behind client_urls_
};

}  // namespace conclave::replica
