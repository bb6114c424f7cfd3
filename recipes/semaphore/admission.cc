#include "conclave/semaphore/admission.h"

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"

namespace conclave::semaphore {
namespace {

// etcd allows 128 operations per transaction. We need two per failed run, plus a few.
static_assert(kMostFailures * 2 + 16 <= 128);

bool is_spent(const StoredLimit& limit) {
  return limit.limit.failure_budget > 0 && limit.failures >= limit.limit.failure_budget;
}

const Holder* holder_of_run(const std::vector<Holder>& holders, const std::string& run) {
  const auto found = std::ranges::find(holders, run, &Holder::run);
  return found == holders.end() ? nullptr : &*found;
}

Error too_heavy(const Demand& demand, const std::string& what) {
  return {Errc::invalid_argument,
          formatted("weight {} is above {} of {}", demand.weight, what, demand.name)};
}

}  // namespace

// One range covers it all, since the keys of the limit and the timers sort between the others.
Get picture_request(const Keys& keys) {
  return {.key = keys.holders, .range_end = prefix_end(keys.runs)};
}

Result<Picture> picture_of(const Keys& keys, const std::vector<KeyValue>& kvs) {
  Picture picture;
  std::set<std::string> timers;
  for (const KeyValue& kv : kvs) {
    if (kv.key == keys.limit) {
      picture.limit = StoredLimit::decode(kv);
      if (!picture.limit) return Error{Errc::refused, "cannot read the limit in " + keys.limit};
    } else if (auto holder = Holder::decode(keys, kv)) {
      picture.holders.push_back(*std::move(holder));
    } else if (auto run = Run::decode(keys, kv)) {
      picture.runs.push_back(*std::move(run));
    } else if (kv.key.starts_with(keys.timers)) {
      timers.insert(kv.key);
    }
  }
  for (Holder& holder : picture.holders) holder.timer_running = timers.contains(holder.timer);
  if (!picture.limit) picture.limit = transient_limit_of(picture.holders);
  return picture;
}

std::optional<StoredLimit> transient_limit_of(const std::vector<Holder>& holders) {
  for (const Holder& holder : holders) {
    if (holder.transient_limit.empty()) continue;
    return StoredLimit::decode({.key = {}, .value = holder.transient_limit});
  }
  return std::nullopt;
}

Result<StoredLimit> limit_for(const Demand& demand, const std::optional<StoredLimit>& stored) {
  if (!stored && !demand.limit) {
    return Error{Errc::not_found, demand.name + " has no limit yet: name one"};
  }
  if (stored && demand.limit && !demand.limit_is_initial && stored->limit != *demand.limit) {
    return Error{Errc::invalid_argument,
                 formatted("limit of {} is {}, not {}: name none, or have an operator change it",
                           demand.name, stored->limit.text(), demand.limit->text())};
  }
  const StoredLimit limit = stored ? *stored : StoredLimit{.limit = *demand.limit};
  const std::int64_t total = limit.limit.total_weight();
  if (demand.weight > total) return too_heavy(demand, formatted("the limit {}", total));
  const std::optional<std::int64_t> zone = limit.limit.zone_weight();
  if (zone && !demand.zone.empty() && demand.weight > *zone) {
    return too_heavy(demand, formatted("the zone limit {}", *zone));
  }
  return limit;
}

bool admits(const StoredLimit& limit, const Usage& usage, const Demand& demand) {
  return !limit.frozen && usage.weight + demand.weight <= limit.limit.total_weight() &&
         zone_has_room(limit, usage, demand);
}

bool zone_has_room(const StoredLimit& limit, const Usage& usage, const Demand& demand) {
  const std::optional<std::int64_t> most = limit.limit.zone_weight();
  return !most || demand.zone.empty() || usage.zone_weight + demand.weight <= *most;
}

const Holder* holder_of_id(const std::vector<Holder>& holders, const std::string& id) {
  return id.empty() ? nullptr : holder_of_run(holders, id);
}

Result<void> check_pin(const Demand& demand, const PermitPin& pin, const HolderInfo& who) {
  if (pin.machine.empty() || pin.machine == demand.pin.machine || demand.take_over) return {};
  return Error{Errc::refused, formatted("{} holds a permit of {} that is pinned to {}", demand.id,
                                        demand.name, who.host)};
}

Compare none_admitted_since(const Keys& keys, std::int64_t revision) {
  return none_created_since(keys.holders, prefix_end(keys.holders), revision);
}

Compare none_created_since(const std::string& first, const std::string& end,
                           std::int64_t revision) {
  return {.key = first,
          .range_end = end,
          .target = Compare::Target::create_revision,
          .relation = Compare::Relation::less,
          .number = revision + 1};
}

std::vector<Run> uncounted_failures(const Picture& picture, std::int64_t wall_clock_ms) {
  std::vector<Run> failures;
  for (Run run : picture.runs) {
    if (run.counted) continue;
    const Holder* holder = holder_of_run(picture.holders, run.id);
    const bool overdue = holder != nullptr && holder->is_overdue(wall_clock_ms);
    if (run.state == Run::State::running && holder != nullptr && !overdue) continue;
    if (run.state == Run::State::running) {
      run.reason = overdue ? "past its deadline" : Run::kHolderDied;
    }
    run.counted = true;
    failures.push_back(std::move(run));
    if (failures.size() == kMostFailures) break;
  }
  return failures;
}

std::vector<Run> failures_to_count(const Picture& picture, std::int64_t wall_clock_ms) {
  if (!picture.limit || picture.limit->limit.failure_budget == 0) return {};
  return uncounted_failures(picture, wall_clock_ms);
}

std::optional<std::int64_t> next_deadline_ms(const Picture& picture, std::int64_t wall_clock_ms) {
  std::optional<std::int64_t> next;
  for (const Holder& holder : picture.holders) {
    if (!holder.timer.empty() || holder.deadline_ms == 0 || holder.is_overdue(wall_clock_ms))
      continue;
    next = std::min(next.value_or(holder.deadline_ms), holder.deadline_ms);
  }
  return next;
}

StoredLimit with_failures(StoredLimit limit, const std::vector<Run>& failures) {
  const bool told = limit.frozen && is_spent(limit);
  limit.failures += static_cast<std::int64_t>(failures.size());
  if (told || !is_spent(limit)) return limit;
  const std::string of_operator = limit.frozen ? "; " + limit.reason : "";
  limit.frozen = true;
  std::string last;
  if (!failures.empty()) {
    const Run& run = failures.back();
    last = is_generated_id(run.id) ? run.info.host : run.id;
  }
  if (limit.failures == 1) {
    limit.reason = (last.empty() ? "1" : last) + " has failed";
  } else {
    limit.reason = formatted("{} have failed", limit.failures);
    if (!last.empty()) limit.reason += ", the last one " + last;
  }
  limit.reason += of_operator;
  return limit;
}

StoredLimit frozen_by_operator(StoredLimit limit, const std::string& reason) {
  if (!limit.frozen || !is_spent(limit)) {
    limit.reason = reason;
  } else if (!limit.reason.ends_with("; " + reason)) {
    limit.reason += "; " + reason;
  }
  limit.frozen = true;
  return limit;
}

Txn counting(const Keys& keys, const StoredLimit& limit, const std::vector<Run>& failures) {
  Txn txn;
  txn.compares.push_back(modified_at(keys.limit, limit.mod_revision));
  txn.success.emplace_back(
      Put{.key = keys.limit, .value = with_failures(limit, failures).encode()});
  store_counted(txn, keys, failures);
  return txn;
}

void store_counted(Txn& txn, const Keys& keys, const std::vector<Run>& failures) {
  for (const Run& run : failures) {
    const std::string key = keys.run(run.id);
    txn.compares.push_back(modified_at(key, run.mod_revision));
    // Nobody can take up a run without an id.
    if (is_generated_id(run.id)) {
      txn.success.emplace_back(Delete{.key = key});
    } else {
      txn.success.emplace_back(Put{.key = key, .value = run.encode()});
      // If we have watched the timer to its end, others must also see that the run is overdue.
      if (run.state == Run::State::running) {
        txn.success.emplace_back(Delete{.key = keys.timer(run.id)});
      }
    }
  }
}

}  // namespace conclave::semaphore
