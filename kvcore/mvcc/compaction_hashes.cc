#include "conclave/mvcc/compaction_hashes.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::mvcc {
namespace {

constexpr std::size_t kKept = 10;

bool lacks_hash(const CompactionHashes::Compaction& compaction) {
  return !compaction.hash.has_value();
}

}  // namespace

void CompactionHashes::add(std::int64_t revision, std::int64_t previous) {
  if (compactions_.size() == kKept) compactions_.erase(compactions_.begin());
  compactions_.push_back({revision, previous, std::nullopt});
}

const CompactionHashes::Compaction* CompactionHashes::find(std::int64_t revision) const {
  const auto found = std::ranges::find(compactions_, revision, &Compaction::revision);
  return found != compactions_.end() ? &*found : nullptr;
}

const CompactionHashes::Compaction* CompactionHashes::next() const {
  const auto found = std::ranges::find_if(compactions_, lacks_hash);
  return found != compactions_.end() ? &*found : nullptr;
}

void CompactionHashes::take(std::uint32_t hash) {
  const auto found = std::ranges::find_if(compactions_, lacks_hash);
  CONCLAVE_CHECK(found != compactions_.end(), "no compaction waits for its hash");
  found->hash = hash;
}

// hashes = *( revision previous taken hash )   ; 8, 8, 1 and 4 bytes, little-endian
std::string CompactionHashes::encode() const {
  std::string stored;
  for (const Compaction& compaction : compactions_) {
    append_le(stored, compaction.revision);
    append_le(stored, compaction.previous);
    append_le<std::uint8_t>(stored, compaction.hash ? 1 : 0);
    append_le(stored, compaction.hash.value_or(0));
  }
  return stored;
}

Result<void> CompactionHashes::restore(std::string_view stored) {
  ByteReader reader(stored);
  while (!reader.rest().empty()) {
    const auto revision = reader.le<std::int64_t>();
    const auto previous = reader.le<std::int64_t>();
    const auto taken = reader.le<std::uint8_t>();
    const auto hash = reader.le<std::uint32_t>();
    if (!hash) return Error{Errc::corrupt, "the stored hashes of compactions cannot be read"};
    if (*revision == 0) continue;  // Store::compact() says why it has no hash
    compactions_.push_back({*revision, *previous, *taken != 0 ? hash : std::nullopt});
  }
  return {};
}

}  // namespace conclave::mvcc
