#include "conclave/election/standing/succession.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/election/planted_bugs.h"

namespace conclave::election {
namespace {

// A store takes 128 operations in a transaction, unless it was told otherwise.
constexpr std::ptrdiff_t kDisplacedAtOnceMax = 100;

bool is_native(const Place& place) {
  return place.entry.has_value() || CONCLAVE_PLANTED(displaces_foreigners);
}

Txn while_unchanged(const Keys& keys, const Snapshot& snapshot, const Place& successor) {
  const KeyValue& head = snapshot.queue.front().kv;
  Txn txn;
  txn.compares = {created_at(head.key, head.create_revision),
                  created_at(successor.kv.key, successor.kv.create_revision),
                  modified_at(keys.request, snapshot.request_revision)};
  return txn;
}

// Positions decide among those that are in sync, or among all if none is.
bool depends_on_outdated_position(const Snapshot& snapshot, const Memory& memory,
                                  const Entry& own) {
  std::vector<const Entry*> rivals{&own};
  for (std::size_t i = 1; i < snapshot.queue.size(); ++i) {
    const std::optional<Entry>& entry = snapshot.queue[i].entry;
    if (entry && entry->hindrance.empty()) rivals.push_back(&*entry);
  }
  const auto is_out_of_sync = [&](const Entry* entry) { return !is_in_sync(memory, *entry); };
  if (!std::ranges::all_of(rivals, is_out_of_sync)) std::erase_if(rivals, is_out_of_sync);
  return rivals.size() > 1 && std::ranges::any_of(rivals, &Entry::is_outdated);
}

}  // namespace

const Place* obstacle_before(const Snapshot& snapshot, std::string_view key) {
  for (const Place& place : snapshot.queue) {
    const bool is_last = place.kv.key == key;
    // A foreign candidate can be given the turn: nothing is asked of it, and it loses nothing.
    if (is_last && &place != snapshot.head()) break;
    if (!is_native(place)) return &place;
    if (is_last) break;
  }
  return nullptr;
}

bool has_followed(const Memory& memory, const Entry& entry) {
  const Term* last = memory.last_promoted();
  if (!entry.must_follow || last == nullptr || entry.synced == last->id) return true;
  // It may have led that term with an earlier release, which has no candidate ids.
  return last->candidate.empty()
             ? last->leader == entry.process.label && last->host == entry.process.host
             : last->candidate == entry.candidate;
}

bool is_in_sync(const Memory& memory, const Entry& entry) {
  if (has_followed(memory, entry) || CONCLAVE_PLANTED(everybody_is_in_sync)) return true;
  const Term* last = memory.last_promoted();
  if (last->has_ended() || entry.failed == last->id) return false;
  const Term* before = memory.last_promoted(1);
  return entry.synced == (before != nullptr ? before->id : kBeforeAnyTerm) &&
         (before == nullptr || before->candidate != entry.candidate);
}

Standing Standing::of(const Memory& memory, const Entry& entry) {
  return {is_in_sync(memory, entry), entry.current_rank(),
          !entry.follow_runs || CONCLAVE_PLANTED(ignores_running_follow_hook)};
}

const Entry* better_absentee(const Snapshot& snapshot, const Memory& memory,
                             const std::map<std::string, Entry>& records, const Entry& own,
                             bool positions_move) {
  if (CONCLAVE_PLANTED(waits_for_nobody)) return nullptr;
  const Term* last = memory.last_promoted();
  const Entry* best = nullptr;
  Standing highest{is_in_sync(memory, own), own.current_rank()};
  for (const auto& [candidate, record] : records) {
    if (candidate == own.candidate || record.never_leads) continue;
    const Entry* running = snapshot.entry_of(candidate);
    const bool has_led = last != nullptr && last->candidate == candidate;
    Standing standing{is_in_sync(memory, record), record.position};
    if (running != nullptr && running->is_fit() && !running->is_unread) {
      const bool is_queued = snapshot.place_of(running->key) != nullptr;
      // One that is just leaving or entering the queue still says that it waits, and so could not
      // be given the turn yet.
      if ((is_queued && !running->waits_for_better()) || running->is_held_by_max_lag()) continue;
      standing.rank = running->rank;
    } else if (has_led && positions_move && !last->demoted) {
      return &record;
    }
    if (record.is_outdated && standing.in_sync && (positions_move || !has_led)) return &record;
    if (standing <= highest) continue;
    best = &record;
    highest = standing;
  }
  return best;
}

bool is_choice_open(const Snapshot& snapshot, const Memory& memory, const Entry& own) {
  if (depends_on_outdated_position(snapshot, memory, own)) return true;
  const TermId ended = memory.vacant_after();
  const Term* last = memory.last_promoted();
  const auto is_unheard = [&](const Entry& entry) {
    // It knows of a term that the store has lost, and is about to write that term back.
    if (own.max_lag && entry.seen != 0 && memory.find(entry.seen) == nullptr) return true;
    if (!own.max_lag || !entry.max_lag || ended == 0 || entry.read_after == ended) return false;
    // The last leader's final position raises the mark, even if that leader is not coming back.
    const bool has_led = last != nullptr && last->candidate == entry.candidate;
    return (has_led || (entry.is_fit() && is_in_sync(memory, entry))) &&
           !CONCLAVE_PLANTED(chooses_by_old_positions);
  };
  const auto is_coming = [&](const Entry& entry) {
    return (entry.is_new || (own.max_lag && entry.max_lag)) &&
           (entry.hindrance.empty() || entry.waits_for_better()) &&
           Standing::of(memory, entry) > Standing::of(memory, own);
  };
  for (std::size_t i = 1; i < snapshot.queue.size(); ++i) {
    const std::optional<Entry>& entry = snapshot.queue[i].entry;
    if (entry && is_unheard(*entry)) return true;
  }
  return std::ranges::any_of(snapshot.ineligible, is_unheard) ||
         std::ranges::any_of(snapshot.ineligible, is_coming);
}

const Place* better_than(const Snapshot& snapshot, const Memory& memory,
                         std::optional<Standing> standing) {
  if (CONCLAVE_PLANTED(ignores_priority)) return nullptr;
  const Place* best = nullptr;
  for (std::size_t i = 1; i < snapshot.queue.size() && is_native(snapshot.queue[i]); ++i) {
    const std::optional<Entry>& entry = snapshot.queue[i].entry;
    if (!entry || !entry->hindrance.empty() || Standing::of(memory, *entry) <= standing) continue;
    best = &snapshot.queue[i];
    standing = Standing::of(memory, *entry);
  }
  return best;
}

Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
                Signal request) {
  request.key = snapshot.queue.front().kv.key;
  request.to = successor.kv.key;
  Txn txn = while_unchanged(keys, snapshot, successor);
  txn.success.emplace_back(Put{.key = keys.request, .value = request.encode()});
  return txn;
}

Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal) {
  Txn txn = while_unchanged(keys, snapshot, successor);
  const std::ptrdiff_t between = &successor - snapshot.queue.data() - 1;
  for (std::ptrdiff_t i = 1; i <= std::min(between, kDisplacedAtOnceMax); ++i) {
    txn.success.emplace_back(Delete{.key = snapshot.queue[static_cast<std::size_t>(i)].kv.key});
  }
  if (between > kDisplacedAtOnceMax) return txn;
  txn.success.emplace_back(Delete{.key = snapshot.queue.front().kv.key});
  if (signal) {
    txn.success.emplace_back(Delete{.key = keys.request});
    signal->to = successor.kv.key;
    txn.success.emplace_back(Put{.key = keys.given, .value = signal->given().encode()});
  }
  return txn;
}

