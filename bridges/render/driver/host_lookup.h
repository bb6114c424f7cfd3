#pragma once

#include <map>
#include <set>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/os/host_lookups.h"
#include "conclave/render/renderer.h"

namespace conclave::render {

// Finds the host names that have no address. A name is looked up again when its last answer is
// older than 5 s.
class HostLookup final : public Resolver {
 public:
  explicit HostLookup(std::stop_token stop);

  // Returns those of `hosts` that have no address. Blocks until the name servers have answered, for
  // 2 s at most. A host whose lookup gets no answer keeps its last result; before the first one it
  // counts as having no address. But until any lookup has been answered, the name servers count as
  // unreachable, and the result is empty.
  std::set<std::string> without_address(const std::set<std::string>& hosts, bool afresh) override;

 private:
  struct Entry {
    bool has_address = false;
    bool is_asked = false;  // its lookup is queued or runs
    Instant expires_at = Instant::min();
  };
  void note(const HostLookups::Answer& answer);

  HostLookups lookups_;
  std::map<std::string, Entry> entries_;
  bool has_answer_ = false;  // to any lookup
  std::stop_token stop_;
};

}  // namespace conclave::render
