// Compaction: compact() moves the oldest readable revision at once. The steps that follow take the
// hash at that revision and then remove the records that nobody can read any more.
#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/planted_bugs.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {
namespace {

// Keys in Table::meta. Both revisions are 8 bytes, little-endian.
// "first_revision" gives the store's revision as long as no record has a higher one.
constexpr std::string_view kFirstRevisionKey = "first_revision";
constexpr std::string_view kCompactRevisionKey = "compact_revision";
constexpr std::string_view kHashesKey = "compaction_hashes";  // compaction_hashes.cc

Write revision_write(std::string_view key, std::int64_t revision) {
  std::string value;
  append_le(value, revision);
  return {Table::meta, std::string(key), std::move(value)};
}

// Leaves `revision` unchanged if the storage has no such key.
Result<void> load_revision(const Storage& storage, std::string_view key, std::int64_t& revision) {
  const Result<std::optional<std::string>> stored = storage.get(Table::meta, key);
  if (!stored) return stored.error();
  if (!*stored) return {};
  const std::optional<std::int64_t> found = ByteReader(**stored).le<std::int64_t>();
  if (!found) return Error{Errc::corrupt, "the stored " + std::string(key) + " cannot be read"};
  revision = *found;
  return {};
}

}  // namespace

Result<void> Store::load_revisions() {
  if (auto loaded = load_revision(*storage_, kFirstRevisionKey, current_); !loaded) return loaded;
  if (CONCLAVE_PLANTED(compaction_forgotten)) return {};
  if (auto loaded = load_revision(*storage_, kCompactRevisionKey, compacted_); !loaded) {
    return loaded;
  }
  const Result<std::optional<std::string>> hashes = storage_->get(Table::meta, kHashesKey);
  if (!hashes) return hashes.error();
  return *hashes ? hashes_.restore(**hashes) : Result<void>();
}

std::vector<Write> Store::writes_for_new_store(std::int64_t revision, std::int64_t compact_revision,
                                               std::string compaction_hashes) {
  std::vector<Write> writes{revision_write(kFirstRevisionKey, revision)};
  if (compact_revision >= 0) {
    writes.push_back(revision_write(kCompactRevisionKey, compact_revision));
  }
  writes.push_back({Table::meta, std::string(kHashesKey), std::move(compaction_hashes)});
  return writes;
}

api::Reply<etcdserverpb::CompactionResponse> Store::compact(
    const etcdserverpb::CompactionRequest& request) {
  if (request.revision() <= compacted_) return api::Refusal::compacted;
  if (request.revision() > current_) return api::Refusal::future_revision;
  // Revision 0 has no hash: to HashKV it means the current revision.
  if (request.revision() > 0) hashes_.add(request.revision(), compacted_);
  compacted_ = request.revision();
  overlay_.add_write(revision_write(kCompactRevisionKey, compacted_));
  overlay_.add_write({Table::meta, std::string(kHashesKey), hashes_.encode()});
  etcdserverpb::CompactionResponse response;
  response.mutable_header()->set_revision(current_);
  return response;
}

void Store::skip_revisions(std::int64_t count) {
  current_ += count;
  compacted_ = current_;
  hashes_ = {};
  for (Write& write : writes_for_new_store(current_, compacted_, hashes_.encode())) {
    overlay_.add_write(std::move(write));
  }
}

std::int64_t Store::removable() const {
  std::int64_t revision = compacted_;
  if (!holds_.empty()) revision = std::min(revision, holds_.begin()->first);
  if (const auto* next = hashes_.next()) revision = std::min(revision, next->previous);
  return revision;
}

// Finish the removals of earlier compactions before the next hash: a caller may wait for them, and
// the hash does not cover them.
bool Store::hashes_next() const {
  return hashes_.next() != nullptr && !index_.removal_pending(removable());
}

void Store::hash_step(std::size_t max_records) {
  const std::int64_t revision = hashes_.next()->revision;
  // A compaction whose hash was still missing may have been pushed out of hashes_ by later ones.
  if (!hashing_ || hashed_.hash_revision() != revision) {
    hashing_.reset();
    hashed_.Clear();
    hashing_ = std::make_unique<HashWalk>(*this, revision, hashed_);
  }
  constexpr std::uint64_t kBytesPerStep = 4 << 20;
  WalkBudget budget{max_records * WalkBudget::kWorkOfValue, kBytesPerStep};
  const api::Reply<bool> done = hashing_->step(budget);
  if (!done || !*done) return;  // a refusal is a failure of the store
  hashing_.reset();
  hashes_.take(hashed_.hash());
  overlay_.add_write({Table::meta, std::string(kHashesKey), hashes_.encode()});
}

std::size_t Store::compaction_step(std::size_t max_work) {
  if (hashes_next()) {
    hash_step(max_work);
    return 0;
  }
  const std::vector<KeyIndex::Removed> removed = index_.remove_compacted(removable(), max_work);
  for (const KeyIndex::Removed& record : removed) {
    overlay_.add_write(
        {Table::records, record_key(record.revision, record.deletion), std::nullopt});
  }
  return removed.size();
}

}  // namespace conclave::mvcc
