#include "conclave/semaphore/admitter.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "conclave/base/check.h"

namespace conclave::semaphore {

// Once the requested limit has matched the stored limit, we adopt every later stored limit. So a
// waiter does not fail when an operator changes the limit.
Result<StoredLimit> Admitter::limit_in_force(const std::optional<StoredLimit>& stored) {
  if (*config_.limit_has_matched && stored) config_.demand.limit = stored->limit;
  Result<StoredLimit> limit = limit_for(config_.demand, stored);
  if (limit && stored) {
    *config_.limit_has_matched = true;
    config_.demand.limit = stored->limit;
  }
  return limit;
}

Request Admitter::admit(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms) {
  const Demand& demand = config_.demand;
  CONCLAVE_CHECK(admits(limit, seen.usage, demand), "an admission keeps the limits");
  CONCLAVE_CHECK(seen.first || !seen.ahead.empty(), "nobody passes waiters that it has not read");
  CONCLAVE_CHECK(holder_of_id(seen.holders, demand.id) == nullptr, "an id has one holder");
  const bool carries_limit = demand.transient && limit.mod_revision == 0;
  PermitTerms& terms = begin_run(seen, carries_limit ? limit.encode() : "", now_ms);
  if (!carries_limit && limit.limit.failure_budget > 0) terms.has_run = true;
  std::vector<Batch::Member> others = batch_.choose(seen, limit);
  terms.own.batch = std::ssize(others) + 1;
  Request request = requests_.admit(seen, limit, terms);
  batch_.add(request, std::move(others), seen, now_ms);
  return request;
}

// A reservation is made only for an id without a stored run, so no read is needed.
Request Admitter::confirm(const Holder& reserved, std::int64_t now_ms) {
  PermitTerms& terms = begin_run({}, reserved.transient_limit, now_ms);
  terms.own.create_revision = reserved.create_revision;
  terms.own.slot = reserved.slot;
  terms.own.batch = reserved.batch;
  return requests_.confirm(terms);
}

PermitTerms& Admitter::begin_run(const Reading& seen, const std::string& carried_limit,
                                 std::int64_t now_ms) {
  PermitTerms& terms = *config_.terms;
  const Run* previous = requests_.own_run(seen);
  // `has_run` means that the job's state is stored in a Run key, which has no lease. A transient
  // semaphore should leave no keys behind, so it creates that key only when a checkpoint is saved.
  terms.has_run = carried_limit.empty() ? !config_.demand.id.empty() : previous != nullptr;
  terms.replaced_run = previous == nullptr ? std::nullopt : std::optional(*previous);
  terms.taken_up = previous != nullptr;
  terms.own = new_holder(seen, now_ms, now_ms);
  terms.own.transient_limit = carried_limit;
  return terms;
}

Step Admitter::take_over(const Reading& seen, const Holder& previous, std::int64_t now_ms) {
  const Demand& demand = config_.demand;
  const std::string holds = " holds a durable permit of " + demand.name;
  const auto refusal = [](const std::string& what, const std::string& remedy) {
    return Error{Errc::invalid_argument, what + ": " + remedy + ", or release the permit first"};
  };
  if (!demand.durable) {
    return refusal("id " + demand.id + holds, "ask for a durable one to take it up");
  }
  if (auto ours = check_pin(demand, previous.pin, previous.info); !ours) return ours.error();
  if (previous.zone != demand.zone) {
    const auto text = [](const std::string& zone) { return zone.empty() ? "none" : zone; };
    return refusal("zone of " + demand.id + " is " + text(demand.zone) + ", but it" + holds +
                       " in " + text(previous.zone),
                   "ask with that zone");
  }
  PermitTerms& terms = *config_.terms;
  terms.has_run = true;
  terms.taken_up = true;
  terms.taken_over_from = previous.info;
  // The deadline counts from the first holder's start, so that repeated reboots cannot extend it.
  Holder& own = terms.own = new_holder(seen, previous.info.since_ms, now_ms);
  own.slot = previous.slot;
  own.weight = previous.weight;
  const Run* stored = requests_.own_run(seen);
  Run run = stored == nullptr ? Run{} : *stored;
  const bool may_count = seen.limit && seen.limit->limit.failure_budget > 0 && !run.counted;
  terms.uncounted = may_count && run.state == Run::State::failed;
  if (previous.is_overdue(now_ms)) {
    // Keep the missed deadline, so that it is still counted against the failure budget.
    if (may_count) own.deadline_ms = previous.deadline_ms;
  } else if (run.counted) {
    run = Run{.mod_revision = run.mod_revision};  // let a new failure use up the failure budget
  }
  // If the deadline is unchanged, keep the previous holder's timer key, and do not add a new one.
  if (own.deadline_ms == previous.deadline_ms) {
    own.timer = previous.timer.empty() ? "" : requests_.keys().timer(demand.id);
  }
  return requests_.take_over(previous, std::move(run), own);
}

Holder Admitter::new_holder(const Reading& seen, std::int64_t since_ms, std::int64_t now_ms) const {
  constexpr Duration kShortestLease = std::chrono::seconds(1);
  const auto hold_for = std::chrono::duration_cast<std::chrono::milliseconds>(config_.hold_for);
  Holder own{.weight = config_.demand.weight,
             .slot = seen.usage.free_slots.at(0),
             .info = config_.demand.info,
             .pin = config_.demand.pin,
             .pinned_ms = std::max(now_ms, seen.latest_pin_ms + 1)};
  own.info.since_ms = since_ms;
  if (config_.hold_for != Duration::zero()) own.deadline_ms = since_ms + hold_for.count();
  if (config_.hold_for >= kShortestLease) own.timer = requests_.keys().timer(config_.demand.id);
  return own;
}

}  // namespace conclave::semaphore
