#include "conclave/registry/following/service_trie.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace conclave::registry {
namespace {

// The trie has 4,096 leaves, so that each holds few services even if there are tens of thousands.
constexpr std::size_t kTrieFanOut = 16;
constexpr int kTrieDepth = 3;

}  // namespace

struct ServiceTrieNode {
  std::array<ServiceTrie, kTrieFanOut> children{};
  std::map<std::string, std::shared_ptr<const ServiceView>, std::less<>> services{};
};

namespace {

ServiceTrie copy_path(const ServiceTrie& node, int depth, std::size_t hash, std::string_view name,
                      std::shared_ptr<const ServiceView> service) {
  auto copy = node ? std::make_shared<ServiceTrieNode>(*node) : std::make_shared<ServiceTrieNode>();
  if (depth < kTrieDepth) {
    ServiceTrie& child = copy->children.at(hash % kTrieFanOut);
    child = copy_path(child, depth + 1, hash / kTrieFanOut, name, std::move(service));
  } else if (service) {
    copy->services.insert_or_assign(std::string(name), std::move(service));
  } else {
    copy->services.erase(std::string(name));
  }
  const bool is_empty = copy->services.empty() && copy->children == ServiceTrieNode().children;
  return is_empty ? nullptr : copy;
}

void add_differing(const ServiceTrie& one, const ServiceTrie& other,
                   std::vector<std::string>& names) {
  if (one == other) return;
  const ServiceTrieNode none;
  const ServiceTrieNode& left = one ? *one : none;
  const ServiceTrieNode& right = other ? *other : none;
  for (std::size_t i = 0; i < kTrieFanOut; ++i) {
    add_differing(left.children.at(i), right.children.at(i), names);
  }
  for (const auto& [name, service] : left.services) {
    const auto found = right.services.find(name);
    if (found == right.services.end() || found->second != service) names.push_back(name);
  }
  for (const auto& [name, service] : right.services) {
    if (!left.services.contains(name)) names.push_back(name);
  }
}

}  // namespace

ServiceTrie with_service(const ServiceTrie& trie, std::string_view name,
                         std::shared_ptr<const ServiceView> service) {
  if (find_service(trie, name) == service) return trie;
  return copy_path(trie, 0, TextHash()(name), name, std::move(service));
}

std::shared_ptr<const ServiceView> find_service(const ServiceTrie& trie, std::string_view name) {
  const ServiceTrieNode* node = trie.get();
  std::size_t hash = TextHash()(name);
  for (int depth = 0; node != nullptr && depth < kTrieDepth; ++depth, hash /= kTrieFanOut) {
    node = node->children.at(hash % kTrieFanOut).get();
  }
  if (node == nullptr) return nullptr;
  const auto found = node->services.find(name);
  return found == node->services.end() ? nullptr : found->second;
}

std::vector<std::string> differing_services(const ServiceTrie& one, const ServiceTrie& other) {
  std::vector<std::string> names;
  add_differing(one, other, names);
  std::ranges::sort(names);
  return names;
}

}  // namespace conclave::registry
