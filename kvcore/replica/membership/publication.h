#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The client URLs that the member has to publish. "localhost" would lead a client on another
// member's host to that member. So where it stands for a wildcard address, a member of a larger
// cluster gives the host of its peer URL instead.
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
  std::uint64_t client_urls_version_ = 0;  // of the membership from which they were derived
};

}  // namespace conclave::replica
