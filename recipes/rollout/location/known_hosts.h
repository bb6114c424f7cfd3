#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/store.h"

// Hosts do not register. The list of hosts is built from the records that their processes have
// written. Every command that takes a host looks it up here, without using DNS.
namespace conclave {

// A member, a candidate, an instance or a rollout's host, with what its record says about the host.
struct HostRecord {
  enum class Kind : std::uint8_t { member, candidate, instance, rollout };
  Kind kind = Kind::instance;
  std::string item{};  // the name of the election, the service or the rollout
  std::string id{};    // the member's name, the candidate's value, or the id in `item`
  // The host name and the fingerprint of the writer. Both are empty if the record lacks them, or
  // was written for another host.
  std::string name{};
  std::string fingerprint{};
  std::vector<std::string> aliases{};  // addresses and further names, in canonical form
  bool is_live = false;                // the writer is running
  bool has_foreign_address = false;    // an instance whose address is on no interface of its writer
  std::string state{};  // such as "leader"; only console::hosts_of() sets this and `version`
  std::string version{};
};

struct KnownHost {
  std::string name{};                  // the host name or, if no record has that, an alias
  std::vector<std::string> aliases{};  // its addresses and further names
  std::vector<HostRecord> records{};   // one for each kind, item and id, and sorted by these
};

// Returns the canonical host of HOST:PORT, of a URL or of an IP address, and "" for any other text.
std::string host_in_address(const std::string& address);
// Appends the records in a registry, election or rollout key. Ignores all other keys.
void add_host_records(const KeyValue& kv, std::vector<HostRecord>& records);
// Returns the hosts, sorted by name. Running systems that share a name are separate hosts.
std::vector<KnownHost> group_hosts(std::vector<HostRecord> records);
// Reads all services, elections and rollouts, as far as the user may. If the user may not read the
// whole root of `own_prefix`, such as "+rollout/", the keys below `own_prefix` are read instead.
Result<std::vector<KnownHost>> read_hosts(Store& store, const std::string& own_prefix = {});

// Returns the host that has `text` as its name, or else as an alias or as a name without the
// domain. Errors: not_found; invalid_argument if several hosts fit, which the message lists.
Result<const KnownHost*> find_host(const std::vector<KnownHost>& hosts, const std::string& text);
// Returns the id of host `text` in an election (VALUE@HOST) or a rollout. `text` may also be the id
// itself. Errors: not_found if no id matches; invalid_argument if several do.
Result<std::string> find_host_id(const std::vector<KnownHost>& hosts, const std::string& text,
                                 HostRecord::Kind kind, std::string_view item);

}  // namespace conclave
