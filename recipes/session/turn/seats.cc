#include "conclave/session/turn/seats.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {

Seats::Seats(const TurnConfig& config) : is_shared_(config.shared) {
  for (const std::string& name : config.names()) {
    const auto index = static_cast<std::uint32_t>(seats_.size());
    seats_.push_back({.name = name,
                      .prefix = queue_prefix(name),
                      .key = contender_key(name, config.lease, config.kind, config.nonce),
                      .watch = WatchId{index == 0 ? 0 : index + 1}});
  }
}

// The read fetches values too, because a server may omit leases from a keys-only response.
Get Seats::read_predecessor(const Seat& seat, std::int64_t below) const {
  Get get = read_queue(seat.name, SortOrder::descending, page_size_);
  get.max_create_revision = seat.horizon != 0 ? seat.horizon : below;
  if (CONCLAVE_PLANTED(set_waits_for_younger) && seats_.size() > 1) get.max_create_revision = 0;
  return get;
}

Txn Seats::entry_txn(const TurnConfig& config, bool is_plain) const {
  Txn txn;
  for (const Seat& seat : seats_) txn.success.emplace_back(read_predecessor(seat, 0));
  for (const Seat& seat : seats_) {
    txn.success.emplace_back(Put{.key = seat.key, .value = config.value, .lease = config.lease});
    txn.failure.emplace_back(read_key(seat.key));
  }
  for (const Seat& seat : seats_) {
    if (is_plain) {
      txn.compares.push_back(created_at(seat.key, 0));
      continue;
    }
    // The compare holds if no key below the name has a lease, not even one from our earlier
    // attempt.
    Compare free;
    free.key = seat.prefix;
    free.range_end = prefix_end(seat.prefix);
    free.target = Compare::Target::lease;
    txn.compares.push_back(std::move(free));
    txn.compares.push_back(created_at(seat.key, 0));
    txn.failure.emplace_back(read_predecessor(seat, 0));
  }
  if (!config.enters_with.empty()) {
    txn.compares.push_back(created_at(config.enters_with, 0));
    txn.compares.back().relation = Compare::Relation::greater;
  }
  return txn;
}

Txn Seats::read_txn(std::int64_t create_revision, const std::string& debris) const {
  std::vector<Op> reads;
  reads.reserve(2 * seats_.size());
  for (const Seat& seat : seats_) reads.emplace_back(read_key(seat.key));
  for (const Seat& seat : seats_) reads.emplace_back(read_predecessor(seat, create_revision - 1));
  Txn txn;
  if (!debris.empty()) {
    Compare abandoned;
    abandoned.key = debris;
    abandoned.target = Compare::Target::lease;
    txn.compares.push_back(std::move(abandoned));
    Delete erase;
    erase.key = debris;
    txn.success.emplace_back(std::move(erase));
    txn.failure = reads;
  }
  txn.success.insert(txn.success.end(), reads.begin(), reads.end());
  return txn;
}

Seats::Reads Seats::reads_at(const TxnResult& answer, std::size_t first) const {
  const std::size_t count = answer.results.size();
  if (first > count || count - first < seats_.size()) return {};
  const Reads reads = Reads(answer.results).subspan(first, seats_.size());
  const auto is_read = [](const OpResult& one) { return std::holds_alternative<GetResult>(one); };
  return std::ranges::all_of(reads, is_read) ? reads : Reads();
}

std::int64_t Seats::found_revision(const TxnResult& answer) const {
  for (const OpResult& own : reads_at(answer, 0)) {
    if (!page_of(own).kvs.empty()) return page_of(own).kvs.front().create_revision;
  }
  return 0;
}

bool Seats::is_ahead(const Seat& seat, const KeyValue& kv) const {
  if (kv.key == seat.key) return false;
  if (CONCLAVE_PLANTED(wait_for_strays) && is_directly_below(seat.prefix, kv.key)) return true;
  if (!is_contender(seat.prefix, kv.key, kv.lease)) return false;
  if (!is_shared_) return true;
  if (CONCLAVE_PLANTED(reader_passes_foreigners) && !has_our_tag(seat.prefix, kv.key)) return false;
  return !is_reader(seat.prefix, kv);
}

const KeyValue* Seats::find_ahead(const Seat& seat, const GetResult& page) const {
  if (CONCLAVE_PLANTED(set_waits_for_first) && &seat != &seats_.front()) return nullptr;
  if (CONCLAVE_PLANTED(reader_passes_waiting_writer) && is_shared_ && !page.kvs.empty() &&
      is_reader(seat.prefix, page.kvs.back())) {
    return nullptr;
  }
  const auto ahead =
      std::ranges::find_if(page.kvs, [&](const KeyValue& kv) { return is_ahead(seat, kv); });
  return ahead == page.kvs.end() ? nullptr : &*ahead;
}

}  // namespace conclave::session
