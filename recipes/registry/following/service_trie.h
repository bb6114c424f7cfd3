#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/registry/directory_view.h"

namespace conclave::registry {

// The services of a view by name, as a hash trie that never changes. A new trie shares all nodes
// with the former one but those on the path to the changed service. So making a view, and comparing
// two, costs the same however many other services there are. nullptr is the empty trie.
using ServiceTrie = std::shared_ptr<const ServiceTrieNode>;

// A trie in which `name` has `service`; nullptr removes it.
ServiceTrie with_service(const ServiceTrie& trie, std::string_view name,
                         std::shared_ptr<const ServiceView> service);
// nullptr: there is none.
std::shared_ptr<const ServiceView> find_service(const ServiceTrie& trie, std::string_view name);
// The names whose services are not the same object in both, sorted.
std::vector<std::string> differing_services(const ServiceTrie& one, const ServiceTrie& other);

}  // namespace conclave::registry
