// A view is an immutable treap: a search tree by key, and a heap by the hash of the key. So it is
// balanced, and its shape depends only on its keys. An update copies one path and shares the rest,
// and a comparison skips the subtrees that two views share.

#include "conclave/cache/key_view.h"

#include <algorithm>
#include <functional>
#include <span>
#include <tuple>
#include <utility>

namespace conclave {
namespace cache {

using Tree = std::shared_ptr<const Node>;

struct Entry {
  std::size_t priority = 0;
  KeyValue kv;
};
using EntryPointer = std::shared_ptr<const Entry>;

struct Node {
  Tree left;
  EntryPointer entry;
  Tree right;

  const std::string& key() const { return entry->kv.key; }
};

namespace {

EntryPointer make_entry(const KeyValue& kv) {
  return std::make_shared<const Entry>(Entry{std::hash<std::string>()(kv.key), kv});
}

Tree make_node(Tree left, EntryPointer entry, Tree right) {
  return std::make_shared<const Node>(Node{std::move(left), std::move(entry), std::move(right)});
}

bool is_above(const EntryPointer& one, const EntryPointer& other) {
  return std::tie(one->priority, one->kv.key) > std::tie(other->priority, other->kv.key);
}

Tree build(std::span<const EntryPointer> sorted) {
  if (sorted.empty()) return nullptr;
  const auto top = std::ranges::min_element(sorted, is_above);
  return make_node(build({sorted.begin(), top}), *top, build({top + 1, sorted.end()}));
}

// Splits the tree into the keys before `key`, the entry of `key` (or null), and the keys after it.
Node split(const Tree& tree, const std::string& key) {
  if (!tree) return {};
  if (key == tree->key()) return *tree;
  if (key < tree->key()) {
    Node parts = split(tree->left, key);
    parts.right = make_node(std::move(parts.right), tree->entry, tree->right);
    return parts;
  }
  Node parts = split(tree->right, key);
  parts.left = make_node(tree->left, tree->entry, std::move(parts.left));
  return parts;
}

// All keys of `left` must come before those of `right`.
Tree join(const Tree& left, const Tree& right) {
  if (!left || !right) return left ? left : right;
  if (is_above(left->entry, right->entry)) {
    return make_node(left->left, left->entry, join(left->right, right));
  }
  return make_node(join(left, right->left), right->entry, right->right);
}

// A null `entry` removes the key, which the tree must then have.
Tree assign(const Tree& tree, const std::string& key, const EntryPointer& entry) {
  if (!tree || key == tree->key() || (entry && is_above(entry, tree->entry))) {
    const Node parts = split(tree, key);
    return entry ? make_node(parts.left, entry, parts.right) : join(parts.left, parts.right);
  }
  if (key < tree->key()) return make_node(assign(tree->left, key, entry), tree->entry, tree->right);
  return make_node(tree->left, tree->entry, assign(tree->right, key, entry));
}

void collect(const Tree& tree, std::string_view prefix, std::vector<const KeyValue*>& found) {
  if (!tree) return;
  const int order = tree->key().compare(0, prefix.size(), prefix);
  if (order >= 0) collect(tree->left, prefix, found);
  if (order == 0) found.push_back(&tree->entry->kv);
  if (order <= 0) collect(tree->right, prefix, found);
}

std::optional<KeyValue> kv_of(const EntryPointer& entry) {
  return entry ? std::optional(entry->kv) : std::nullopt;
}

void compare(const Tree& before, const Tree& after, std::vector<KeyChange>& changes) {
  if (before == after) return;
  const bool is_before_on_top = !after || (before && is_above(before->entry, after->entry));
  const std::string& key = (is_before_on_top ? before : after)->key();
  const Node was = split(before, key);
  const Node is = split(after, key);
  compare(was.left, is.left, changes);
  if (!was.entry || !is.entry || (was.entry != is.entry && was.entry->kv != is.entry->kv)) {
    changes.push_back({key, kv_of(was.entry), kv_of(is.entry)});
  }
  compare(was.right, is.right, changes);
}

}  // namespace
}  // namespace cache

KeyView::KeyView(std::int64_t revision, const std::vector<KeyValue>& kvs)
    : revision_(revision), size_(kvs.size()) {
  std::vector<cache::EntryPointer> entries(kvs.size());
  std::ranges::transform(kvs, entries.begin(), cache::make_entry);
  root_ = cache::build(entries);
}

const KeyValue* KeyView::find(std::string_view key) const {
  const cache::Node* node = root_.get();
  while (node != nullptr && node->key() != key) {
    node = (key < node->key() ? node->left : node->right).get();
  }
  return node != nullptr ? &node->entry->kv : nullptr;
}

std::vector<const KeyValue*> KeyView::list(std::string_view prefix) const {
  std::vector<const KeyValue*> found;
  cache::collect(root_, prefix, found);
  return found;
}

std::vector<KeyChange> KeyView::changes_since(const KeyView& earlier) const {
  std::vector<KeyChange> changes;
  cache::compare(earlier.root_, root_, changes);
  return changes;
}

KeyView KeyView::after(const Event& event) const {
  const bool exists = find(event.kv.key) != nullptr;
  KeyView next = *this;
  next.revision_ = event.kv.mod_revision;
  if (event.type == Event::Type::put) {
    next.root_ = cache::assign(root_, event.kv.key, cache::make_entry(event.kv));
    if (!exists) ++next.size_;
  } else if (exists) {
    next.root_ = cache::assign(root_, event.kv.key, nullptr);
    --next.size_;
  }
  return next;
}

}  // namespace conclave
