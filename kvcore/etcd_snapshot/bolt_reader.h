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

// Reads a file of bbolt from an untrusted source. Errors are Errc::corrupt and name the byte,
// or they are the source's.

// Whether a file that begins with these bytes is meant to be one. Twenty bytes tell.
bool has_magic(std::string_view beginning);

Error damaged_at(std::uint64_t offset, const std::string& what);

// An item of a bucket. The views are valid until its cursor moves.
struct Item {
  std::string_view key{};
  std::string_view value{};
  bool is_bucket = false;
  std::uint64_t offset = 0;  // of the key in the file
};

// One pass over a file, in which each page may be reached once. So a cycle is an error, and no file
// makes more work than its length.
class Reader {
 public:
  // The source must outlive the reader. Errc::refused: another version of the format.
  static Result<Reader> open(ByteSource& source);

  const Layout& layout() const { return layout_; }

 private:
  friend class Cursor;
  Reader(ByteSource& source, const Layout& layout);

  ByteSource* source_;
  Layout layout_;
  std::vector<bool> reached_;  // by page
};

// Goes through one bucket in the order of its keys. Holds one page for each level of the tree.
class Cursor {
 public:
  // Of the bucket that holds the others.
  explicit Cursor(Reader& reader);
  // Of the bucket that an item of another cursor is.
  Cursor(Reader& reader, const Item& bucket);

  // Moves to the next item, at first to the first. False at the end. An error is final.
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
  std::string bucket_;  // the value that describes it; its page, if inline
  std::uint64_t bucket_offset_ = 0;
  bool has_begun_ = false;
  std::deque<Page> path_;  // from the root down
  Item item_;
  std::string last_key_;        // of the last item or branch element
  bool may_repeat_key_ = true;  // a branch's key is also the first of its child
};

}  // namespace conclave::etcd_snapshot::bolt
