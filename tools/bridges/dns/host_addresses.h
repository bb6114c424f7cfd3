#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"

namespace conclave::dns {

// An address for each host name that instances have registered. A gateway asks the bridge for the
// targets of its SRV records, and no other name server. Pure.
class HostAddresses {
 public:
  void apply(const std::vector<InstanceChange>& changes);
  // The names that are new, or whose last answer is 10 s old. Each is to be given to on_lookup().
  std::vector<std::string> take_lookups(Instant now);
  // Only not_found takes an address away. Returns whether the name is newly without an address.
  bool on_lookup(Instant now, const std::string& host, const Result<std::vector<std::string>>& ips);

  // 4 or 16 bytes, or empty. A loopback address is only for a `client` that has one, too.
  std::string address_for(std::string_view host, std::string_view client) const;
  bool is_being_looked_up(std::string_view host) const;

 private:
  struct Host {
    int instances = 0;
    std::string address{};
    bool has_failed = false;
    Instant due = Instant::min();  // max() during a lookup
  };

  std::map<std::string, Host> hosts_;
};

}  // namespace conclave::dns
