#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/lifetime.h"
#include "conclave/store/types.h"

namespace conclave {

namespace cache {
struct Node;
}

struct KeyChange {
  std::string key{};
  std::optional<KeyValue> before{};  // nullopt: the key was created
  std::optional<KeyValue> after{};   // nullopt: the key was deleted
};

// An immutable snapshot of the keys in a KeyCache (key_cache.h), at one revision of the store.
// Views share the memory of unchanged keys, so it is cheap to copy a view or to keep many views.
//
// Threads: any number of threads may read a view. Lifetime: a view may outlive its cache and the
// Client. The pointers that it returns are valid for as long as the view or a copy of it exists.
class KeyView {
 public:
  // A view without keys, at revision 0.
  KeyView() = default;
  // `kvs` must be sorted by key and free of duplicates, as the result of a range read is.
  KeyView(std::int64_t revision, const std::vector<KeyValue>& kvs);

  // After the store was restored, a later view can have a lower revision than an earlier view.
  std::int64_t revision() const { return revision_; }
  std::size_t size() const { return size_; }
  // Returns nullptr if the view does not have the key. Takes logarithmic time. Do not keep the
  // result of `cache.view().find(key)`, which points into a temporary view. Use `cache.get(key)`.
  const KeyValue* find(std::string_view key) const CONCLAVE_LIFETIME_BOUND;
  // Returns the keys that begin with `prefix`, sorted by key.
  std::vector<const KeyValue*> list(std::string_view prefix = {}) const CONCLAVE_LIFETIME_BOUND;

  // Returns the keys that differ from `earlier`, sorted by key. A key that was rewritten counts as
  // changed even if its value is the same. The running time depends on the number of changes,
  // unless the cache has read all keys again between the two views.
  std::vector<KeyChange> changes_since(const KeyView& earlier) const;
  // Returns a new view with the watch event applied. Takes logarithmic time.
  KeyView after(const Event& event) const;

 private:
  friend class KeyCache;

  std::shared_ptr<const cache::Node> root_;
  std::int64_t revision_ = 0;
  std::size_t size_ = 0;
};

}  // namespace conclave
