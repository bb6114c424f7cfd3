#pragma once

#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/registry/entries.h"
#include "conclave/store/types.h"

// The hosts in instances' addresses, and which entries of the registry belong to a machine. Pure.
namespace conclave::registry {

// The form in which hosts are compared: without capitals, and with one spelling of an IP address.
std::string canonical_host(std::string host);
// The same for a user's text. Errors: invalid_argument: it is no host.
Result<std::string> checked_host(const std::string& host);
// Release 0.1 accepts a "%" in an instance's address, which no host name has. Some gateways and
// resolvers refuse all instances for one such address, so the bridges leave it out.
inline bool has_impossible_host(std::string_view address) {
  return address.find('%') != std::string_view::npos;
}

// Whether the key is an instance with an address at `host`, which must be canonical. The entry that
// the candidates of an election share is none: it belongs to whichever machine leads.
bool is_instance_on(const EntryName& name, const KeyValue& kv, const std::string& host);
// Whether the key is that shared entry, and the present leader has an address at `host`.
bool is_leader_on(const EntryName& name, const KeyValue& kv, const std::string& host);

}  // namespace conclave::registry
