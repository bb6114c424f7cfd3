#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/registry/directory_view.h"

namespace conclave::registry {

// An immutable hash trie that maps names to services. nullptr is the empty trie. An update copies
// only the nodes on the path to the changed service, and shares the rest. So the cost of updating a
// trie, or of comparing two versions, does not depend on the number of unchanged services.
using ServiceTrie = std::shared_ptr<const ServiceTrieNode>;

// Returns a trie in which `name` maps to `service`. A null `service` removes the name.
ServiceTrie with_service(const ServiceTrie& trie, std::string_view name,
                         std::shared_ptr<const ServiceView> service);
std::shared_ptr<const ServiceView> find_service(const ServiceTrie& trie, std::string_view name);
// Returns the sorted names that do not map to the same object in both tries.
std::vector<std::string> differing_services(const ServiceTrie& one, const ServiceTrie& other);

}  // namespace conclave::registry
