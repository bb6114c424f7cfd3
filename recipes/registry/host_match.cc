#include "conclave/registry/host_match.h"

#include "conclave/base/text/address_spelling.h"

namespace conclave::registry {
namespace {

bool has_address_on(const EntryName& name, const KeyValue& kv, const std::string& host) {
  if (name.kind != EntryName::Kind::instance) return false;
  const Result<Instance> instance = decode_instance(name, kv);
  return instance && canonical_host(parse_host_port(instance->address).value().host) == host;
}

}  // namespace

std::string canonical_host(std::string host) {
  if (host.ends_with('.')) host.pop_back();
  return normalized_host(host);
}

Result<std::string> checked_host(const std::string& host) {
  const bool needs_brackets = host.contains(':') && !host.starts_with('[');
  const Result<HostPort> at = parse_host_port((needs_brackets ? "[" + host + "]" : host) + ":1");
  if (at) return canonical_host(at->host);
  return Error{Errc::invalid_argument,
               "\"" + host + "\" is no host: it takes an IP address or a name, without a port"};
}

// An ordinary instance may also have the id "leader". So rule out keys written by hand, which have
// no lease, and keys written by `conclave register`, which have a `process` field.
bool is_election_entry(const EntryName& name, const KeyValue& kv) {
  return name.id == "leader" && kv.lease != 0 && announcer_of(kv) == Announcer{};
}

bool is_instance_on(const EntryName& name, const KeyValue& kv, const std::string& host) {
  return !is_election_entry(name, kv) && has_address_on(name, kv, host);
}

bool is_leader_on(const EntryName& name, const KeyValue& kv, const std::string& host) {
  return is_election_entry(name, kv) && has_address_on(name, kv, host);
}

}  // namespace conclave::registry
