#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/location/location.h"

// Finds the containers, DNS aliases and forwarded addresses of a machine's instances. MACHINES.md
// has the rule. Does no I/O, apart from what LocalFacts::resolve does.
namespace conclave::rollout {

// What this host can find out about itself without the store.
struct LocalFacts {
  LocatedHost machine{};  // Its `shared_names` are those that an earlier run has found.
  // The addresses of its default bridges. They are not among machine.hosts.
  std::vector<std::string> bridges{};
  // The network_fingerprint() and the addresses of each of its containers. An empty item stands for
  // a fingerprint that the user may not read.
  std::vector<std::string> containers{};
  std::set<std::uint16_t> ports{};  // The ports on which it accepts connections from outside.
  // Returns a host, followed by the addresses that it stands for.
  std::function<std::vector<std::string>(const std::string&)> resolve{};
};

struct FoundNames {
  LocatedHost machine{};                // LocalFacts::machine, with the names that were found.
  std::vector<std::string> aliases{};   // The names that were added to machine.hosts.
  std::vector<KeyValue> instances{};    // The machine's instances, in the order of take().
  std::vector<std::string> warnings{};  // Messages about guesses and uncertain instances.
};

// Returns a host's name without its domain, in canonical form.
std::string first_label(const std::string& host);

class NameFinder {
 public:
  explicit NameFinder(LocalFacts facts);

  // Call this with each key of the registry.
  void take(const KeyValue& kv);
  // Looks up only the names that this machine has registered, or that begin with its host name.
  FoundNames finish() &&;

 private:
  // An instance that may be on this machine.
  struct Entry {
    KeyValue kv;
    Instance instance;
    Location location;
    std::uint16_t port = 0;
  };

  using Entries = std::vector<const Entry*>;

  bool is_own(const Entry& entry) const;
  bool is_from_here(const Location& location) const;
  bool has_own_host_name(const std::string& host) const;
  bool is_local(const std::string& host) const;
  void add_shared_name(const std::string& host);
  void add_alias(const std::string& host);
  void learn_alias(const std::string& name);
  void learn_bridge(const std::string& bridge);
  void learn_watched_hosts(const Entries& remote);
  bool is_neighbor(const Entry& entry) const;
  void learn_forwarded_address(Entries foreign);
  void warn(const Entries& entries, const std::string& text);
  void warn_of_unknown(Entries foreign, const std::set<std::uint16_t>& own_ports);

  LocalFacts facts_;
  FoundNames found_;
  std::vector<Entry> entries_{};
  std::set<std::string> claimed_{};  // The addresses that other machines have on their interfaces.
};

}  // namespace conclave::rollout
