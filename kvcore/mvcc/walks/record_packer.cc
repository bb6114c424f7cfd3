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

// Small enough for the allocator's cache of each thread.
constexpr std::size_t kPackedPieceBytes = 28 << 10;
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
  if (piece_.size() + bytes > piece_.capacity()) {
    end_piece();
    piece_.reserve(std::max(bytes, kPackedPieceBytes));
  }
  piece_.append(reinterpret_cast<const char*>(head.data()), head_bytes).append(*record);
  return record->size();
}

void RecordPacker::end_step() {
  lookup_.reset();
  end_piece();
}

// The response is charged for the bytes of a piece, not for its capacity.
void RecordPacker::end_piece() {
  if (piece_.empty()) return;
  if (piece_.size() < piece_.capacity() / 8 * 7) piece_.shrink_to_fit();
  room_.add_packed(std::exchange(piece_, {}));
}

}  // namespace conclave::mvcc
