#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/registry/instance.h"
#include "conclave/session/key_roots.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// The keys of the registry:
//
//   +svc/<service>/<id>/instance   an instance, on the lease of the process that announces it
//   +svc/<service>/<id>/override   what an operator has decided about it, without a lease
//   +svc/<service>/+seen:<id>/override   its presence record (presence.h), which is no override
//
// A value has one "name=value" a line (session/fields.h). An instance has address, status, weight
// and, if they are not empty, zone, version, metadata.<name> and tag.<number>; an override has
// status or weight, and a reason. Readers ignore other names. Only the address must be there, so a
// person can announce something, too:
//
//   etcdctl put +svc/db/old/instance 'address=10.0.0.9:5432'$'\n'
//
// In a service's name and in an id the characters / + % stand as %2f %2b %25.

std::string registry_prefix();
std::string service_prefix(std::string_view service);
// Both keys of an instance begin with it.
std::string instance_prefix(std::string_view service, std::string_view id);
std::string instance_key(std::string_view service, std::string_view id);
std::string override_key(std::string_view service, std::string_view id);
std::string presence_key(std::string_view service, std::string_view id);
// The conditions that hold for as long as the incarnation lasts.
std::vector<Compare> still_registered(const Instance& instance, Incarnation incarnation);

struct EntryName {
  enum class Kind : std::uint8_t { instance, override_ };
  Kind kind = Kind::instance;
  std::string service{};
  std::string id{};
};
// nullopt: the key is neither an instance nor an override.
std::optional<EntryName> parse_key(std::string_view key);
// The instance whose presence record has this key, if any.
std::optional<EntryName> parse_presence_key(std::string_view key);

// Identifies the process that announces an instance; stored in the field "process" as
// <began>-<nonce>. If two processes announce the same id, the one that began later owns the key.
struct Announcer {
  std::int64_t began = 0;  // the store's revision when the process began to announce it
  std::uint64_t nonce = 0;

  friend auto operator<=>(const Announcer&, const Announcer&) = default;
};

// Says on which machine an instance was registered, which need not be the one where it runs.
struct Origin {
  std::string fingerprint{};  // see own_fingerprint(); empty if the record has none
  bool has_address = false;   // the instance's address is on one of that machine's interfaces
  std::string host{};         // that machine's host name; empty if the record has none
};

std::string encode(const Instance& instance, const Announcer& announcer, const Origin& origin = {});
// Only the fields of that value which say what runs where.
std::string encode_location(const Instance& instance, const Origin& origin);
std::string encode(const InstanceOverride& decided);

// Errors: refused; the message names the key and what is wrong with its value.
Result<Instance> decode_instance(const EntryName& name, const KeyValue& kv);
Result<InstanceOverride> decode_override(const KeyValue& kv);
// The instance with the operator's decision applied.
Instance overridden(Instance instance, const std::optional<InstanceOverride>& decided);
bool gets_requests(const Instance& instance, const std::optional<InstanceOverride>& decided);

// The fields of an override that was made for all instances of a machine.
struct HostMark {
  std::string host{};    // empty: it is the instance's own
  std::string before{};  // the value that it has replaced; empty: none
  std::string owner{};   // the program that made it, such as a rollout; empty: an operator
};
HostMark host_mark_of(const KeyValue& kv);
// The value of the override `kv`, which is empty if there is none, after a further decision about
// the instance itself, or about its machine. A value that cannot be read is replaced.
std::string with_decision(const KeyValue& kv, const InstanceOverride& decided);
// An owner's decision covers all others like a layer, so that it can be taken off without a trace.
// An operator's decision about the machine replaces the top layer, unless that has an owner.
std::string with_host_decision(const KeyValue& kv, const std::string& host,
                               const InstanceOverride& decided, const std::string& owner = {});
// The value without this owner's layer, wherever it lies; `kv.value` if there is none. Without
// `owner`, the top layer is taken off, whoever made it. Empty: no override is left.
std::string without_host_decision(const KeyValue& kv, const std::string& host,
                                  const std::string& owner = {});
// Gives the override `kv` one of those values, unless it has changed since it was read.
Txn replace_override(const KeyValue& kv, const std::string& value);

// Zeros if the value does not name one: a person or another client has written it.
Announcer announcer_of(const KeyValue& kv);
Origin origin_of(const KeyValue& kv);

}  // namespace conclave::registry
