#include "conclave/etcd_snapshot/bolt_reader.h"

#include <bit>
#include <cstring>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"

namespace conclave::etcd_snapshot::bolt {
namespace {

constexpr std::uint64_t kPageBytesMin = 512;
constexpr std::uint64_t kPageBytesMax = 1 << 20;
// Each branch has two children or more, so no file is large enough for a deeper tree.
constexpr std::size_t kDepthMax = 64;

// The caller must have checked that `bytes` is long enough.
template <class T>
T field_at(std::string_view bytes, std::size_t at) {
  T value{};
  std::memcpy(&value, bytes.data() + at, sizeof(T));
  return value;
}

struct PageElement {
  std::uint64_t key_at = 0;  // in the page
  std::uint64_t key_bytes = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t child = 0;
  std::uint32_t flags = 0;
};

PageElement element_of(std::string_view page, bool is_leaf, std::size_t index) {
  const std::size_t at = kHeaderBytes + index * kElementBytes;
  const auto word = [&](std::size_t number) {
    return field_at<std::uint32_t>(page, at + 4 * number);
  };
  if (is_leaf) {
    return {.key_at = at + word(1), .key_bytes = word(2), .value_bytes = word(3), .flags = word(0)};
  }
  return {
      .key_at = at + word(0), .key_bytes = word(1), .child = field_at<std::uint64_t>(page, at + 8)};
}

Error cut_short(std::uint64_t size, const std::string& lacking) {
  return {Errc::corrupt,
          formatted("the snapshot is damaged: it is cut short at byte {}{}", size, lacking)};
}

struct MetaPage {
  Layout layout{};
  std::uint64_t transaction = 0;
};

Result<MetaPage> read_meta_page(ByteSource& source, std::uint64_t offset) {
  if (source.size() < offset + kHeaderBytes + kMetaBytes) {
    return cut_short(source.size(), ", within its meta pages");
  }
  std::string page;
  if (auto read = source.read(offset, kHeaderBytes + kMetaBytes, page); !read) return read.error();
  const std::string_view meta = std::string_view(page).substr(kHeaderBytes);
  if (!has_magic(page) || field_at<std::uint64_t>(meta, 56) != meta_checksum(meta.substr(0, 56))) {
    return damaged_at(offset, "the checksum of this meta page is wrong");
  }
  if (const auto version = field_at<std::uint32_t>(meta, 4); version != kVersion) {
    return Error{Errc::refused, "the file has version " + std::to_string(version) +
                                    " of bbolt's format, which this program does not know"};
  }
  const Layout layout{.page_bytes = field_at<std::uint32_t>(meta, 8),
                      .root = field_at<std::uint64_t>(meta, 16),
                      .page_count = field_at<std::uint64_t>(meta, 40)};
  if (!std::has_single_bit(layout.page_bytes) || layout.page_bytes < kPageBytesMin ||
      layout.page_bytes > kPageBytesMax || (offset != 0 && offset != layout.page_bytes)) {
    return damaged_at(offset, formatted("pages of {} bytes", layout.page_bytes));
  }
  return MetaPage{layout, field_at<std::uint64_t>(meta, 48)};
}

}  // namespace

bool has_magic(std::string_view beginning) {
  return beginning.size() >= kHeaderBytes + sizeof(kMagic) &&
         field_at<std::uint32_t>(beginning, kHeaderBytes) == kMagic;
}

Error damaged_at(std::uint64_t offset, const std::string& what) {
  return {Errc::corrupt, formatted("the snapshot is damaged at byte {}: {}", offset, what)};
}

// Both meta pages must be intact. bbolt needs only one, because etcd then replays its log. We lack
// that log, so the last writes could be lost silently.
Result<Reader> Reader::open(ByteSource& source) {
  const Result<MetaPage> first = read_meta_page(source, 0);
  if (!first) return first.error();
  const Result<MetaPage> second = read_meta_page(source, first->layout.page_bytes);
  if (!second) return second.error();
  const Layout& layout = (second->transaction > first->transaction ? second : first)->layout;
  if (layout.page_count > source.size() / layout.page_bytes) {
    return cut_short(
        source.size(),
        formatted(", in page {} of {}", source.size() / layout.page_bytes, layout.page_count));
  }
  return Reader(source, layout);
}

Reader::Reader(ByteSource& source, const Layout& layout)
    : source_(&source), layout_(layout), reached_(layout.page_count) {}

Cursor::Cursor(Reader& reader) : reader_(&reader) {
  append_le(bucket_, reader.layout_.root);
  bucket_.resize(kBucketBytes);
}

Cursor::Cursor(Reader& reader, const Item& bucket)
    : reader_(&reader), bucket_(bucket.value), bucket_offset_(bucket.offset + bucket.key.size()) {}

Result<void> Cursor::enter_root() {
  const bool is_inline = bucket_.size() >= kBucketBytes && field_at<std::uint64_t>(bucket_, 0) == 0;
  if (bucket_.size() < kBucketBytes + (is_inline ? kHeaderBytes : 0)) {
    return damaged_at(bucket_offset_, formatted("a bucket of {} bytes", bucket_.size()));
  }
  if (!is_inline) return enter(field_at<std::uint64_t>(bucket_, 0), bucket_offset_);
  Page& page = path_.emplace_back(
      Page{.bytes = bucket_.substr(kBucketBytes), .offset = bucket_offset_ + kBucketBytes});
  if (field_at<std::uint16_t>(page.bytes, 8) != kLeaf) {
    return damaged_at(page.offset, "the page of an inline bucket is no leaf");
  }
  return read_elements(page, page.bytes.size());
}

Result<void> Cursor::enter(std::uint64_t id, std::uint64_t named_at) {
  const Layout& layout = reader_->layout_;
  const auto wrong = [id](std::uint64_t offset, const std::string& what) {
    return damaged_at(offset, formatted("page {} {}", id, what));
  };
  if (id < kMetaPages || id >= layout.page_count) return wrong(named_at, "is outside the trees");
  if (reader_->reached_[id]) return wrong(named_at, "is reached twice");
  if (path_.size() == kDepthMax) return wrong(named_at, "lies too deep in its tree");
  Page& page = path_.emplace_back(Page{.offset = id * layout.page_bytes});
  if (Result<void> read = extend(page, layout.page_bytes); !read) return read;
  if (field_at<std::uint64_t>(page.bytes, 0) != id) return wrong(page.offset, "has another number");
  const std::uint64_t span = std::uint64_t{field_at<std::uint32_t>(page.bytes, 12)} + 1;
  if (span > layout.page_count - id) return wrong(page.offset, "goes on beyond the last page");
  for (std::uint64_t each = id; each < id + span; ++each) {
    if (reader_->reached_[each]) return wrong(page.offset, "overlaps another page");
    reader_->reached_[each] = true;
  }
  return read_elements(page, span * layout.page_bytes);
}

// Reads no more than the elements need, so that a wrong count of overflow pages costs no memory.
// bbolt leaves no gaps between keys and values, so a gap reveals most wrong counts and sizes.
Result<void> Cursor::read_elements(Page& page, std::uint64_t room_bytes) {
  const auto kind = field_at<std::uint16_t>(page.bytes, 8);
  if (kind != kLeaf && kind != kBranch) {
    return damaged_at(page.offset, "this page is neither a branch nor a leaf");
  }
  page.is_leaf = kind == kLeaf;
  page.count = field_at<std::uint16_t>(page.bytes, 10);
  std::uint64_t end = kHeaderBytes + page.count * kElementBytes;
  const bool may_be_empty = page.is_leaf && path_.size() == 1;
  if (end > room_bytes || (page.count == 0 && !may_be_empty)) {
    return damaged_at(page.offset, formatted("this page cannot have {} keys", page.count));
  }
  if (Result<void> read = extend(page, end); !read) return read;
  for (std::size_t i = 0; i < page.count; ++i) {
    const PageElement element = element_of(page.bytes, page.is_leaf, i);
    const bool follows = element.key_at == end;
    end += element.key_bytes + element.value_bytes;
    if (!follows || element.key_bytes == 0 || end > room_bytes) {
      return damaged_at(page.offset + kHeaderBytes + i * kElementBytes,
                        "a key or value is out of its place in the page");
    }
  }
  return extend(page, end);
}

Result<void> Cursor::extend(Page& page, std::uint64_t size) {
  const std::size_t held = page.bytes.size();
  if (size <= held) return {};
  return reader_->source_->read(page.offset + held, size - held, page.bytes);
}

Result<bool> Cursor::next() {
  if (!std::exchange(has_begun_, true)) {
    if (Result<void> entered = enter_root(); !entered) return entered.error();
  }
  while (!path_.empty()) {
    Page& page = path_.back();
    if (page.next == page.count) {
      path_.pop_back();
      continue;
    }
    const std::string_view bytes = page.bytes;
    const std::size_t index = page.next++;
    const PageElement element = element_of(bytes, page.is_leaf, index);
    const std::string_view key = bytes.substr(element.key_at, element.key_bytes);
    if (may_repeat_key_ ? key < last_key_ : key <= last_key_) {
      return damaged_at(page.offset + element.key_at, "a key is out of order");
    }
    last_key_ = key;
    may_repeat_key_ = !page.is_leaf;
    if (page.is_leaf) {
      item_ = {.key = key,
               .value = bytes.substr(element.key_at + key.size(), element.value_bytes),
               .is_bucket = (element.flags & kBucketFlag) != 0,
               .offset = page.offset + element.key_at};
      return true;
    }
    const std::uint64_t named_at = page.offset + kHeaderBytes + index * kElementBytes;
    if (Result<void> entered = enter(element.child, named_at); !entered) return entered.error();
  }
  return false;
}

}  // namespace conclave::etcd_snapshot::bolt
