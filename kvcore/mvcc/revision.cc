#include "conclave/mvcc/revision.h"

#include <array>
#include <cstring>

#include "conclave/base/bytes.h"

namespace conclave::mvcc {
namespace {

constexpr std::size_t kPutKeySize = 17;
constexpr std::size_t kDeletionKeySize = 18;

}  // namespace

std::string record_key(Revision revision, bool deletion) {
  const std::uint64_t main = __builtin_bswap64(static_cast<std::uint64_t>(revision.main));
  const std::uint64_t sub = __builtin_bswap64(static_cast<std::uint64_t>(revision.sub));
  std::array<char, kDeletionKeySize> key{};
  std::memcpy(key.data(), &main, sizeof(main));
  key[8] = '_';
  std::memcpy(&key[9], &sub, sizeof(sub));
  key.back() = 't';
  return {key.data(), deletion ? kDeletionKeySize : kPutKeySize};
}

std::optional<RecordKey> parse_record_key(std::string_view bytes) {
  const bool deletion = bytes.size() == kDeletionKeySize && bytes.back() == 't';
  if (!deletion && bytes.size() != kPutKeySize) return std::nullopt;
  if (bytes[8] != '_') return std::nullopt;
  ByteReader main(bytes.substr(0, 8));
  ByteReader sub(bytes.substr(9, 8));
  return RecordKey{{*main.be<std::int64_t>(), *sub.be<std::int64_t>()}, deletion};
}

}  // namespace conclave::mvcc
