#pragma once

#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/registry/entries.h"
#include "conclave/store/types.h"

// Decides which entries of the registry belong to a machine, by the hosts in their addresses. Pure.
namespace conclave::registry {

// Normalizes a host for comparison: lower case, and a single spelling for each IP address.
std::string canonical_host(std::string host);
// Validates and normalizes a host that a user has given. Errors: invalid_argument.
Result<std::string> checked_host(const std::string& host);
// Release 0.1 accepts a "%" in an instance's address, although no host name has one. Some gateways
// and resolvers reject all instances because of one such address, so the bridges omit it.
inline bool has_impossible_host(std::string_view address) {
  return address.find('%') != std::string_view::npos;
}

// Whether the key is an instance with an address at `host`, which must be canonical. The entry that
// an election's candidates share is excluded, because it moves with the leadership.
bool is_instance_on(const EntryName& name, const KeyValue& kv, const std::string& host);
// Whether the key is an election's shared entry, and the current leader has an address at `host`.
bool is_leader_on(const EntryName& name, const KeyValue& kv, const std::string& host);

}  // namespace conclave::registry
