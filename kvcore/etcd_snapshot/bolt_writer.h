#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bolt_format.h"
#include "conclave/etcd_snapshot/bytes.h"

namespace conclave::etcd_snapshot::bolt {

// Writes a file of bbolt from its first byte to its last, one bucket after another. Holds one
// unfinished page for each level of the tree. Errors are the sink's, and final.
//
// Caveat: the file begins with its layout, which is known only at the end. So write it twice: first
// with any layout into a sink that keeps nothing, then with the layout that finish() returned.
class Writer {
 public:
  Writer(const Layout& layout, ByteSink sink);

  // Adds an item to the bucket under way. Keys are not empty, and ascend.
  Result<void> add(std::string_view key, std::string_view value);
  // Makes a bucket of the items since the last call. Names may come in any order.
  void end_bucket(std::string_view name);
  Result<Layout> finish();

 private:
  struct LeafItem {
    std::uint32_t key_bytes = 0;
    std::uint32_t value_bytes = 0;
  };
  struct Child {
    std::string first_key{};
    std::uint64_t page = 0;
  };

  void add_item(std::string_view key, std::string_view value);
  std::uint64_t end_tree();
  void write_leaf();
  void add_child(std::size_t level, Child child);
  void write_branch(std::size_t level, std::size_t count);
  std::uint64_t begin_page(std::uint16_t kind, std::size_t count, std::uint64_t size);
  void end_page();

  const ByteSink sink_;
  std::string out_;  // whole pages that the sink has not got yet
  std::uint64_t page_count_ = 0;
  std::uint32_t leaf_flags_ = 0;
  std::vector<LeafItem> leaf_items_;
  std::string leaf_bytes_;
  std::vector<std::vector<Child>> branches_;  // the lowest level first
  std::map<std::string, std::uint64_t> roots_;
};

}  // namespace conclave::etcd_snapshot::bolt
