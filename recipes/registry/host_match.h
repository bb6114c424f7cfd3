#pragma once

#include <string>
#include <string_view>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/result.h"
#include "conclave/registry/entries.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// Normalizes a host for comparison: lower case, and a single spelling for each IP address.
std::string canonical_host(std::string host);
// Validates and normalizes a host that a user has given. Returns invalid_argument if it is invalid.
Result<std::string> checked_host(const std::string& host);
// Returns true if the address contains "%". Release 0.1 accepted these invalid addresses. They must
// not be sent to a gateway or a DNS resolver, which might then reject the whole list of addresses.
inline bool has_impossible_host(std::string_view address) {
  return address.find('%') != std::string_view::npos;
}

// Whether this is the key in which `conclave elect --register` publishes an election's leader.
bool is_election_entry(const EntryName& name, const KeyValue& kv);
// Whether the key is an instance whose address is on `host`, a result of canonical_host(). The key
// that publishes an election's leader does not count, because it moves with the leadership.
bool is_instance_on(const EntryName& name, const KeyValue& kv, const std::string& host);
bool is_leader_on(const EntryName& name, const KeyValue& kv, const std::string& host);

}  // namespace conclave::registry
