#include "conclave/mvcc/store.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/planted_bugs.h"
#include "conclave/mvcc/walks/walk.h"

namespace conclave::mvcc {
namespace {

Error corrupt_record(std::string_view key) {
  std::string digits;
  for (const char byte : key) digits += hex(static_cast<unsigned char>(byte)) + " ";
  return {Errc::corrupt, "the store holds a record that cannot be read, under key " + digits};
}

std::shared_ptr<RevisionEvents> start_revision(std::int64_t revision) {
  auto events = std::make_shared<RevisionEvents>();
  events->revision = revision;
  return events;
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
    return Error{Errc::corrupt,
                 "the store has no record of its last changes: it is compacted at revision " +
                     std::to_string(compacted_) + " but ends at " + std::to_string(current_)};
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
  const std::int64_t before = revision - (CONCLAVE_PLANTED(previous_value_is_own) ? 0 : 1);
  const std::optional<KeyVersion> version = index_.find(key, before);
  mvccpb::KeyValue record;
  if (!version || !read_record(version->modified, record)) return std::nullopt;
  return record;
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
      events = start_revision(key->revision.main);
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
  if (!full && !failure_ && !CONCLAVE_PLANTED(catch_up_reads_store_alone)) {
    overlay_.visit({from, 0}, add);
  }
  if (failure_) return api::Refusal::corrupt;
  return page;
}

api::Reply<etcdserverpb::RangeResponse> Store::range(
    const etcdserverpb::RangeRequest& request) const {
  etcdserverpb::RangeResponse response;
  RangeWalk walk(*this, request, response, current_, compacted_, response_bytes_max_);
  WalkBudget budget = WalkBudget::unlimited();
  const api::Reply<bool> done = walk.step(budget);
  if (!done) return done.error();
  return response;
}

api::Reply<etcdserverpb::TxnResponse> Store::read_txn(
    const etcdserverpb::TxnRequest& request) const {
  etcdserverpb::TxnResponse response;
  ReadWalk walk(*this, request, response);
  WalkBudget budget = WalkBudget::unlimited();
  const api::Reply<bool> done = walk.step(budget);
  if (!done) return done.error();
  return response;
}

api::Reply<etcdserverpb::HashKVResponse> Store::hash_kv(std::int64_t revision) const {
  etcdserverpb::HashKVResponse response;
  HashWalk walk(*this, revision, response);
  WalkBudget budget = WalkBudget::unlimited();
  const api::Reply<bool> done = walk.step(budget);
  if (!done) return done.error();
  return response;
}

void Store::add_write(Write write) {
  CONCLAVE_CHECK(write.table != Table::records, "the records are the store's own");
  overlay_.add_write(std::move(write));
}

std::shared_ptr<const Batch> Store::take_batch() {
  CONCLAVE_CHECK(!is_changing_ || failure_ || CONCLAVE_PLANTED(half_entry_committed),
                 "a batch holds whole revisions");
  return failure_ ? nullptr : overlay_.take();
}

void Store::batch_committed() {
  overlay_.committed();
}

}  // namespace conclave::mvcc
