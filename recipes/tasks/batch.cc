#include "conclave/tasks/batch.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::tasks {
namespace {

enum StartRead : std::uint8_t { kCounts, kHead, kRunningTasks, kWaitingTasks, kRetrying, kFailed };

std::string added_prefix(const Keys& keys) {
  return keys.batch() + "added/";
}
std::string removed_prefix(const Keys& keys) {
  return keys.batch() + "removed/";
}

struct Tally {
  std::int64_t tasks = 0;
  std::int64_t transactions = 0;
  std::int64_t last_revision = 0;
};

Tally tally_of(const GetResult& counts, const std::string& prefix) {
  Tally tally;
  for (const KeyValue& kv : counts.kvs) {
    if (!kv.key.starts_with(prefix)) continue;
    const std::string_view number = std::string_view(kv.key).substr(prefix.size());
    tally.tasks += kv.version * leading_integer<std::int16_t>(number);
    tally.transactions += kv.version;
    tally.last_revision = std::max(tally.last_revision, kv.mod_revision);
  }
  return tally;
}

// Totals since the queue was created. `batch/start` stores their values at the start of the batch.
struct Totals {
  std::int64_t finished = 0;
  std::int64_t uncounted = 0;  // transactions that have added tasks without counting them

  void describe(session::FieldCodec& codec) {
    codec.always_unbounded("finished", finished);
    codec.always_unbounded("uncounted", uncounted);
  }
};

Totals totals_of(const Keys& keys, const GetResult& counts, const KeyValue& tail,
                 std::int64_t queued) {
  const Tally added = tally_of(counts, added_prefix(keys));
  return {.finished = added.tasks - tally_of(counts, removed_prefix(keys)).tasks - queued,
          .uncounted = tail.version - added.transactions};
}

}  // namespace

std::string mark_key(const Keys& keys) {
  return keys.batch() + "start";
}

Put count_added(const Keys& keys, std::int64_t tasks) {
  return {.key = added_prefix(keys) + std::to_string(tasks)};
}

Put count_removed(const Keys& keys, std::int64_t tasks) {
  return {.key = removed_prefix(keys) + std::to_string(tasks)};
}

Delete forget_counts(const Keys& keys) {
  return {added_prefix(keys), prefix_end(added_prefix(keys))};
}

std::optional<std::int64_t> finished_in_batch(const Keys& keys, const GetResult& counts,
                                              const KeyValue& tail, std::int64_t queued) {
  const Totals now = totals_of(keys, counts, tail, queued);
  const auto start =
      session::decode_record<Totals>(session::Fields::of(key_in(counts, mark_key(keys)).value));
  if (now.uncounted != start.uncounted || now.finished < start.finished) return std::nullopt;
  return now.finished - start.finished;
}

void BatchStart::add_reads(const Keys& keys, std::vector<Op>& reads) {
  if (step_ == Step::answered) return;
  first_read_ = reads.size();
  append(reads, {read_prefix(keys.batch()), Get{keys.head()}, count_prefix(keys.started())});
  if (step_ != Step::count_tasks) return;
  // No task waits below state/head. Start there, so that etcd does not scan old, deleted keys.
  Get waiting = count_prefix(keys.waiting());
  waiting.key = keys.waiting(session::hex16(head_));
  append(reads, {waiting, count_prefix(keys.retry()), count_prefix(keys.failed())});
}

bool BatchStart::read(const Keys& keys, const TxnResult& response, const KeyValue& tail) {
  if (step_ == Step::answered) return true;
  const auto result = [&](StartRead index) -> const GetResult& {
    return read_at(response, first_read_ + index);
  };
  const bool has_counted = std::exchange(step_, Step::answered) == Step::count_tasks;
  // A new batch begins only if the queue is idle, so stop here if a task is running. Also stop if
  // the queue is new: its totals are 0, which is what a missing `batch/start` key means.
  if (tail.version == 0 || result(kRunningTasks).count > 0) return true;
  const auto head = leading_integer<std::uint64_t>(key_at(response, first_read_ + kHead).value, 16);
  if (has_counted) {
    // The queue is not idle if tasks wait, or if a producer has lowered state/head to add tasks.
    if (head < head_ || result(kWaitingTasks).count + result(kRetrying).count > 0) return true;
    const Totals totals = totals_of(keys, result(kCounts), tail, result(kFailed).count);
    mark_ = Put{mark_key(keys), session::encode_record(totals)};
    return true;
  }
  // Counting the waiting tasks is slow, so skip the count if tasks are sure to be waiting. Tasks
  // are waiting if state/head is still behind the newest tasks, and no task can have been removed.
  const auto last = session::Fields::of(tail.value).bounded_number(kLastNumber);
  const bool may_be_removed =
      tally_of(result(kCounts), removed_prefix(keys)).last_revision > tail.mod_revision ||
      tally_of(result(kCounts), added_prefix(keys)).transactions == 0;
  if (head < static_cast<std::uint64_t>(last) && !may_be_removed) return true;
  step_ = Step::count_tasks;
  head_ = head;
  return false;
}

void BatchStart::end() {
  step_ = Step::answered;
  mark_.reset();
}

}  // namespace conclave::tasks
