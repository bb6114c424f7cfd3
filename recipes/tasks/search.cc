#include "conclave/tasks/search.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/machine/store_timer.h"
#include "conclave/session/key_part.h"

namespace conclave::tasks {
namespace {

using Kind = Finding::Kind;
using session::hex16;

// The order of the reads in request().
enum SearchRead : std::uint8_t { kState, kStarted, kClaims, kRetries, kFarRetries, kWaiting };

// A transaction may have 128 operations, of which a move needs three.
constexpr std::size_t kMostMoves = 40;
// The window narrows when it has more waiting tasks than this.
constexpr std::int64_t kFullWindow = 400;
constexpr std::uint64_t kWidestWindow = 4096;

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
  return {.success = {
              read_prefix(keys_.state()), read_slots(keys_.started()), read_slots(keys_.claim()),
              first_of(keys_.retry(), reads_all_ ? end : keys_.retry(not_due)),
              // No pause is this long, so one of the two clocks is wrong. Such a task is due.
              first_of(keys_.retry(not_due + 2 * kLongestPause.count()), end),
              first_of(keys_.waiting(hex16(window_begin_)), window_end)}};
}

Finding Search::read(const TxnResult& answer, std::int64_t wall_ms) {
  const bool has_listed_started = std::exchange(lists_started_, false);
  const bool has_read_all = std::exchange(reads_all_, false);
  const GetResult& state = read_at(answer, kState);
  const std::int64_t running = read_at(answer, kClaims).count;
  if (read_at(answer, kStarted).count > running) {
    if (has_listed_started) return move_dead_tasks(answer, wall_ms);
    lists_started_ = true;
    return {Kind::read_again};
  }
  if (std::optional<Finding> tidy = forget_old_ids(state)) return *std::move(tidy);

  const std::int64_t limit = number_in(key_in(state, keys_.limit()));
  const bool may_start =
      number_in(key_in(state, keys_.paused())) == 0 && (limit <= 0 || running < limit);
  if (!may_start && running > 0) return {Kind::wait};

  const KeyValue& retry = key_at(answer, kRetries);
  const std::int64_t pause_ms = Record::of(retry).due_ms() - std::max(wall_ms, kDueAtOnce);
  const KeyValue* next =
      retry.version != 0 && pause_ms <= 0 ? &retry : &key_at(answer, kFarRetries);
  if (next->version == 0) {
    move_window(state, read_at(answer, kWaiting), has_read_all);
    if (window_begin_ > hints_.head) return {Kind::read_again};
    next = &key_at(answer, kWaiting);
  }
  if (next->version != 0) return may_start ? start(*next, state) : Finding{Kind::wait};

  if (!has_read_all) {
    reads_all_ = window_begin_ == hints_.head;
    return {Kind::read_again};
  }
  if (retry.version != 0) return {.kind = Kind::wait, .pause = std::chrono::milliseconds(pause_ms)};
  return {running > 0 ? Kind::wait : Kind::empty};
}

// A slot gets its claim in the transaction that starts its task, so a missing claim stays missing.
Finding Search::move_dead_tasks(const TxnResult& answer, std::int64_t wall_ms) const {
  Finding finding{Kind::tidy};
  for (const KeyValue& place : read_at(answer, kStarted).kvs) {
    Record record = Record::of(place);
    record.place = place.key.substr(keys_.root().size());
    const std::string claim = keys_.claim(place.key.substr(keys_.started().size()));
    if (key_in(read_at(answer, kClaims), claim).version != 0) continue;
    finding.txn.compares.push_back(modified_at(place.key, place.mod_revision));
    append(finding.txn.success, after_death(keys_, std::move(record), wall_ms));
    if (finding.txn.compares.size() == kMostMoves) break;
  }
  return finding;
}

std::optional<Finding> Search::forget_old_ids(const GetResult& state) const {
  const std::string generation_key = keys_.generation();
  const KeyValue& generation = key_in(state, generation_key);
  const std::int64_t starts = key_in(state, keys_.head()).version;
  const std::size_t blank = generation.value.find(' ');
  const auto began_at = leading_integer<std::int64_t>(generation.value.substr(blank + 1));
  const bool is_young = key_in(state, keys_.timer()).version != 0;
  if (is_young && generation.version != 0 && starts - bounds_.tasks < began_at) return std::nullopt;
  const int folder = number_in(generation) == 0 ? 1 : 0;
  const std::string done = keys_.done(folder);
  return Finding{
      Kind::tidy,
      {.compares = {modified_at(keys_.generation(), generation.mod_revision)},
       .success = {Delete{done, prefix_end(done)},
                   Put{keys_.generation(), std::to_string(folder) + " " + std::to_string(starts)},
                   machine::start_timer(keys_.timer(), bounds_.age)}}};
}

// Places the next window. It widens whenever it has missed the first waiting task.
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

Finding Search::start(const KeyValue& place, const GetResult& state) const {
  Finding finding{.kind = Kind::start, .task = Record::of(place)};
  finding.task.place = place.key.substr(keys_.root().size());
  const auto unchanged = [&state](const std::string& key) {
    return modified_at(key, key_in(state, key).mod_revision);
  };
  finding.txn.compares = {modified_at(place.key, place.mod_revision), unchanged(keys_.limit()),
                          unchanged(keys_.paused())};
  if (finding.task.state() != TaskState::waiting) return finding;
  // The head's version counts first attempts, and a task that has yielded may come back very often.
  if (finding.task.quick_put_backs > 0) return finding;
  finding.txn.compares.push_back(unchanged(keys_.head()));
  // A slow producer may have added a task with a lower number since the read.
  const auto number = leading_integer<std::uint64_t>(place.key.substr(keys_.waiting().size()), 16);
  finding.txn.success.emplace_back(
      Txn{.compares = {none_between(keys_.waiting(hex16(hints_.head)), place.key)},
          .success = {Put{keys_.head(), hex16(number)}}});
  return finding;
}

}  // namespace conclave::tasks
