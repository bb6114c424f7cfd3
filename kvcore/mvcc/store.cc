#include "conclave/mvcc/store.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/mvcc/walks/walk.h"
#include "conclave/mvcc/walks/write_walk.h"

namespace conclave::mvcc {
namespace {

Error corrupt_record(std::string_view key) {
  std::string digits;
  for (const char byte : key) digits += hex(static_cast<unsigned char>(byte)) + " ";
  return {Errc::corrupt, "the store holds a record that cannot be read, under key " + digits};
}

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

Store::Store(const Storage& storage) : storage_(&storage) {}
Store::~Store() = default;

void Store::take_over(Store&& other) {
  hashing_.reset();
  other.hashing_.reset();
  storage_ = other.storage_;
  index_ = std::move(other.index_);
  overlay_ = std::move(other.overlay_);
  current_ = other.current_;
  compacted_ = other.compacted_;
  hashes_ = std::move(other.hashes_);
  is_changing_ = false;
  failure_ = other.failure_;
}

api::Refusal Store::fail(Error error) const {
  if (!failure_) failure_ = std::move(error);
  return api::Refusal::corrupt;
}

Result<void> Store::load() {
  CONCLAVE_CHECK(current_ == 1 && index_.size() == 0, "load() comes first, and once");
  if (Result<void> loaded = load_revisions(); !loaded) return loaded;
  std::optional<Error> problem;
  mvccpb::KeyValue record;
  Result<void> scanned = storage_->scan(
      Table::records, {}, {}, [&](std::string_view key_bytes, std::string_view value) {
        const std::optional<RecordKey> key = parse_record_key(key_bytes);
        if (!key || !record.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
          problem = corrupt_record(key_bytes);
          return false;
        }
        KeyVersion version{key->revision, record.create_revision(), record.version()};
        if (key->deletion) version = {key->revision, 0, 0};
        // etcd's --bump-revision leaves an empty record, which its hash covers for ever. As there,
        // it stands for the key "", which no request can name.
        if (value.empty()) version = {key->revision, key->revision.main, 1};
        index_.add(record.key(), version, record.lease(), record.value().size());
        current_ = std::max(current_, key->revision.main);
        return true;
      });
  if (!scanned) return scanned.error();
  if (problem) return *problem;
  // Compactions never remove the records of the last change, because it is at or above every
  // compact revision. A store without records is still at its first revision.
  if (current_ < compacted_) {
    return Error{Errc::corrupt, formatted("the store has no record of its last changes: it is "
                                          "compacted at revision {} but ends at {}",
                                          compacted_, current_)};
  }
  return {};
}

void Store::visit_attached(
    const std::function<void(std::int64_t lease_id, std::string_view key)>& visit) const {
  index_.visit_all([&](std::string_view key, const KeyIndex::Entry& entry) {
    if (entry.is_live() && entry.lease() != 0) visit(entry.lease(), key);
  });
}

std::uint64_t Store::value_bytes(const KeyRange& range) const {
  std::uint64_t bytes = 0;
  index_.visit_live(range, [&](std::string_view, const KeyIndex::Entry& entry) {
    bytes += entry.value_bytes();
    return true;
  });
  return bytes;
}

bool Store::read_record(Revision revision, mvccpb::KeyValue& record, bool deletion) const {
  std::optional<std::string> stored;
  std::optional<std::string_view> bytes = overlay_.find(revision);
  if (!bytes) {
    Result<std::optional<std::string>> read =
        storage_->get(Table::records, record_key(revision, deletion));
    if (!read) {
      fail(read.error());
      return false;
    }
    stored = std::move(*read);
    bytes = stored;
  }
  if (!bytes || !record.ParseFromArray(bytes->data(), static_cast<int>(bytes->size()))) {
    fail(corrupt_record(record_key(revision, deletion)));
    return false;
  }
  return true;
}

std::optional<std::string_view> Store::find_record(Revision revision,
                                                   std::unique_ptr<Storage::Lookup>& lookup) const {
  if (const std::optional<std::string_view> bytes = overlay_.find(revision)) return bytes;
  if (lookup == nullptr) {
    Result<std::unique_ptr<Storage::Lookup>> begun = storage_->begin_lookup(Table::records);
    if (!begun) {
      fail(begun.error());
      return std::nullopt;
    }
    lookup = *std::move(begun);
  }
  const std::string key = record_key(revision, false);
  const Result<std::optional<std::string_view>> found = lookup->get(key);
  if (found && found->has_value()) return *found;
  fail(found ? corrupt_record(key) : found.error());
  return std::nullopt;
}

std::optional<mvccpb::KeyValue> Store::value_before(std::string_view key,
                                                    std::int64_t revision) const {
  if (revision - 1 < compacted_) return std::nullopt;
  const std::optional<KeyVersion> version = index_.find(key, revision - 1);
  mvccpb::KeyValue record;
  if (!version || !read_record(version->modified, record)) return std::nullopt;
  return record;
}

bool Store::has_changed_since(std::string_view key, std::int64_t revision) const {
  bool has_changed = false;
  index_.visit({key, {}}, [&](std::string_view, const KeyIndex::Entry& entry) {
    has_changed = entry.head().modified.main >= revision;
    return false;
  });
  return has_changed;
}

api::Reply<Store::EventPage> Store::events_from(std::int64_t from, std::size_t max_revisions,
                                                std::uint64_t max_bytes) const {
  if (from < compacted_) return api::Refusal::compacted;
  EventPage page;
  page.next = std::max(from, current_ + 1);
  std::shared_ptr<RevisionEvents> events;
  std::uint64_t byte_count = 0;
  std::size_t event_count = 0;
  bool full = false;
  const auto add = [&](std::string_view key_bytes, std::string_view value) {
    const std::optional<RecordKey> key = parse_record_key(key_bytes);
    if (key && (!events || events->revision != key->revision.main)) {
      if (key->revision.main > current_) return false;  // its changes are still being made
      full = page.revisions.size() >= max_revisions || byte_count >= max_bytes ||
             event_count >= held_events_max_.count;
      if (full) {
        page.next = key->revision.main;
        return false;
      }
      events = std::make_shared<RevisionEvents>();
      events->revision = key->revision.main;
      page.revisions.push_back(events);
    }
    if (key &&
        !held_events_max_.admits(events->events.size() + 1, events->byte_count + value.size())) {
      events->events = std::vector<mvccpb::Event>();
      events->unheld.emplace();
      page.next = key->revision.main + 1;
      full = true;
      return false;
    }
    mvccpb::Event event;
    if (!key || !event.mutable_kv()->ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      fail(corrupt_record(key_bytes));
      return false;
    }
    if (key->deletion) {
      event.set_type(mvccpb::Event::DELETE);
      event.mutable_kv()->set_mod_revision(key->revision.main);
    }
    events->events.push_back(std::move(event));
    events->byte_count += value.size();
    byte_count += value.size();
    ++event_count;
    return true;
  };
  const std::optional<std::int64_t> uncommitted = overlay_.first_main();
  if (!uncommitted || from < *uncommitted) {
    const std::string end = uncommitted ? record_key({*uncommitted, 0}, false) : std::string();
    Result<void> scanned = storage_->scan(
        Table::records, record_key({std::max<std::int64_t>(from, 0), 0}, false), end, add);
    if (!scanned) return fail(scanned.error());
  }
  if (!full && !failure_) overlay_.visit({from, 0}, add);
  if (failure_) return api::Refusal::corrupt;
  return page;
}

api::Reply<etcdserverpb::RangeResponse> Store::range(
    const etcdserverpb::RangeRequest& request) const {
  etcdserverpb::RangeResponse response;
  RangeWalk walk(*this, request, response, current_, compacted_, response_bytes_max_);
  WalkBudget budget = WalkBudget::unlimited();
  if (const api::Reply<bool> done = walk.step(budget); !done) return done.error();
  return response;
}

// If both are wrong, the refusal is etcd's: the unknown lease comes before the absent key.
api::Reply<void> Store::check_put(const etcdserverpb::PutRequest& request,
                                  const LeaseChecker& leases) const {
  if (request.lease() != 0 && !leases(request.lease())) return api::Refusal::lease_not_found;
  const bool needs_key = request.ignore_value() || request.ignore_lease();
  if (needs_key && index_.find_live(request.key()) == nullptr) return api::Refusal::key_not_found;
  return {};
}

api::Reply<void> Store::check_range(const etcdserverpb::RangeRequest& request, std::int64_t now,
                                    std::int64_t compacted) {
  if (request.revision() > now) return api::Refusal::future_revision;
  if (request.revision() != 0 && request.revision() < compacted) return api::Refusal::compacted;
  return {};
}

api::Reply<Applied<etcdserverpb::PutResponse>> Store::put(const etcdserverpb::PutRequest& request,
                                                          const LeaseChecker& leases) {
  etcdserverpb::PutResponse response;
  auto applied = put(request, leases, &response);
  if (!applied) return applied.error();
  return Applied<etcdserverpb::PutResponse>{std::move(response), std::move(applied->events),
                                            std::move(applied->lease_changes)};
}

api::Reply<Applied<std::monostate>> Store::put(const etcdserverpb::PutRequest& request,
                                               const LeaseChecker& leases,
                                               etcdserverpb::PutResponse* response) {
  if (auto checked = check_put(request, leases); !checked) return checked.error();
  Changes changes(*this);
  WalkBudget budget = WalkBudget::unlimited();
  const std::optional<Revision> replaced = changes.put(request, budget);
  Applied<std::monostate> applied{{}, changes.publish(), changes.take_lease_changes()};
  if (response != nullptr) {
    response->mutable_header()->set_revision(current_);
    if (replaced && request.prev_kv()) read_record(*replaced, *response->mutable_prev_kv());
  }
  if (failure_) return api::Refusal::corrupt;
  return applied;
}

// Compaction: compact() moves the oldest readable revision at once. The steps that follow take the
// hash at that revision and then remove the records that nobody can read any more.

Result<void> Store::load_revisions() {
  if (auto loaded = load_revision(*storage_, kFirstRevisionKey, current_); !loaded) return loaded;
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

void Store::add_write(Write write) {
  CONCLAVE_CHECK(write.table != Table::records, "the records are the store's own");
  overlay_.add_write(std::move(write));
}

std::shared_ptr<const Batch> Store::take_batch() {
  CONCLAVE_CHECK(!is_changing_ || failure_, "a batch holds whole revisions");
  return failure_ ? nullptr : overlay_.take();
}

void Store::batch_committed() {
  overlay_.committed();
}

}  // namespace conclave::mvcc
