#include "conclave/replica/storage/compactions.h"

#include <utility>

namespace conclave::replica {
namespace {

// A step is so short that requests behind it hardly wait.
constexpr std::size_t kRemovalsPerStep = 250;
constexpr std::size_t kHashedPerStep = 1000;
constexpr std::size_t kBatchWritesMax = 10000;

}  // namespace

void Compactions::tick(Instant now) {
  hash_due_ = true;
  if (!core_.leads() || core_.draining) return;
  if (core_.state.alarms().any(etcdserverpb::CORRUPT)) return;
  propose_if_due(now);
}

void Compactions::propose_if_due(Instant now) {
  const mvcc::Store& store = core_.state.store();
  const std::uint64_t quota = core_.options.quota_bytes;
  // A member that is out of space raises the alarm for the whole cluster. Then keep as little
  // history as if this store were full.
  const bool is_any_full = !core_.state.alarms().members_over_quota().empty();
  const std::uint64_t used = is_any_full ? quota : quota_.size_in_use();
  const auto revision =
      compactor_.due(core_.clock.now_ms(), core_.state.revision_times(),
                     {store.current_revision(), store.compact_revision(), used, quota});
  if (!revision) return;
  Proposal proposal;
  proposal.mutable_compact()->set_revision(*revision);
  proposals_.propose_own(std::move(proposal), now);
}

// Whether remove_some() can go on now. Removals leave room for writes: they stop when the pending
// batch or the uncommitted bytes reach a bound. A member that is stopping leaves the rest to its
// next start, unless a caller waits.
bool Compactions::has_more() const {
  const mvcc::Store& store = core_.state.store();
  return store.compaction_pending() && !store.failure() && !hashes_later() &&
         (!core_.draining || !waiting_.empty()) &&
         store.pending_batch().writes.size() < kBatchWritesMax &&
         store.uncommitted_bytes() < core_.options.max_uncommitted_bytes / 2;
}

// Whether hashing has to wait for the next tick. A compaction hashes the records before it removes
// any, a little at each tick. It goes on at once if a caller waits or the store is nearly full.
bool Compactions::hashes_later() const {
  return core_.state.store().hashes_next() && !hash_due_ && waiting_.empty() &&
         quota_.has_spare_room();
}

void Compactions::remove_some() {
  mvcc::Store& store = core_.state.store();
  if (has_more()) {
    store.compaction_step(store.hashes_next() ? kHashedPerStep : kRemovalsPerStep);
    hash_due_ = false;
    // The pending batch is full. Ask for its commit now, so that the removal can go on.
    if (store.compaction_pending() && !hashes_later() && !has_more()) checkpoints_.flush();
  }
  for (Waiting& waiting : waiting_) {
    if (waiting.batch || store.compaction_pending(waiting.revision)) continue;
    waiting.batch = checkpoints_.number_of_current();
  }
}

void Compactions::answer_removed() {
  std::erase_if(waiting_, [&](const Waiting& waiting) {
    if (!waiting.batch || *waiting.batch > checkpoints_.committed_count()) return false;
    core_.answer(waiting.id, {});
    return true;
  });
}

void Compactions::expire(Instant now) {
  std::erase_if(waiting_, [&](const Waiting& waiting) {
    if (waiting.deadline > now) return false;
    core_.answer(waiting.id, api::Refusal::timeout);
    return true;
  });
}

void Compactions::abandon(api::Refusal refusal) {
  for (const Waiting& waiting : std::exchange(waiting_, {})) core_.answer(waiting.id, refusal);
}

}  // namespace conclave::replica
