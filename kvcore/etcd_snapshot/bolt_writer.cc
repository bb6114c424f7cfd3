#include "conclave/etcd_snapshot/bolt_writer.h"

#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::etcd_snapshot::bolt {
namespace {

constexpr std::uint64_t kWrittenPageBytes = 4096;
constexpr std::size_t kWrittenChunkBytes = 1 << 20;
// bbolt panics when it deletes below a branch that has a single child.
constexpr std::size_t kChildrenMin = 2;

std::uint64_t in_whole_pages(std::uint64_t bytes) {
  return (bytes + kWrittenPageBytes - 1) / kWrittenPageBytes * kWrittenPageBytes;
}

}  // namespace

Writer::Writer(const Layout& layout, ByteSink sink) : sink_(std::move(sink)) {
  for (std::uint64_t transaction = 0; transaction < kMetaPages; ++transaction) {
    std::string meta;
    append_le(meta, kMagic);
    append_le(meta, kVersion);
    append_le(meta, static_cast<std::uint32_t>(kWrittenPageBytes));
    append_le<std::uint32_t>(meta, 0);
    for (const std::uint64_t field :
         {layout.root, std::uint64_t{0}, kNoFreeList, layout.page_count, transaction}) {
      append_le(meta, field);
    }
    append_le(meta, meta_checksum(meta));
    begin_page(kMeta, 0, kHeaderBytes + meta.size());
    out_ += meta;
    end_page();
  }
}

Result<void> Writer::add(std::string_view key, std::string_view value) {
  add_item(key, value);
  if (out_.size() < kWrittenChunkBytes) return {};
  Result<void> written = sink_(out_);
  out_.clear();
  return written;
}

// A leaf grows by further pages until at most an eighth is unused, since etcd's quota counts the
// whole file. With one page per leaf, values of 2 KiB would double the file's size.
void Writer::add_item(std::string_view key, std::string_view value) {
  const std::uint64_t used = kHeaderBytes + leaf_items_.size() * kElementBytes + leaf_bytes_.size();
  const std::uint64_t capacity = in_whole_pages(used);
  const bool fits = used + kElementBytes + key.size() + value.size() <= capacity;
  if (!fits && capacity - used <= capacity / 8) write_leaf();
  leaf_items_.push_back(
      {static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(value.size())});
  leaf_bytes_ += key;
  leaf_bytes_ += value;
}

void Writer::end_bucket(std::string_view name) {
  roots_.emplace(name, end_tree());
}

Result<Layout> Writer::finish() {
  leaf_flags_ = kBucketFlag;
  for (const auto& [name, root] : roots_) {
    std::string bucket;
    append_le(bucket, root);
    bucket.resize(kBucketBytes);
    add_item(name, bucket);
  }
  const std::uint64_t root = end_tree();
  if (Result<void> written = sink_(out_); !written) return written.error();
  return Layout{.page_bytes = kWrittenPageBytes, .root = root, .page_count = page_count_};
}

// Finishes the tree, and returns the number of its root page.
std::uint64_t Writer::end_tree() {
  write_leaf();
  std::size_t level = 0;
  for (; branches_[level].size() > 1; ++level) write_branch(level, branches_[level].size());
  const std::uint64_t root = branches_[level].front().page;
  branches_.clear();
  return root;
}

void Writer::write_leaf() {
  std::uint64_t ahead = leaf_items_.size() * kElementBytes;  // from an element to its key
  const std::uint64_t page =
      begin_page(kLeaf, leaf_items_.size(), kHeaderBytes + ahead + leaf_bytes_.size());
  for (const LeafItem& item : leaf_items_) {
    append_le(out_, leaf_flags_);
    append_le(out_, static_cast<std::uint32_t>(ahead));
    append_le(out_, item.key_bytes);
    append_le(out_, item.value_bytes);
    ahead = ahead - kElementBytes + item.key_bytes + item.value_bytes;
  }
  out_ += leaf_bytes_;
  end_page();
  const std::size_t key_bytes = leaf_items_.empty() ? 0 : leaf_items_.front().key_bytes;
  add_child(0, {leaf_bytes_.substr(0, key_bytes), page});
  leaf_items_.clear();
  leaf_bytes_.clear();
}

// Holds back kChildrenMin children, so that the level's last branch page has enough children.
void Writer::add_child(std::size_t level, Child child) {
  if (level == branches_.size()) branches_.emplace_back();
  std::vector<Child>& children = branches_[level];
  children.push_back(std::move(child));
  std::uint64_t size = kHeaderBytes;
  for (const Child& each : children) size += kElementBytes + each.first_key.size();
  if (size > kWrittenPageBytes && children.size() >= 2 * kChildrenMin) {
    write_branch(level, children.size() - kChildrenMin);
  }
}

// Writes a branch page for the first `count` pending children of this level.
void Writer::write_branch(std::size_t level, std::size_t count) {
  std::vector<Child>& children = branches_[level];
  std::string elements;
  std::string keys;
  for (std::size_t i = 0; i < count; ++i) {
    append_le(elements, static_cast<std::uint32_t>((count - i) * kElementBytes + keys.size()));
    append_le(elements, static_cast<std::uint32_t>(children[i].first_key.size()));
    append_le(elements, children[i].page);
    keys += children[i].first_key;
  }
  Child written{std::move(children.front().first_key),
                begin_page(kBranch, count, kHeaderBytes + elements.size() + keys.size())};
  out_ += elements;
  out_ += keys;
  end_page();
  children.erase(children.begin(), children.begin() + static_cast<std::ptrdiff_t>(count));
  add_child(level + 1, std::move(written));
}

// Returns the page's number.
std::uint64_t Writer::begin_page(std::uint16_t kind, std::size_t count, std::uint64_t size) {
  const std::uint64_t span = in_whole_pages(size) / kWrittenPageBytes;
  append_le(out_, page_count_);
  append_le(out_, kind);
  append_le(out_, static_cast<std::uint16_t>(count));
  append_le(out_, static_cast<std::uint32_t>(span - 1));
  return std::exchange(page_count_, page_count_ + span);
}

void Writer::end_page() {
  out_.resize(in_whole_pages(out_.size()));
}

}  // namespace conclave::etcd_snapshot::bolt
