#include "conclave/semaphore/batch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/session/fields.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::semaphore {

std::vector<Op> Batch::admissions(const Reading& seen, const StoredLimit& limit,
                                  std::int64_t now_ms) {
  // A failure budget needs a Run key for each holder. Batches write no Run keys, so do not batch.
  if (seen.behind.empty() || was_refused_ || limit.limit.failure_budget > 0) return {};
  int& restricted = config_.cache->batches_of_own_waiters;
  const bool only_own_waiters = restricted > 0;
  if (only_own_waiters) --restricted;
  // If the store has no limit key, waiters state the limit that they expect in the field
  // `transient_limit`. We admit only waiters that expect the same limit as we do.
  const std::string carried_limit = limit.mod_revision == 0 ? limit.encode() : "";
  std::int64_t room = limit.limit.total_weight() - seen.usage.weight - config_.demand.weight;
  for (const auto& [ticket, passed] : seen.ahead) room -= passed.weight;
  std::vector<std::pair<const KeyValue*, session::Fields>> admitted;
  for (const KeyValue& waiter : seen.behind) {
    const std::int64_t weight = weight_of(waiter.value);
    session::Fields fields = session::Fields::of(waiter.value);
    const bool is_admissible = fields.has("admissible") && waiter.lease != 0 &&
                               fields.text("transient_limit") == carried_limit &&
                               (!only_own_waiters || waiter.lease == config_.lease);
    if (!is_admissible || weight > room) break;
    room -= weight;
    admitted.emplace_back(&waiter, std::move(fields));
  }

  std::vector<Op> admissions;
  std::int64_t held_weight = seen.usage.weight + config_.demand.weight;
  std::int64_t highest_slot = config_.terms->own.slot;
  for (auto& [waiter, fields] : admitted) {
    const std::int64_t slot = seen.usage.free_slots.at(admissions.size() + 1);
    held_weight += weight_of(waiter->value);
    CONCLAVE_CHECK(held_weight <= limit.limit.total_weight(), "a batch keeps the limit");
    CONCLAVE_CHECK(slot > highest_slot, "the slots of a batch differ");
    highest_slot = slot;
    fields.set("slot", slot);
    fields.set("since_ms", std::max(now_ms, fields.bounded_number("since_ms")));
    fields.set("batch", std::ssize(admitted) + 1);
    // Admit the waiter only if its queue key is unchanged. That also proves that its lease is still
    // alive, which the Put below requires.
    Txn admission;
    admission.compares.push_back(modified_at(waiter->key, waiter->mod_revision));
    const std::string holder_key = requests_.keys().holder_of_waiter(waiter->key);
    admission.compares.push_back(absent(holder_key));
    admission.success.emplace_back(
        Put{.key = holder_key, .value = fields.encode(), .lease = waiter->lease});
    admission.success.emplace_back(Delete{.key = waiter->key});
    admissions.emplace_back(std::move(admission));
  }
  return admissions;
}

void Batch::note_refusal() {
  constexpr int kBatchesUntilNextAttempt = 64;
  expect_refusal();
  was_refused_ = true;
  config_.cache->batches_of_own_waiters = kBatchesUntilNextAttempt;
}

}  // namespace conclave::semaphore
