#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/etcd_snapshot/bolt_format.h"
#include "conclave/etcd_snapshot/bytes.h"

namespace conclave::etcd_snapshot::bolt {

// These classes read a bbolt file, which may be untrusted. A damaged file causes Errc::corrupt,
// with the byte offset in the message. Errors of the ByteSource are passed on.

// Returns true if a file's `beginning` has bbolt's magic number. The first 20 bytes are enough.
bool has_magic(std::string_view beginning);

Error damaged_at(std::uint64_t offset, const std::string& what);

// A key and its value in a bucket. The views are valid until the cursor moves.
struct Item {
  std::string_view key{};
  std::string_view value{};
  bool is_bucket = false;
  std::uint64_t offset = 0;  // the key's offset in the file
};

// Makes one pass over a bbolt file. Reaching a page twice is an error, so a crafted file can cause
// neither an endless loop nor more work than its size justifies.
class Reader {
 public:
  // `source` must outlive the reader. Fails with Errc::refused for an unknown format version.
  static Result<Reader> open(ByteSource& source);

  const Layout& layout() const { return layout_; }

 private:
  friend class Cursor;
  Reader(ByteSource& source, const Layout& layout);

  ByteSource* source_;
  Layout layout_;
  std::vector<bool> reached_;  // for each page, whether a cursor has visited it
};

// Iterates over one bucket in key order. It keeps one page in memory for each level of the tree.
class Cursor {
 public:
  // Iterates over the root bucket, which contains all other buckets.
  explicit Cursor(Reader& reader);
  // Iterates over the nested `bucket`, which is an item that another cursor has returned.
  Cursor(Reader& reader, const Item& bucket);

  // Moves to the first or next item, and returns false at the end. Do not call it after an error.
  Result<bool> next();
  const Item& item() const { return item_; }

 private:
  struct Page {
    std::string bytes{};
    std::uint64_t offset = 0;
    bool is_leaf = false;
    std::size_t count = 0;
    std::size_t next = 0;
  };

  Result<void> enter_root();
  Result<void> enter(std::uint64_t id, std::uint64_t named_at);
  Result<void> read_elements(Page& page, std::uint64_t room_bytes);
  Result<void> extend(Page& page, std::uint64_t size);

  Reader* reader_;
  std::string bucket_;  // the bucket's header, followed by its page if the bucket is inline
  std::uint64_t bucket_offset_ = 0;
  bool has_begun_ = false;
  std::deque<Page> path_;  // the pages from the root down to the current leaf
  Item item_;
  std::string last_key_;        // the key of the last item or branch element
  bool may_repeat_key_ = true;  // true after a branch key, because its child starts with that key
};

}  // namespace conclave::etcd_snapshot::bolt
