#include "conclave/semaphore/semaphore_state.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/wall_clock.h"

namespace conclave {
namespace {

using semaphore::Holder;
using semaphore::Keys;
using semaphore::Picture;
using semaphore::Run;
using semaphore::StoredLimit;
using session::wall_clock_ms;

std::chrono::milliseconds age_of(const HolderInfo& info, std::int64_t now_ms) {
  return std::chrono::milliseconds(std::max<std::int64_t>(0, now_ms - info.since_ms));
}

void add_holder(SemaphoreState& state, Holder holder, std::int64_t now_ms) {
  PermitHolder shown{.id = holder.run,
                     .zone = holder.zone,
                     .weight = holder.weight,
                     .slot = holder.slot,
                     .durable = holder.durable,
                     .deadline_ms = holder.deadline_ms,
                     .overdue = holder.is_overdue(now_ms),
                     .info = std::move(holder.info),
                     .pin = std::move(holder.pin),
                     .broken = holder.broken};
  shown.age = age_of(shown.info, now_ms);
  shown.key = std::move(holder.key);
  state.holders.push_back(std::move(shown));
}

// A waiter has a key in its zone's queue, at the gate, or both. Each key ends with the waiter's
// ticket; newer tickets sort lower.
using Waiters = std::map<std::string, PermitWaiter, std::greater<>>;

void add_waiter(Waiters& waiters, const Keys& keys, const KeyValue& kv, std::int64_t now_ms) {
  PermitWaiter& waiter = waiters[semaphore::ticket_of(kv.key)];
  if (kv.key.starts_with(keys.gate)) {
    waiter.at_gate = true;
  } else {
    waiter.zone = keys.zone_of(kv.key);
  }
  waiter.key = kv.key;
  waiter.weight = semaphore::weight_of(kv.value);
  waiter.info = HolderInfo::decode(kv.value).value_or(HolderInfo());
  waiter.age = age_of(waiter.info, now_ms);
}

Result<SemaphoreState> read_state(Store& store, const std::string& name, bool with_queue) {
  if (Result<void> good = semaphore::check_part("name", name); !good) return good.error();
  const Keys keys(name);
  // Skip the checkpoints, which may be large. Their keys sort before the gate's.
  const Result<GetResult> read =
      session::read(store, {.key = with_queue ? keys.gate : keys.holders,
                            .range_end = prefix_end(with_queue ? keys.root : keys.runs)});
  if (!read) return read.error();
  Result<Picture> picture = semaphore::picture_of(keys, read->kvs);
  if (!picture) return picture.error();
  if (!picture->limit) return Error{Errc::not_found, "there is no semaphore " + name};
  const std::int64_t now_ms = wall_clock_ms();
  // Show the limit as it will be once the next contender has counted the new failures.
  const std::vector<Run> failures = semaphore::failures_to_count(*picture, now_ms);
  const StoredLimit limit =
      failures.empty() ? *picture->limit : semaphore::with_failures(*picture->limit, failures);
  SemaphoreState state{.revision = read->revision,
                       .limit = limit.limit,
                       .frozen = limit.frozen,
                       .frozen_reason = limit.reason,
                       .failures = limit.failures};
  for (Holder& holder : picture->holders) add_holder(state, std::move(holder), now_ms);
  for (Run& run : picture->runs) {
    const bool held = std::ranges::contains(state.holders, run.id, &PermitHolder::id);
    // Nobody can take up a run without an id.
    if (held || semaphore::is_generated_id(run.id)) continue;
    // A holder that leaves while the store is full can only delete, which looks like its death.
    const bool has_no_result = run.reason.empty() || run.reason == Run::kHolderDied;
    const std::string reason =
        has_no_result ? "its holder died, or could not store its result" : run.reason;
    state.unfinished.push_back(
        {.id = run.id, .reason = reason, .info = run.info, .paused = run.is_paused()});
  }
  Waiters waiters;
  for (const KeyValue& kv : read->kvs) {
    if (kv.key.starts_with(keys.gate) || kv.key.starts_with(keys.zones)) {
      add_waiter(waiters, keys, kv, now_ms);
    }
  }
  std::ranges::sort(state.holders, {}, &PermitHolder::slot);
  for (auto& [ticket, waiter] : waiters) {
    waiter.position = static_cast<int>(state.queue.size()) + 1;
    state.queue.push_back(std::move(waiter));
  }
  return state;
}

}  // namespace

std::int64_t SemaphoreState::used() const {
  std::int64_t sum = 0;
  for (const PermitHolder& holder : holders) sum += holder.weight;
  return sum;
}

Result<std::vector<std::string>> Semaphore::names(Store& store) {
  return session::read_names(store, roots::kSemaphores);
}

Result<SemaphoreState> Semaphore::status(Store& store, const std::string& name) {
  return read_state(store, name, /*with_queue=*/true);
}

Result<SemaphoreState> semaphore::status_without_queue(Store& store, const std::string& name) {
  return read_state(store, name, /*with_queue=*/false);
}

}  // namespace conclave
