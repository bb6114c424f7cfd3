#include "conclave/tasks/entries.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "conclave/base/text/numbers.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/tasks/batch.h"

namespace conclave::tasks {
namespace {

using session::encode_part;
using session::hex16;

constexpr std::string_view kRetryFolder = "retry/";
constexpr std::string_view kDeathReason = "its worker has died";
constexpr std::size_t kDeadSlotsMax = 32;
constexpr std::size_t kFailedByMax = 16;

enum StatusRead : std::uint8_t {
  kWaitingCount,
  kStartedCount,
  kClaimCount,
  kRetryCount,
  kFailedCount,
  kDoneCount,
  kWorkerCount,
  kStateKeys,
  kBatchKeys,
};

bool has_attempt_left(const Record& record) {
  return record.attempts <= record.retries;
}

std::string place_after_attempt(const Keys& keys, const Record& record, std::int64_t wall_ms) {
  if (!has_attempt_left(record)) return keys.failed(record.id);
  const bool is_first_death =
      record.deaths == 1 && std::ranges::count(record.dead_slots, record.slot) > 0;
  if (is_first_death) return keys.retry(kDueAfterDeath, record.order);
  return keys.retry(std::max(wall_ms + record.pause().count(), kDueAtOnce + 1), record.order);
}

}  // namespace

Keys::Keys(std::string_view name) : root_(std::string(roots::kTasks) + encode_part(name) + "/") {}

std::string Keys::name() const {
  const std::size_t begin = roots::kTasks.size();
  return session::decode_part(std::string_view(root_).substr(begin, root_.size() - begin - 1));
}

std::string Keys::task(std::string_view id) const {
  return root_ + "task/" + encode_part(id);
}
std::string Keys::payload(std::string_view id) const {
  return root_ + "payload/" + encode_part(id);
}
std::string Keys::checkpoint(std::string_view id) const {
  return root_ + "checkpoint/" + encode_part(id);
}
std::string Keys::output(std::string_view id) const {
  return root_ + "output/" + encode_part(id);
}
std::string Keys::done(int generation, std::string_view id) const {
  return root_ + "done/" + std::to_string(generation) + "/" + encode_part(id);
}
std::string Keys::retry(std::int64_t due_ms, const std::string& order) const {
  return retry() + hex16(static_cast<std::uint64_t>(due_ms)) + "/" + order;
}
std::string Keys::failed(std::string_view id) const {
  return root_ + "failed/" + encode_part(id);
}
std::string Keys::receipt(std::uint8_t stripe) const {
  return root_ + "receipt/" + hex16(stripe).substr(14);
}

std::string Keys::prefix_of(TaskState state) const {
  if (state == TaskState::waiting) return waiting();
  if (state == TaskState::running) return started();
  return state == TaskState::retrying ? retry() : failed();
}

void Record::describe(session::FieldCodec& codec) {
  codec.always("id", id);
  codec.always("order", order);
  codec.always("place", place);
  codec.if_set("attempts", attempts);
  codec.if_set("deaths", deaths);
  codec.if_set("dead_slots", dead_slots);
  codec.if_set("failed_by", failed_by);
  codec.if_set("reason", reason);
  codec.if_set("has_output", has_output);
  codec.if_set("quick_put_backs", quick_requeues);
  codec.if_set("slot", slot);
  if (slot.empty()) return;
  codec.always("host", worker.host);
  codec.always("pid", worker.pid);
  codec.always("label", worker.label);
  codec.always("since_ms", worker.since_ms);
  codec.always("retries", retries);
  codec.always("retry_pause_ms", retry_pause);
}

Record Record::of(const KeyValue& kv) {
  return session::decode_record<Record>(session::Fields::of(kv.value));
}

TaskState Record::state() const {
  if (place.starts_with("waiting/")) return TaskState::waiting;
  if (place.starts_with("started/")) return TaskState::running;
  return place.starts_with(kRetryFolder) ? TaskState::retrying : TaskState::failed;
}

std::int64_t Record::due_ms() const {
  if (state() != TaskState::retrying) return 0;
  return leading_integer<std::int64_t>(place.substr(kRetryFolder.size()), 16);
}

std::chrono::milliseconds Record::pause() const {
  // After 22 doublings even 1 ms exceeds kLongestPause, so stop there to avoid an overflow.
  const std::int64_t doublings = std::clamp<std::int64_t>(attempts - 1, 0, 22);
  return std::min(std::min(retry_pause, kLongestPause) * (1 << doublings), kLongestPause);
}

std::string name_of_worker(const HolderInfo& worker) {
  return worker.host + ":" + std::to_string(worker.pid);
}

std::vector<Op> move_to(const Keys& keys, Record record, const std::string& key) {
  const std::string former = std::exchange(record.place, key.substr(keys.root().size()));
  std::vector<Op> ops;
  if (!former.empty() && former != record.place) ops.emplace_back(Delete{keys.root() + former});
  const std::string value = session::encode_record(record);
  ops.emplace_back(Put{.key = keys.task(record.id), .value = value});
  ops.emplace_back(Put{.key = key, .value = value});
  return ops;
}

std::vector<Op> erase(const Keys& keys, const Record& record) {
  std::vector<Op> ops{Delete{keys.task(record.id)}, Delete{keys.root() + record.place},
                      Delete{keys.payload(record.id)}, Delete{keys.checkpoint(record.id)}};
  if (record.state() == TaskState::running) ops.emplace_back(Delete{keys.claim(record.slot)});
  if (record.has_output) ops.emplace_back(Delete{keys.output(record.id)});
  return ops;
}

std::vector<Op> after_failure(const Keys& keys, Record record, std::string reason,
                              std::string output, std::int64_t wall_ms) {
  record.reason = std::move(reason);
  std::erase(record.failed_by, name_of_worker(record.worker));
  if (record.failed_by.size() >= kFailedByMax) record.failed_by.erase(record.failed_by.begin());
  record.failed_by.push_back(name_of_worker(record.worker));
  record.quick_requeues = 0;
  const bool had_output = std::exchange(record.has_output, !output.empty());
  std::vector<Op> ops = move_to(keys, record, place_after_attempt(keys, record, wall_ms));
  if (record.has_output) {
    ops.emplace_back(Put{keys.output(record.id), std::move(output)});
  } else if (had_output) {
    ops.emplace_back(Delete{keys.output(record.id)});
  }
  return ops;
}

std::vector<Op> after_death(const Keys& keys, Record record, std::int64_t wall_ms) {
  record.reason = kDeathReason;
  record.has_output = false;
  record.quick_requeues = 0;
  if (record.dead_slots.size() >= kDeadSlotsMax) {
    record.dead_slots.erase(record.dead_slots.begin());
  }
  record.dead_slots.push_back(record.slot);
  ++record.deaths;
  const std::string place = place_after_attempt(keys, record, wall_ms);
  return move_to(keys, std::move(record), place);
}

std::vector<Op> after_giving_back(const Keys& keys, Record record, const std::string& slot,
                                  std::int64_t wall_ms) {
  const bool still_runs = record.state() == TaskState::running && record.slot == slot;
  if (!still_runs) {
    if (std::erase(record.dead_slots, slot) == 0) return {};
    if (--record.deaths == 0 && record.reason == kDeathReason) record.reason.clear();
  }
  --record.attempts;
  const bool is_revived = record.state() == TaskState::failed && has_attempt_left(record);
  std::string place = keys.root() + record.place;
  if (still_runs || is_revived) {
    // If another worker has run the task since, that later attempt decides when the retry is due.
    place = record.slot == slot ? keys.retry(kDueAtOnce, record.order)
                                : place_after_attempt(keys, record, wall_ms);
  }
  return move_to(keys, std::move(record), place);
}

// The key includes the fence, so tasks that yield with the same `number` sort by their start order.
std::vector<Op> after_yielding(const Keys& keys, Record record, std::int64_t number, Fence fence) {
  --record.attempts;
  const std::string prefix = hex16(static_cast<std::uint64_t>(number));
  record.order = prefix + "-" + hex16(static_cast<std::uint64_t>(fence.revision)) + "-00";
  std::vector<Op> ops = move_to(keys, record, keys.waiting(record.order));
  ops.emplace_back(lower_head(keys, prefix));
  return ops;
}

Txn lower_head(const Keys& keys, const std::string& number) {
  return {.compares = {{.key = keys.head(),
                        .target = Compare::Target::value,
                        .relation = Compare::Relation::greater,
                        .value = number}},
          .success = {Put{keys.head(), number}}};
}

Txn retry_txn(const Keys& keys, const KeyValue& kv) {
  Record record = Record::of(kv);
  record.attempts = record.deaths = record.quick_requeues = 0;
  record.dead_slots.clear();
  record.failed_by.clear();
  return {.compares = {modified_at(kv.key, kv.mod_revision)},
          .success = move_to(keys, record, keys.retry(kDueAtOnce, record.order))};
}

Txn remove_txn(const Keys& keys, const KeyValue& kv) {
  Record record = Record::of(kv);
  // after_death() clears `has_output` but leaves the output key, so delete it after any failure.
  record.has_output = record.has_output || !record.reason.empty();
  return {.compares = {modified_at(kv.key, kv.mod_revision)}, .success = erase(keys, record)};
}

Txn status_txn(const Keys& keys) {
  return {.success = {count_prefix(keys.waiting()), count_prefix(keys.started()),
                      count_prefix(keys.claim()), count_prefix(keys.retry()),
                      count_prefix(keys.failed()), count_prefix(keys.root() + "done/"),
                      count_prefix(keys.worker()), read_prefix(keys.state()),
                      read_prefix(keys.batch())}};
}

// A worker writes `limit` and `worker_limit` in one Txn, whereas an operator writes only `limit`.
bool is_limit_from_worker(const Keys& keys, const GetResult& state) {
  const std::int64_t marked_at = key_in(state, keys.worker_limit()).mod_revision;
  return marked_at != 0 && marked_at == key_in(state, keys.limit()).mod_revision;
}

TaskQueueStatus status_of(const Keys& keys, const TxnResult& response) {
  const auto count = [&response](StatusRead index) { return read_at(response, index).count; };
  const GetResult& state = read_at(response, kStateKeys);
  const std::int64_t running = std::min(count(kStartedCount), count(kClaimCount));
  TaskQueueStatus status{.waiting = count(kWaitingCount),
                         .running = running,
                         .abandoned = count(kStartedCount) - running,
                         .retrying = count(kRetryCount),
                         .failed = count(kFailedCount),
                         .done = count(kDoneCount),
                         .workers = count(kWorkerCount),
                         .limit = number_in(key_in(state, keys.limit())),
                         .paused = number_in(key_in(state, keys.paused())) != 0,
                         .exists = !state.kvs.empty() || count(kWorkerCount) > 0,
                         .revision = response.revision,
                         .is_limit_from_worker = is_limit_from_worker(keys, state)};
  status.finished =
      finished_in_batch(keys, read_at(response, kBatchKeys), key_in(state, keys.tail()),
                        status.unfinished() + status.failed);
  return status;
}

TaskInfo info_of(const Record& record) {
  return {.id = record.id,
          .state = record.state(),
          .attempts = record.attempts,
          .reason = record.reason,
          .worker = record.worker,
          .due_ms = record.due_ms() > kDueAtOnce ? record.due_ms() : 0,
          .position = record.place};
}

Result<void> check_name(std::string_view name) {
  return session::check_part("the name of a task queue", name);
}

Compare none_between(std::string key, std::string range_end) {
  return {.key = std::move(key), .range_end = std::move(range_end)};
}

std::int64_t number_in(const KeyValue& kv) {
  return leading_integer<std::int64_t>(kv.value);
}

void append(std::vector<Op>& ops, std::vector<Op> more) {
  std::ranges::move(more, std::back_inserter(ops));
}

}  // namespace conclave::tasks
