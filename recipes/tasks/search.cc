#include "conclave/tasks/search.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/machine/store_timer.h"
#include "conclave/session/key_part.h"

namespace conclave::tasks {
namespace {

using Kind = SearchResult::Kind;
using session::hex16;

enum SearchRead : std::uint8_t { kState, kStarted, kClaims, kRetries, kFarRetries, kWaiting };
constexpr std::size_t kWorkers = kWaiting + 1;  // this read is sent only with `reads_workers_`

// A transaction may have 128 operations, and moving one task takes three.
constexpr std::size_t kMovesMax = 40;
// If a search finds more waiting tasks than this, the next search reads a range half as wide.
constexpr std::int64_t kFullWindow = 400;
constexpr std::uint64_t kWidestWindow = 4096;

// Returns the baseline for forget_old_ids(). The version of `state/head` minus this baseline is the
// number of tasks started since the queue last deleted old ids of finished tasks.
std::int64_t start_of(const KeyValue& generation) {
  return leading_integer<std::int64_t>(generation.value.substr(generation.value.find(' ') + 1));
}

Put put_generation(const Keys& keys, std::int64_t folder, std::int64_t start) {
  return {keys.generation(), formatted("{} {}", folder, start)};
}

Compare unchanged(const GetResult& state, const std::string& key) {
  return modified_at(key, key_in(state, key).mod_revision);
}

}  // namespace

Txn Search::request(std::int64_t wall_ms) {
  window_begin_ = hints_.head;
  const auto first_of = [](std::string key, std::string end) {
    return Get{.key = std::move(key), .range_end = std::move(end), .limit = 1};
  };
  const auto read_slots = lists_started_ ? read_prefix : count_prefix;
  const std::int64_t not_due = std::max(wall_ms, kDueAtOnce) + 1;
  const std::string end = prefix_end(keys_.retry());
  const std::string window_end =
      reads_all_ ? prefix_end(keys_.waiting()) : keys_.waiting(hex16(window_begin_ + hints_.width));
  Get waiting = first_of(keys_.waiting(hex16(window_begin_)), window_end);
  if (!hints_.group_nonces.empty()) waiting.limit = kGroupMax;
  Get retries = first_of(keys_.retry(), reads_all_ ? end : keys_.retry(not_due));
  if (reads_workers_) retries.limit = 100;  // we may leave some retries to other workers
  Txn txn{.success = {
              read_prefix(keys_.state()), read_slots(keys_.started()), read_slots(keys_.claim()),
              std::move(retries),
              // A due time this far ahead comes from a wrong clock, so treat the task as due.
              first_of(keys_.retry(not_due + 2 * kLongestPause.count()), end), std::move(waiting)}};
  if (reads_workers_) txn.success.emplace_back(read_prefix(keys_.worker()));
  return txn;
}

SearchResult Search::read(const TxnResult& response, std::int64_t wall_ms, Instant now) {
  const bool has_listed_started = std::exchange(lists_started_, reads_workers_);
  const bool has_read_all = std::exchange(reads_all_, false);
  const GetResult& state = read_at(response, kState);
  const std::int64_t running = read_at(response, kClaims).count;
  if (read_at(response, kStarted).count > running) {
    if (has_listed_started) return move_dead_tasks(response, wall_ms);
    lists_started_ = true;
    return {Kind::read_again};
  }
  if (std::optional<SearchResult> tidy = forget_old_ids(state)) return *std::move(tidy);

  const Record retry = Record::of(key_at(response, kRetries));
  const std::int64_t pause_ms = retry.due_ms() - std::max(wall_ms, kDueAtOnce);
  Restraint& restraint = hints_.restraint;
  if (reads_workers_) {
    restraint.look(read_at(response, kStarted).kvs, pause_ms > 0 ? "" : retry.place, now);
  } else if (is_restrained_ &&
             (restraint.failures > 0 || Restraint::nearness(retry, restraint.self) > 0)) {
    reads_workers_ = lists_started_ = true;
    return {Kind::read_again};
  }

  const std::int64_t limit = number_in(key_in(state, keys_.limit()));
  const bool may_start =
      number_in(key_in(state, keys_.paused())) == 0 && (limit <= 0 || running < limit);
  if (!may_start && running > 0) return {Kind::wait};

  std::span<const KeyValue> places = next_retry(response, wall_ms, now);
  if (places.empty()) {
    move_window(state, read_at(response, kWaiting), has_read_all);
    if (window_begin_ > hints_.head) return {Kind::read_again};
    places = read_at(response, kWaiting).kvs;
  }
  if (!places.empty()) {
    if (!may_start) return {Kind::wait};
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(
        reads_workers_ ? restraint.pause_left(read_at(response, kWorkers).kvs, now) : 0ms);
    if (pause > 0ms) return {.kind = pause > 500ms ? Kind::step_back : Kind::wait, .pause = pause};
    std::size_t others = std::min(places.size() - 1, hints_.group_nonces.size());
    if (limit > 0) others = std::min(others, static_cast<std::size_t>(limit - running - 1));
    return start(places.first(1 + others), state);
  }

  if (!has_read_all) {
    reads_all_ = window_begin_ == hints_.head;
    return {Kind::read_again};
  }
  if (retry.id.empty()) return {running > 0 ? Kind::wait : Kind::empty};
  return {.kind = pause_ms > 0 ? Kind::wait : Kind::step_back, .pause = pause_ms * 1ms};
}

// Returns the first retry that is due and that this worker does not leave to others, or none.
std::span<const KeyValue> Search::next_retry(const TxnResult& response, std::int64_t wall_ms,
                                             Instant now) const {
  for (const KeyValue& place : read_at(response, kRetries).kvs) {
    const Record task = Record::of(place);
    if (task.due_ms() > std::max(wall_ms, kDueAtOnce)) break;
    if (!reads_workers_ || task.due_ms() <= kDueAtOnce ||
        !hints_.restraint.leaves(task, read_at(response, kWorkers).kvs, now, wall_ms))
      return {&place, 1};
  }
  return read_at(response, kFarRetries).kvs;
}

// Requeues or fails the started tasks that have no claim key, because their workers have died. The
// transaction need not check the claim keys, because a deleted claim key never comes back.
SearchResult Search::move_dead_tasks(const TxnResult& response, std::int64_t wall_ms) const {
  SearchResult found{Kind::tidy};
  for (const KeyValue& place : read_at(response, kStarted).kvs) {
    Record record = Record::of(place);
    record.place = place.key.substr(keys_.root().size());
    const std::string claim = keys_.claim(place.key.substr(keys_.started().size()));
    if (key_in(read_at(response, kClaims), claim).version != 0) continue;
    found.txn.compares.push_back(modified_at(place.key, place.mod_revision));
    append(found.txn.success, after_death(keys_, std::move(record), wall_ms));
    if (found.txn.compares.size() == kMovesMax) break;
  }
  return found;
}

std::optional<SearchResult> Search::forget_old_ids(const GetResult& state) const {
  const std::string generation_key = keys_.generation();
  const KeyValue& generation = key_in(state, generation_key);
  const std::int64_t starts = key_in(state, keys_.head()).version;
  const std::int64_t began_at = start_of(generation);
  const bool is_young = key_in(state, keys_.timer()).version != 0;
  if (is_young && generation.version != 0 && starts - bounds_.tasks < began_at) return std::nullopt;
  const int folder = number_in(generation) == 0 ? 1 : 0;
  const std::string done = keys_.done(folder);
  return SearchResult{
      Kind::tidy,
      {.compares = {modified_at(keys_.generation(), generation.mod_revision)},
       .success = {Delete{done, prefix_end(done)}, put_generation(keys_, folder, starts),
                   machine::start_timer(keys_.timer(), bounds_.age)}}};
}

void Search::move_window(const GetResult& state, const GetResult& waiting, bool has_read_all) {
  const auto head = leading_integer<std::uint64_t>(key_in(state, keys_.head()).value, 16);
  const std::uint64_t end = window_begin_ + hints_.width;
  const bool has_missed =
      waiting.kvs.empty() ? head >= end : waiting.kvs.front().key >= keys_.waiting(hex16(end));
  if (has_missed) {
    hints_.width = std::min(2 * hints_.width, kWidestWindow);
  } else if (!has_read_all && waiting.count > kFullWindow) {
    hints_.width = std::max<std::uint64_t>(hints_.width / 2, 2);
  }
  hints_.head = head;
}

// Plans the start of the tasks in `places`: either one retry, or consecutive waiting tasks.
SearchResult Search::start(std::span<const KeyValue> places, const GetResult& state) {
  SearchResult found{.kind = Kind::start};
  std::vector<Compare>& compares = found.txn.compares;
  for (const KeyValue& place : places) {
    Record task = Record::of(place);
    task.place = place.key.substr(keys_.root().size());
    if (!found.tasks.empty()) {
      // Tasks that start together may share a fence. Start a task alone if it was just requeued,
      // because after_yielding() may then need a unique fence to build the task's new key.
      if (task.quick_requeues > 0 || found.tasks.front().quick_requeues > 0) break;
      // Check that no task was added between the previous task and this one. Searches begin at
      // state/head, which we are about to raise, so they could miss the added task.
      compares.push_back(none_between(keys_.root() + found.tasks.back().place + '\0', place.key));
    }
    compares.push_back(modified_at(place.key, place.mod_revision));
    found.tasks.push_back(std::move(task));
  }
  compares.insert(compares.end(),
                  {unchanged(state, keys_.limit()), unchanged(state, keys_.paused())});
  // Each write of state/head counts a task start. A requeued task was counted already, so skip it.
  const Record& first = found.tasks.front();
  if (first.state() == TaskState::waiting && first.quick_requeues == 0) raise_head(found, state);
  return found;
}

void Search::raise_head(SearchResult& found, const GetResult& state) {
  Txn& txn = found.txn;
  txn.compares.push_back(unchanged(state, keys_.head()));
  // Searches begin at state/head, so do not raise it past a task that was added since our read.
  const std::string first_place = keys_.root() + found.tasks.front().place;
  const auto number = leading_integer<std::uint64_t>(found.tasks.back().order, 16);
  txn.success.emplace_back(
      Txn{.compares = {none_between(keys_.waiting(hex16(hints_.head)), first_place)},
          .success = {Put{keys_.head(), hex16(number)}}});
  if (found.tasks.size() == 1) return;
  hints_.head = number;
  // The queue counts started tasks by subtracting a baseline from the version of the head key. This
  // Txn starts N tasks but raises that version by only 1, so lower the baseline by N - 1.
  const std::string generation_key = keys_.generation();
  const KeyValue& generation = key_in(state, generation_key);
  const std::int64_t start = start_of(generation) - (std::ssize(found.tasks) - 1);
  txn.compares.push_back(unchanged(state, generation_key));
  txn.success.emplace_back(put_generation(keys_, number_in(generation), start));
}

}  // namespace conclave::tasks
