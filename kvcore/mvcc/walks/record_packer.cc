#include "conclave/mvcc/walks/record_packer.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "conclave/mvcc/store.h"

namespace conclave::mvcc {
namespace {

// Small enough to be served from the allocator's per-thread cache.
constexpr std::size_t kPackedChunkBytes = 28 << 10;
constexpr std::uint8_t kTagOfRecord = etcdserverpb::RangeResponse::kKvsFieldNumber << 3 | 2;

}  // namespace

std::optional<std::size_t> RecordPacker::add(Revision revision) {
  const std::optional<std::string_view> record = store_.find_record(revision, lookup_);
  if (!record) return std::nullopt;
  std::array<std::uint8_t, 16> head{kTagOfRecord};
  const auto head_bytes = static_cast<std::size_t>(
      google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(record->size(), &head[1]) -
      head.data());
  const std::size_t bytes = head_bytes + record->size();
  if (chunk_.size() + bytes > chunk_.capacity()) {
    end_chunk();
    chunk_.reserve(std::max(bytes, kPackedChunkBytes));
  }
  chunk_.append(reinterpret_cast<const char*>(head.data()), head_bytes).append(*record);
  return record->size();
}

void RecordPacker::end_step() {
  lookup_.reset();
  end_chunk();
}

// The response is charged for the bytes of a chunk, not for its capacity.
void RecordPacker::end_chunk() {
  if (chunk_.empty()) return;
  if (chunk_.size() < chunk_.capacity() / 8 * 7) chunk_.shrink_to_fit();
  room_.add_packed(std::exchange(chunk_, {}));
}

}  // namespace conclave::mvcc
