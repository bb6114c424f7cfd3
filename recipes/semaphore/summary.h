#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/summary.h"

namespace conclave {

inline summary::Summary summarize(SemaphoreState state, std::int64_t now_ms) {
  using summary::first_and_more;
  const std::int64_t overdue = std::ranges::count(state.holders, true, &PermitHolder::overdue);
  const std::int64_t limit = state.limit.total_weight();
  const std::int64_t waiting = std::ssize(state.queue);
  summary::Summary out{
      .line = {std::to_string(state.used()) + " of " + std::to_string(limit) + " taken",
               summary::Count{waiting, "waiting"}, state.frozen ? ", frozen" : ""},
      .fields = {{"limit", limit},
                 {"used", state.used()},
                 {"waiting", waiting},
                 {"overdue", overdue},
                 {"unfinished", std::ssize(state.unfinished)},
                 {"frozen", state.frozen}},
      .gauges = {overdue, state.frozen ? 1 : 0, waiting}};
  if (state.frozen) {
    out.problem("frozen", "is frozen: " + state.frozen_reason);
    // Only the reason's text tells us whether failures caused the freeze, because the failure
    // budget may have changed since. Ignore any text after "; ", which an operator has added.
    const std::string cause = state.frozen_reason.substr(0, state.frozen_reason.find("; "));
    const bool by_failures = state.failures > 0 && (cause.ends_with(" has failed") ||
                                                    cause.find(" have failed") != cause.npos);
    if (by_failures) out.add_origin("a freeze because " + cause, state.failures);
  }
  if (overdue > 0) {
    const auto late = std::ranges::find(state.holders, true, &PermitHolder::overdue);
    out.problem("overdue", first_and_more(late->id, overdue, "is overdue", "are overdue"),
                late->deadline_ms);
    for (const PermitHolder& holder : state.holders) {
      if (holder.overdue) out.add_subject(holder.id);
    }
  }
  const auto& runs = state.unfinished;
  const std::int64_t paused = std::ranges::count(runs, true, &UnfinishedRun::paused);
  if (paused < std::ssize(runs)) {
    const auto failed = std::ranges::find(runs, false, &UnfinishedRun::paused);
    out.problem("failed",
                first_and_more(failed->id, std::ssize(runs) - paused, "has not finished its run",
                               "have not finished their runs"));
    for (const UnfinishedRun& run : runs) {
      if (!run.paused) out.add_subject(run.id);
    }
  }
  if (paused > 0) {
    const auto first = std::ranges::find(runs, true, &UnfinishedRun::paused);
    out.notice("paused",
               first_and_more(first->id, paused, "has paused its run", "have paused their runs"));
  }
  for (const PermitHolder& holder : state.holders) out.changes_at(holder.deadline_ms, now_ms);
  out.state = std::move(state);
  return out;
}

inline Result<summary::Summary> read_semaphore_summary(Store& store, const std::string& name,
                                                       const summary::Summary* /*earlier*/,
                                                       std::int64_t now_ms) {
  Result<SemaphoreState> state = Semaphore::status(store, name);
  if (!state) return state.error();
  return summarize(*std::move(state), now_ms);
}

inline constexpr summary::Gauge kSemaphoreGauges[] = {
    {"conclave_semaphore_overdue_holders", "Holders past their deadline."},
    {"conclave_semaphore_frozen", "1 while it gives no permits."},
    {"conclave_semaphore_waiters", "Contenders in its queue."}};

inline constexpr summary::Recipe kSemaphoreRecipe{
    .plural = "semaphores",
    .root = roots::kSemaphores,
    .prefixes_of = [](std::string_view name) { return std::vector{semaphore::Keys(name).root}; },
    .gauges = kSemaphoreGauges,
    .read = read_semaphore_summary,
    .names = Semaphore::names,
    .data_folder = "c/"};  // checkpoints may be large, so the console does not read them

}  // namespace conclave
