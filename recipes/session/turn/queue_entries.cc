#include "conclave/session/turn/queue_entries.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {

QueueEntries::QueueEntries(const TurnConfig& config) : is_shared_(config.shared) {
  for (const std::string& name : config.names()) {
    const auto index = static_cast<std::uint32_t>(entries_.size());
    entries_.push_back({.name = name,
                        .prefix = queue_prefix(name),
                        .key = contender_key(name, config.lease, config.kind, config.nonce),
                        .watch = WatchId{index == 0 ? 0 : index + 1}});
  }
}

// The read fetches values too, because a server may omit leases from a keys-only response.
Get QueueEntries::read_predecessor(const QueueEntry& entry, std::int64_t below) const {
  Get get = read_queue(entry.name, SortOrder::descending, page_size_);
  get.max_create_revision = entry.horizon != 0 ? entry.horizon : below;
  if (CONCLAVE_PLANTED(set_waits_for_younger) && entries_.size() > 1) get.max_create_revision = 0;
  return get;
}

Txn QueueEntries::enter_txn(const TurnConfig& config, bool is_plain) const {
  Txn txn;
  for (const QueueEntry& entry : entries_) txn.success.emplace_back(read_predecessor(entry, 0));
  for (const QueueEntry& entry : entries_) {
    txn.success.emplace_back(Put{.key = entry.key, .value = config.value, .lease = config.lease});
    txn.failure.emplace_back(Get{.key = entry.key});
  }
  for (const QueueEntry& entry : entries_) {
    if (is_plain) {
      txn.compares.push_back(created_at(entry.key, 0));
      continue;
    }
    // The compare holds if no key below the name has a lease, not even one from our earlier
    // attempt.
    txn.compares.push_back({.key = entry.prefix,
                            .range_end = prefix_end(entry.prefix),
                            .target = Compare::Target::lease});
    txn.compares.push_back(created_at(entry.key, 0));
    txn.failure.emplace_back(read_predecessor(entry, 0));
  }
  if (!config.enters_with.empty()) txn.compares.push_back(exists(config.enters_with));
  return txn;
}

Txn QueueEntries::read_txn(std::int64_t create_revision, const std::string& debris) const {
  std::vector<Op> reads;
  reads.reserve(2 * entries_.size());
  for (const QueueEntry& entry : entries_) reads.emplace_back(Get{.key = entry.key});
  for (const QueueEntry& entry : entries_)
    reads.emplace_back(read_predecessor(entry, create_revision - 1));
  Txn txn;
  if (!debris.empty()) {
    txn.compares.push_back({.key = debris, .target = Compare::Target::lease});
    txn.success.emplace_back(Delete{debris});
    txn.failure = reads;
  }
  txn.success.insert(txn.success.end(), reads.begin(), reads.end());
  return txn;
}

QueueEntries::Reads QueueEntries::reads_at(const TxnResult& answer, std::size_t first) const {
  const std::size_t count = answer.results.size();
  if (first > count || count - first < entries_.size()) return {};
  const Reads reads = Reads(answer.results).subspan(first, entries_.size());
  const auto is_read = [](const OpResult& one) { return std::holds_alternative<GetResult>(one); };
  return std::ranges::all_of(reads, is_read) ? reads : Reads();
}

std::int64_t QueueEntries::found_revision(const TxnResult& answer) const {
  for (const OpResult& own : reads_at(answer, 0)) {
    if (!page_of(own).kvs.empty()) return page_of(own).kvs.front().create_revision;
  }
  return 0;
}

bool QueueEntries::is_ahead(const QueueEntry& entry, const KeyValue& kv) const {
  if (kv.key == entry.key) return false;
  if (CONCLAVE_PLANTED(wait_for_strays) && is_directly_below(entry.prefix, kv.key)) return true;
  if (!is_contender(entry.prefix, kv.key, kv.lease)) return false;
  if (!is_shared_) return true;
  if (CONCLAVE_PLANTED(reader_passes_foreigners) && !has_our_tag(entry.prefix, kv.key))
    return false;
  return !is_reader(entry.prefix, kv);
}

const KeyValue* QueueEntries::find_ahead(const QueueEntry& entry, const GetResult& page) const {
  if (CONCLAVE_PLANTED(set_waits_for_first) && &entry != &entries_.front()) return nullptr;
  if (CONCLAVE_PLANTED(reader_passes_waiting_writer) && is_shared_ && !page.kvs.empty() &&
      is_reader(entry.prefix, page.kvs.back())) {
    return nullptr;
  }
  const auto ahead =
      std::ranges::find_if(page.kvs, [&](const KeyValue& kv) { return is_ahead(entry, kv); });
  return ahead == page.kvs.end() ? nullptr : &*ahead;
}

}  // namespace conclave::session
