#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/registry/directory_view.h"

namespace conclave::registry {

// An immutable hash trie that maps names to services. A changed trie shares all nodes with its
// predecessor, except those on the path to the changed service. So the cost of making a view, or of
// comparing two, does not depend on the number of other services. nullptr is the empty trie.
using ServiceTrie = std::shared_ptr<const ServiceTrieNode>;

// Returns a trie in which `name` maps to `service`. A null `service` removes the name.
ServiceTrie with_service(const ServiceTrie& trie, std::string_view name,
                         std::shared_ptr<const ServiceView> service);
std::shared_ptr<const ServiceView> find_service(const ServiceTrie& trie, std::string_view name);
// Returns the sorted names that do not map to the same object in both tries.
std::vector<std::string> differing_services(const ServiceTrie& one, const ServiceTrie& other);

}  // namespace conclave::registry
