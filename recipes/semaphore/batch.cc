#include "conclave/semaphore/batch.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::semaphore {

std::vector<Batch::Member> Batch::choose(const Reading& seen, const StoredLimit& limit) {
  // A failure budget needs a Run key for each holder. Batches write no Run keys, so do not batch.
  if (seen.behind.empty() || was_refused_ || limit.limit.failure_budget > 0) return {};
  int& restricted = config_.cache->batches_of_own_waiters;
  const bool only_own_waiters = restricted > 0;
  if (only_own_waiters) --restricted;
  // If the store has no limit key, waiters state the limit that they expect in the field
  // `transient_limit`. We admit only waiters that expect the same limit as we do.
  const std::string carried_limit = limit.mod_revision == 0 ? limit.encode() : "";
  const Keys& keys = requests_.keys();
  const Demand& own = config_.demand;
  std::map<std::string, const KeyValue*, std::greater<>> by_age;
  for (const KeyValue& waiter : seen.behind) by_age.emplace(ticket_of(waiter.key), &waiter);
  by_age.erase(ticket_of(requests_.gate_key()));
  Usage usage{.weight = seen.usage.weight + own.weight};
  for (const auto& [ticket, passed] : seen.ahead) usage.weight += passed.weight;
  std::map<std::string, std::int64_t> zone_weights{{own.zone, seen.usage.zone_weight + own.weight}};
  // If an id is queued twice, its process may have restarted. Admitting the dead waiter would block
  // the live waiter.
  std::multiset<std::string> ids{own.id};
  for (const Holder& holder : seen.holders) ids.insert(holder.id);
  for (const Run& run : seen.runs) ids.insert(run.id);
  for (const auto& [ticket, waiter] : by_age) {
    ids.insert(session::Fields::of(waiter->value).text("admit_id"));
  }
  std::set<std::string> full_zones;
  std::vector<Member> members;
  for (const auto& [ticket, waiter] : by_age) {
    session::Fields fields = session::Fields::of(waiter->value);
    const bool at_gate = waiter->key.starts_with(keys.gate);
    const Demand demand{.weight = weight_of(waiter->value),
                        .zone = at_gate ? fields.text("admit_zone") : keys.zone_of(waiter->key),
                        .id = fields.text("admit_id")};
    const auto [zone_weight, is_new] = zone_weights.try_emplace(demand.zone);
    const std::string holders = keys.zone_holders(demand.zone);
    if (is_new) zone_weight->second = seen.table->usage(holders, seen.released).zone_weight;
    usage.zone_weight = zone_weight->second;
    // A waiter whose zone is full blocks only the later waiters of the same zone.
    if (!zone_has_room(limit, usage, demand)) full_zones.insert(demand.zone);
    const bool zone_is_full = full_zones.contains(demand.zone);
    if (zone_is_full && !at_gate) continue;
    const bool is_admissible = (fields.has("admissible") || fields.has("admit_id")) &&
                               waiter->lease != 0 &&
                               fields.text("transient_limit") == carried_limit &&
                               (!only_own_waiters || waiter->lease == config_.lease);
    // We read the ids in use only if we have an id, and never the zones of waiters we overtake.
    const bool id_is_free = demand.id.empty() || (!own.id.empty() && ids.count(demand.id) == 1);
    const bool zone_is_free = demand.zone.empty() || (seen.first && !zone_is_full);
    if (!is_admissible || !id_is_free || !zone_is_free || !admits(limit, usage, demand)) break;
    usage.weight += demand.weight;
    zone_weight->second += demand.weight;
    members.push_back({waiter, std::move(fields)});
    // We read no further in the global queue, so admitting more waiters could break the order.
    if (std::ssize(members) == requests_.most_behind()) break;
  }
  return members;
}

void Batch::add(Request& request, std::vector<Member> members, const Reading& seen,
                std::int64_t now_ms) const {
  const Keys& keys = requests_.keys();
  std::int64_t zones_read_to = 0;  // the zones' queues were read in the order of creation
  for (const KeyValue& waiter : seen.behind) {
    if (waiter.key.starts_with(keys.zones)) zones_read_to = waiter.create_revision;
  }
  std::size_t slots_used = 1;
  for (auto& [waiter, fields] : members) {
    const std::string ticket = ticket_of(waiter->key);
    const std::string zone = fields.text("admit_zone");
    const std::string id = fields.text("admit_id");
    const std::string holder_key = keys.holder(zone, id, ticket.substr(ticket.rfind('-') + 1));
    fields.set("slot", seen.usage.free_slots.at(slots_used++));
    fields.set("since_ms", std::max(now_ms, fields.bounded_number("since_ms")));
    fields.set("batch", std::ssize(members) + 1);
    // Admit the waiter only if its queue key is unchanged. That also proves that its lease is still
    // alive, which the Put below requires.
    Txn admission;
    admission.compares.push_back(modified_at(waiter->key, waiter->mod_revision));
    admission.compares.push_back(absent(holder_key));
    if (!id.empty()) admission.compares.push_back(absent(keys.run(id)));
    admission.success.emplace_back(
        Put{.key = holder_key, .value = fields.encode(), .lease = waiter->lease});
    admission.success.emplace_back(Delete{.key = keys.gate + ticket});
    request.batch_end = keys.gate + ticket;
    if (!zone.empty()) {
      // A waiter that gives up deletes its zone key first. A waiter that is not yet in the global
      // queue may be behind a waiter that we have not read.
      const std::string queue = keys.queue(zone);
      admission.compares.push_back(
          waiter->key.starts_with(keys.gate)
              ? exists(queue + ticket)
              : none_created_since(waiter->key, prefix_end(queue), zones_read_to));
      admission.success.emplace_back(Delete{.key = queue + ticket});
    }
    request.txn.success.emplace_back(std::move(admission));
  }
}

void Batch::note_refusal() {
  constexpr int kBatchesUntilNextAttempt = 64;
  expect_refusal();
  was_refused_ = true;
  config_.cache->batches_of_own_waiters = kBatchesUntilNextAttempt;
}

}  // namespace conclave::semaphore