std::optional<Signal> Preemption::consider(Instant now, const Snapshot& snapshot,
                                           const std::string& key) {
  ask_at_ = Instant::max();
  const Place* own = snapshot.find(key);
  const Place* leader = snapshot.acting_leader();
  if (own == nullptr || leader == nullptr || own == leader || !own->entry || !leader->entry ||
      !snapshot.ready || leader->entry->is_outdated ||
      (own->entry->is_outdated && !CONCLAVE_PLANTED(preempts_out_of_sync))) {
    higher_since_.reset();
    return std::nullopt;
  }
  if (std::exchange(leader_, leader->kv.key) != leader->kv.key) {
    lower_since_.reset();
    higher_since_.reset();
    was_calm_ = false;
  }
  if (own->entry->rank <= leader->entry->rank) {
    if (!lower_since_) lower_since_ = now;
    higher_since_.reset();
    return std::nullopt;
  }
  if (lower_since_ && now - *lower_since_ >= kCalm) was_calm_ = true;
  lower_since_.reset();
  const Instant higher_since = higher_since_.value_or(now);
  higher_since_ = higher_since;

  if (barred_ || obstacle_before(snapshot, key) != nullptr) return std::nullopt;
  if (snapshot.ready->by_operator && !CONCLAVE_PLANTED(preempts_operators_choice)) {
    return std::nullopt;
  }
  if (snapshot.request && snapshot.request->outcome != kRequestRefused) return std::nullopt;
  const bool changing = own->entry->changing || leader->entry->changing;
  const std::int64_t round = (was_calm_ ? 0 : snapshot.ready->round) + (changing ? 1 : 0);
  if (round > kRoundsMax && !CONCLAVE_PLANTED(preempts_without_end)) return std::nullopt;
  const Instant due = higher_since + std::max(penalty_, changing ? patience_ : Duration(0));
  if (now >= due) return Signal{.round = round};
  ask_at_ = due;
  return std::nullopt;
}

void Preemption::on_promoted(Instant now) {
  barred_ = false;
  promoted_at_ = now;
}

void Preemption::on_broken_term(Instant now) {
  if (promoted_at_ && now - *promoted_at_ >= kCalm) penalties_.reset();
  promoted_at_.reset();
  penalty_ = penalties_.next();
}

}  // namespace conclave::election
