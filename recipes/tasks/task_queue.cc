#include "conclave/tasks/task_queue.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <set>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/stop.h"
#include "conclave/base/text/format.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/batch.h"
#include "conclave/tasks/entries.h"

namespace conclave {
namespace {

using tasks::Keys;
using tasks::Record;
using Change = Txn (*)(const Keys&, const KeyValue&);

constexpr std::int64_t kChangesPerTxn = 99;  // remove_tasks() adds one operation
constexpr std::int64_t kKeysPerRead = 1000;
constexpr Duration kStatusInterval = std::chrono::milliseconds(500);
// Roughly the maximum number of keys-only reads. Each is slow, as etcd scans the remaining range.
constexpr std::int64_t kWideReads = 16;
constexpr std::int64_t kNamesMin = 2000;

// Passes all keys below `prefix` to `visit`, in order and up to `page_size` at a time. Blocks, and
// stops at the first error. Each page is a separate read, so concurrently added keys may be missed.
//
// etcd scans a whole range even if the read has a limit, so reading each page up to the end of the
// prefix would take quadratic time. This function first reads the names of many keys at once, and
// uses them to give each page a narrow range.
Result<void> for_each_page(Store& store, const std::string& prefix, std::int64_t page_size,
                           const std::function<Result<void>(const std::vector<KeyValue>&)>& visit) {
  Get page{.key = prefix, .limit = page_size};
  const auto visit_up_to = [&](const KeyValue& last) -> Result<void> {
    page.range_end = last.key + '\0';
    while (page.key < page.range_end) {
      const Result<GetResult> read = session::read(store, page);
      if (!read) return read.error();
      page.key = read->more ? read->kvs.back().key + '\0' : page.range_end;
      if (read->kvs.empty()) continue;
      if (Result<void> visited = visit(read->kvs); !visited) return visited;
    }
    return {};
  };
  Get names{.range_end = prefix_end(prefix), .limit = kNamesMin, .keys_only = true};
  for (;;) {
    names.key = page.key;
    const Result<GetResult> read = session::read(store, names);
    if (!read) return read.error();
    for (std::size_t done = 0; done < read->kvs.size();) {
      done = std::min(done + static_cast<std::size_t>(page_size), read->kvs.size());
      if (Result<void> visited = visit_up_to(read->kvs[done - 1]); !visited) return visited;
    }
    if (!read->more) return {};
    names.limit = std::max(names.limit, read->count / kWideReads);
  }
}

Result<TxnResult> commit(Store& store, const std::string& name, Txn txn) {
  if (const Result<void> valid = tasks::check_name(name); !valid) return valid.error();
  return session::commit(store, std::move(txn));
}

Result<TxnResult> read_task(Store& store, const std::string& name, const std::string& id,
                            std::vector<Op> more = {}) {
  more.emplace(more.begin(), Get{.key = Keys(name).task(id)});
  Result<TxnResult> response = commit(store, name, {.success = std::move(more)});
  if (!response || key_at(*response, 0).version != 0) return response;
  return Error{Errc::not_found, formatted("the queue {} has no task {}", name, id)};
}

std::string id_in(const KeyValue& kv, const std::string& prefix) {
  return session::decode_part(std::string_view(kv.key).substr(prefix.size()));
}

Get read_page(const Keys& keys, TaskState state, std::int64_t limit, const std::string& after_key) {
  Get get = read_prefix(keys.prefix_of(state));
  get.key = std::max(get.key, after_key + '\0');
  get.limit = limit;
  return get;
}

std::vector<TaskInfo> infos_of(const Keys& keys, const std::vector<KeyValue>& records,
                               const GetResult& claims) {
  std::vector<TaskInfo> infos;
  for (const KeyValue& kv : records) {
    const Record record = Record::of(kv);
    TaskInfo& info = infos.emplace_back(tasks::info_of(record));
    info.is_abandoned =
        info.state == TaskState::running && key_in(claims, keys.claim(record.slot)).version == 0;
  }
  return infos;
}

// Uses one nested transaction per task, so that a conflict on one task does not fail the others.
Txn change_each(const Keys& keys, const std::vector<KeyValue>& records, Change change) {
  Txn txn;
  for (const KeyValue& kv : records) txn.success.emplace_back(change(keys, kv));
  return txn;
}

Result<std::int64_t> count_changed(const Result<TxnResult>& response) {
  if (!response) return response.error();
  return std::ranges::count_if(response->results, [](const OpResult& result) {
    const auto* one = std::get_if<TxnResult>(&result);
    return one != nullptr && one->succeeded;
  });
}

Result<std::int64_t> retry_tasks(Store& store, const Keys& keys,
                                 const std::vector<KeyValue>& records) {
  return count_changed(session::commit(store, change_each(keys, records, tasks::retry_txn)));
}

// Removes the tasks and counts them as removed (batch.h), so that they do not count as finished.
Result<std::int64_t> remove_tasks(Store& store, const Keys& keys,
                                  const std::vector<KeyValue>& records) {
  Txn txn = change_each(keys, records, tasks::remove_txn);
  txn.success.emplace_back(tasks::count_removed(keys, std::ssize(records)));
  Result<std::int64_t> removed = count_changed(session::commit(store, txn));
  if (!removed && machine::is_store_full(removed.error())) {
    txn.success.back() = tasks::forget_counts(keys);
    return count_changed(session::commit(store, std::move(txn)));
  }
  if (removed && *removed < std::ssize(records)) {
    const Put correction = tasks::count_removed(keys, *removed - std::ssize(records));
    if (!session::commit(store, {.success = {correction}}))
      static_cast<void>(session::commit(store, {.success = {tasks::forget_counts(keys)}}));
  }
  return removed;
}

struct Changed {
  std::int64_t tasks = 0;
  std::int64_t missed = 0;  // tasks that changed between the read and the write
};

// Applies `change` to each task below `prefix`. It makes one pass, so it ends even on a busy queue.
Result<Changed> change_all(Store& store, const std::string& name, const std::string& prefix,
                           decltype(&remove_tasks) change) {
  if (const Result<void> valid = tasks::check_name(name); !valid) return valid.error();
  Changed changed;
  const Result<void> visited = for_each_page(
      store, prefix, kChangesPerTxn, [&](const std::vector<KeyValue>& page) -> Result<void> {
        const Result<std::int64_t> count = change(store, Keys(name), page);
        if (!count) return count.error();
        changed.tasks += *count;
        changed.missed += std::ssize(page) - *count;
        return {};
      });
  if (!visited) return visited.error();
  return changed;
}

Result<void> set(Store& store, const std::string& name, std::string key, std::int64_t number) {
  const Result<TxnResult> response =
      commit(store, name, {.success = {Put{std::move(key), std::to_string(number)}}});
  if (!response) return response.error();
  return {};
}

AddReport report_of_error(std::size_t tasks, Error error) {
  const bool is_unknown = error.code == Errc::unknown_outcome;
  return {std::vector(tasks, is_unknown ? AddOutcome::unknown : AddOutcome::not_added),
          std::move(error)};
}

// Returns the report if add() can end without a request to the store.
std::optional<AddReport> settle_at_once(const std::string& name, const std::vector<NewTask>& added,
                                        const AddOptions& options) {
  Result<void> valid = tasks::check_name(name);
  if (valid) valid = tasks::check_tasks(added);
  if (valid && options.stop.stop_requested()) {
    valid = Error{Errc::cancelled, "the call was cancelled"};
  }
  if (!valid) return report_of_error(added.size(), valid.error());
  return added.empty() ? std::optional(AddReport()) : std::nullopt;
}

// Returns an error for failed tasks or an unknown queue, so that neither looks like success.
Result<TaskQueueStatus> end_of_wait(const std::string& name, const TaskQueueStatus& status,
                                    bool has_had_batch) {
  if (!status.exists && !has_had_batch) return Error{Errc::not_found, "there is no queue " + name};
  if (status.has_succeeded()) return status;
  return Error{Errc::refused, formatted("{} of the tasks of {} failed; retry or remove them",
                                        status.failed, name)};
}

}  // namespace

std::size_t AddReport::count(AddOutcome outcome) const {
  return static_cast<std::size_t>(std::ranges::count(outcomes, outcome));
}

TaskQueue::TaskQueue(Store& store, std::string name) : store_(&store), name_(std::move(name)) {}

AddReport TaskQueue::add(std::vector<NewTask> tasks, const AddOptions& options) const {
  *has_had_batch_ = true;
  if (auto report = settle_at_once(name_, tasks, options)) return *std::move(report);
  const std::size_t count = tasks.size();
  Result<AddReport> report = machine::run_operation(
      *store_,
      std::make_shared<tasks::AddMachine>(name_, std::move(tasks), options,
                                          store_->executor().now(), random_seed()),
      options.stop, std::nullopt, [](const auto&) {});
  return report ? *std::move(report) : report_of_error(count, report.error());
}

Result<AddOutcome> TaskQueue::add(std::string id, std::string payload,
                                  const AddOptions& options) const {
  const AddReport report = add(std::vector{NewTask{std::move(id), std::move(payload)}}, options);
  if (report.error) return *report.error;
  return report.outcomes.front();
}

void TaskQueue::async_add(std::vector<NewTask> tasks, AddOptions options,
                          Handler<AddReport> done) const {
  if (!store_->executor().runs_here()) return done(forked_child_error());
  *has_had_batch_ = true;
  store_->executor().post([store = store_, name = name_, added = std::move(tasks),
                           options = std::move(options), done = std::move(done)]() mutable {
    machine::mark_own_thread(store->executor());
    if (auto report = settle_at_once(name, added, options)) return done(*std::move(report));
    machine::start_txn_loop(
        *store,
        std::make_shared<tasks::AddMachine>(name, std::move(added), options,
                                            store->executor().now(), random_seed()),
        options.stop, std::move(done));
  });
}

Result<std::vector<std::string>> TaskQueue::names(Store& store) {
  return session::read_names(store, roots::kTasks);
}

Result<TaskQueueStatus> TaskQueue::status() const {
  const Keys keys(name_);
  const Result<TxnResult> response = commit(*store_, name_, tasks::status_txn(keys));
  if (!response) return response.error();
  return tasks::status_of(keys, *response);
}

Result<std::vector<TaskInfo>> TaskQueue::list(TaskState state, std::int64_t limit,
                                              const std::string& after) const {
  if (limit < 1) return Error{Errc::invalid_argument, "the limit of a list must be at least 1"};
  const Keys keys(name_);
  Txn txn{.success = {read_page(keys, state, limit, keys.root() + after)}};
  if (state == TaskState::running) txn.success.emplace_back(read_prefix(keys.claim()));
  const Result<TxnResult> response = commit(*store_, name_, std::move(txn));
  if (!response) return response.error();
  return infos_of(keys, read_at(*response, 0).kvs, read_at(*response, 1));
}

Result<std::vector<TaskInfo>> TaskQueue::list_all(TaskState state) const {
  // Running tasks must be read together with their claims. They are few, so one read is enough.
  if (state == TaskState::running) return list(state, std::numeric_limits<std::int32_t>::max());
  if (const Result<void> valid = tasks::check_name(name_); !valid) return valid.error();
  const Keys keys(name_);
  std::vector<TaskInfo> infos;
  const Result<void> visited = for_each_page(
      *store_, keys.prefix_of(state), kKeysPerRead, [&](const std::vector<KeyValue>& page) {
        std::ranges::move(infos_of(keys, page, {}), std::back_inserter(infos));
        return Result<void>();
      });
  if (!visited) return visited.error();
  return infos;
}

Result<TaskInfo> TaskQueue::find(const std::string& id) const {
  const Keys keys(name_);
  const Result<TxnResult> response = read_task(*store_, name_, id, {read_prefix(keys.claim())});
  if (!response) return response.error();
  return infos_of(keys, read_at(*response, 0).kvs, read_at(*response, 1)).front();
}

Result<TaskDetails> TaskQueue::details(const std::string& id) const {
  enum Read : std::uint8_t { kRecord, kClaims, kPayload, kCheckpoint, kOutput };
  const Keys keys(name_);
  const Result<TxnResult> response = read_task(*store_, name_, id,
                                               {read_prefix(keys.claim()), Get{keys.payload(id)},
                                                Get{keys.checkpoint(id)}, Get{keys.output(id)}});
  if (!response) return response.error();
  const KeyValue& record = key_at(*response, kRecord);
  TaskDetails details{.info = infos_of(keys, {record}, read_at(*response, kClaims)).front(),
                      .payload = key_at(*response, kPayload).value};
  if (const KeyValue& saved = key_at(*response, kCheckpoint); saved.version != 0)
    details.checkpoint = saved.value;
  if (Record::of(record).has_output) details.output = key_at(*response, kOutput).value;
  return details;
}

Result<std::vector<std::string>> TaskQueue::done_ids() const {
  if (const Result<void> valid = tasks::check_name(name_); !valid) return valid.error();
  std::set<std::string> ids;
  for (const int generation : {0, 1}) {
    const std::string prefix = Keys(name_).done(generation);
    const Result<void> visited =
        for_each_page(*store_, prefix, kKeysPerRead, [&](const std::vector<KeyValue>& page) {
          for (const KeyValue& kv : page) ids.insert(id_in(kv, prefix));
          return Result<void>();
        });
    if (!visited) return visited.error();
  }
  return std::vector(ids.begin(), ids.end());
}

Result<bool> TaskQueue::is_done(const std::string& id) const {
  const Keys keys(name_);
  const Result<TxnResult> response =
      commit(*store_, name_, {.success = {Get{keys.done(0, id)}, Get{keys.done(1, id)}}});
  if (!response) return response.error();
  return key_at(*response, 0).version != 0 || key_at(*response, 1).version != 0;
}

Result<std::string> TaskQueue::payload(const std::string& id) const {
  const Result<TxnResult> response =
      read_task(*store_, name_, id, {Get{.key = Keys(name_).payload(id)}});
  if (!response) return response.error();
  return key_at(*response, 1).value;
}

Result<void> TaskQueue::retry(const std::string& id) const {
  for (;;) {
    Result<TxnResult> response = read_task(*store_, name_, id);
    if (!response) return response.error();
    const KeyValue& task = key_at(*response, 0);
    const TaskState state = Record::of(task).state();
    if (state == TaskState::waiting || state == TaskState::running) {
      const char* what = state == TaskState::waiting ? " is waiting" : " is running";
      return Error{Errc::refused, formatted("the task {}{}, so it needs no retry", id, what)};
    }
    response = session::commit(*store_, tasks::retry_txn(Keys(name_), task));
    if (!response) return response.error();
    if (response->succeeded) return {};
  }
}

Result<std::int64_t> TaskQueue::retry_failed() const {
  return change_all(*store_, name_, Keys(name_).failed(), retry_tasks).transform(&Changed::tasks);
}

Result<void> TaskQueue::remove(const std::string& id) const {
  for (;;) {
    const Result<TxnResult> response = read_task(*store_, name_, id);
    if (!response) return response.error();
    const Result<std::int64_t> removed =
        remove_tasks(*store_, Keys(name_), read_at(*response, 0).kvs);
    if (!removed) return removed.error();
    if (*removed == 1) return {};
  }
}

Result<std::int64_t> TaskQueue::remove_all(TaskState state) const {
  return change_all(*store_, name_, Keys(name_).prefix_of(state), remove_tasks)
      .transform(&Changed::tasks);
}

Result<std::int64_t> TaskQueue::clear() const {
  const Keys keys(name_);
  // Remove running tasks last. Otherwise their workers would keep starting the waiting tasks.
  const std::string prefixes[] = {keys.waiting(), keys.retry(), keys.task()};
  for (std::int64_t removed = 0;;) {
    std::int64_t missed = 0;
    for (const std::string& prefix : prefixes) {
      const Result<Changed> changed = change_all(*store_, name_, prefix, remove_tasks);
      if (!changed) return changed.error();
      removed += changed->tasks;
      missed = changed->missed;
    }
    if (missed == 0) return removed;
  }
}

Result<void> TaskQueue::remove_stale_output() const {
  if (Result<void> valid = tasks::check_name(name_); !valid) return valid;
  const Keys keys(name_);
  const auto sweep = [&](const std::vector<KeyValue>& page) -> Result<void> {
    Txn reads;
    for (const KeyValue& kv : page)
      reads.success.emplace_back(Get{keys.task(id_in(kv, keys.output()))});
    const Result<TxnResult> records = session::commit(*store_, std::move(reads));
    if (!records) return records.error();
    Txn deletes;
    for (std::size_t i = 0; i < page.size(); ++i) {
      if (Record::of(key_at(*records, i)).has_output) continue;
      deletes.success.emplace_back(Txn{.compares = {modified_at(page[i].key, page[i].mod_revision)},
                                       .success = {Delete{page[i].key}}});
    }
    if (deletes.success.empty()) return {};
    const Result<TxnResult> deleted = session::commit(*store_, std::move(deletes));
    return deleted ? Result<void>() : deleted.error();
  };
  return for_each_page(*store_, keys.output(), kChangesPerTxn, sweep);
}

Result<void> TaskQueue::remove_queue() const {
  const Keys keys(name_);
  const Result<TxnResult> response =
      commit(*store_, name_,
             {.compares = {tasks::none_between(keys.task(), prefix_end(keys.task())),
                           tasks::none_between(keys.worker(), prefix_end(keys.worker()))},
              // `prev_kv` makes commit() also revoke the lease of the timer key.
              .success = {Delete{.key = keys.timer(), .prev_kv = true},
                          Delete{keys.root(), prefix_end(keys.root())}}});
  if (!response) return response.error();
  if (response->succeeded) return {};
  return Error{Errc::refused, "the queue " + name_ + " still has tasks or workers"};
}

Result<void> TaskQueue::pause() const {
  return set(*store_, name_, Keys(name_).paused(), 1);
}

Result<void> TaskQueue::resume() const {
  return set(*store_, name_, Keys(name_).paused(), 0);
}

Result<void> TaskQueue::set_limit(std::int64_t limit) const {
  if (limit < 0) return Error{Errc::invalid_argument, "a queue's limit must not be negative"};
  return set(*store_, name_, Keys(name_).limit(), limit);
}

Result<TaskQueueStatus> TaskQueue::wait(const TaskWaitOptions& options) const {
  Executor& executor = store_->executor();
  const Instant began = executor.now();
  const Instant deadline = options.deadline.value_or(Instant::max());
  // Allow time for one status read, even if the deadline has already passed.
  const Instant last_response_at = std::max(deadline, began + 2 * kStatusInterval);
  for (;;) {
    Result<TaskQueueStatus> read = [&] {
      const session::ScopedCallLimit limit(last_response_at, options.stop);
      return status();
    }();
    if (read && options.on_status) options.on_status(*read);
    if (read && read->unfinished() == 0) return end_of_wait(name_, *read, *has_had_batch_);
    if (!read && !machine::is_transient(read.error().code)) return read;
    const Instant now = executor.now();
    if (!sleep_for(std::clamp(deadline, now, now + kStatusInterval) - now, options.stop))
      return Error{Errc::cancelled, "the wait was cancelled"};
    if (executor.now() < deadline) continue;
    if (!read) return Error{Errc::unavailable, read.error().message, read.error().reason};
    return Error{Errc::timed_out, "the queue " + name_ + " still has unfinished tasks"};
  }
}

}  // namespace conclave
