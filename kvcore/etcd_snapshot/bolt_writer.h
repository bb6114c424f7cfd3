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

// Writes a bbolt file sequentially, one bucket after another. It keeps one unfinished page in
// memory for each level of the tree. If the sink returns an error, stop using the writer.
//
// The file begins with its layout, which is known only at the end. So write the file twice: first
// with any layout to a sink that discards it, then with the layout that finish() returned.
class Writer {
 public:
  Writer(const Layout& layout, ByteSink sink);

  // Adds an item to the current bucket. Keys must be non-empty and in ascending order.
  Result<void> add(std::string_view key, std::string_view value);
  // Finishes the current bucket and gives it `name`. Buckets may be written in any order.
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
  std::string out_;  // complete pages that have not been passed to the sink yet
  std::uint64_t page_count_ = 0;
  std::uint32_t leaf_flags_ = 0;
  std::vector<LeafItem> leaf_items_;
  std::string leaf_bytes_;
  std::vector<std::vector<Child>> branches_;  // the unfinished branch pages, lowest level first
  std::map<std::string, std::uint64_t> roots_;
};

}  // namespace conclave::etcd_snapshot::bolt
