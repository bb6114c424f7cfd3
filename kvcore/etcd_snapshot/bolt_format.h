#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "conclave/base/digest.h"

namespace conclave::etcd_snapshot::bolt {

// etcd's database, bbolt, stores numbered pages of equal size. Integers are little-endian.
//
//   page    = id:u64 kind:u16 count:u16 overflow:u32 ( meta / element* bytes )
//   meta    = magic:u32 version:u32 page-size:u32 flags:u32 bucket free-list:u64 pages:u64
//             transaction:u64 checksum:u64                  ; in pages 0 and 1
//   element = at:u32 key-size:u32 child:u64                 ; of a branch
//           / flags:u32 at:u32 key-size:u32 value-size:u32  ; of a leaf
//   bucket  = root:u64 sequence:u64 [ page ]                ; the page is there if root is 0
//
// `overflow` is the number of extra pages that a page occupies. `at` is the offset from an element
// to its key, and the value follows the key. The meta page's bucket holds all other buckets.

inline constexpr std::uint32_t kMagic = 0xed0cdaed;
inline constexpr std::uint32_t kVersion = 2;
inline constexpr std::uint64_t kMetaPages = 2;
inline constexpr std::uint64_t kNoFreeList = ~std::uint64_t{0};

inline constexpr std::size_t kHeaderBytes = 16;
inline constexpr std::size_t kElementBytes = 16;
inline constexpr std::size_t kBucketBytes = 16;
inline constexpr std::size_t kMetaBytes = 64;

inline constexpr std::uint16_t kBranch = 1;
inline constexpr std::uint16_t kLeaf = 2;
inline constexpr std::uint16_t kMeta = 4;
inline constexpr std::uint32_t kBucketFlag = 1;

// Returns the checksum of a meta page. `fields` are the bytes before the checksum field.
constexpr std::uint64_t meta_checksum(std::string_view fields) {
  return fnv1a(fields);
}

// The layout of a bbolt file, as recorded in its meta page.
struct Layout {
  std::uint64_t page_bytes = 0;
  std::uint64_t root = 0;
  std::uint64_t page_count = 0;

  friend bool operator==(const Layout&, const Layout&) = default;
};

}  // namespace conclave::etcd_snapshot::bolt
