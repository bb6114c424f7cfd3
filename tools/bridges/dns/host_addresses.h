#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"

namespace conclave::dns {

// Caches an IP address for each instance's host name, because a gateway resolves the targets of SRV
// records only through the bridge. The class is pure.
class HostAddresses {
 public:
  void apply(const std::vector<InstanceChange>& changes);
  // Returns the host names that are new or were last resolved at least 10 s ago. The caller must
  // resolve each name and pass the result to on_lookup().
  std::vector<std::string> take_lookups(Instant now);
  // Records a lookup's result, and returns true if the name has just become unresolvable. After any
  // error other than not_found, the old address is kept.
  bool on_lookup(Instant now, const std::string& host, const Result<std::string>& ip);

  // Returns the host's address (4 or 16 bytes), or "". Only local clients get a loopback address.
  std::string address_for(std::string_view host, std::string_view client) const;
  bool is_being_looked_up(std::string_view host) const;

 private:
  struct Host {
    int instances = 0;
    std::string address{};
    bool has_failed = false;
    Instant due = Instant::min();  // when the next lookup is due, or max() while one is running
  };

  std::map<std::string, Host> hosts_;
};

}  // namespace conclave::dns
