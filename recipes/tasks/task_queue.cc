#include "conclave/tasks/task_queue.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/machine/wait_until.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/entries.h"

namespace conclave {
namespace {

using tasks::Keys;
using tasks::Record;
// Returns the transaction that changes the task whose record is in the given key.
using Change = Txn (*)(const Keys&, const KeyValue&);

constexpr std::int64_t kChangesPerTxn = 100;
constexpr Duration kStatusInterval = std::chrono::milliseconds(500);

Result<TxnResult> commit(Store& store, const std::string& name, Txn txn) {
  if (const Result<void> valid = tasks::check_name(name); !valid) return valid.error();
  return session::commit(store, std::move(txn));
}

// The first result is the task's record, and those of `more` follow.
Result<TxnResult> read_task(Store& store, const std::string& name, const std::string& id,
                            std::vector<Op> more = {}) {
  more.emplace(more.begin(), Get{.key = Keys(name).task(id)});
  Result<TxnResult> answer = commit(store, name, {.success = std::move(more)});
  if (!answer || tasks::key_at(*answer, 0).version != 0) return answer;
  return Error{Errc::not_found, "the queue " + name + " has no task " + id};
}

Get read_page(const Keys& keys, TaskState state, std::int64_t limit, const std::string& after_key) {
  Get get = tasks::read_prefix(keys.prefix_of(state));
  get.key = std::max(get.key, after_key + '\0');
  get.limit = limit;
  return get;
}

// It passes through the tasks once, so it ends even if workers put tasks into that state meanwhile.
Result<std::int64_t> change_all(Store& store, const std::string& name, TaskState state,
                                Change change) {
  const Keys keys(name);
  std::int64_t changed = 0;
  for (std::string after;;) {
    const Result<TxnResult> read =
        commit(store, name, {.success = {read_page(keys, state, kChangesPerTxn, after)}});
    if (!read) return read.error();
    const GetResult& page = tasks::read_at(*read, 0);
    if (page.kvs.empty()) return changed;
    Txn txn;
    for (const KeyValue& kv : page.kvs) txn.success.emplace_back(change(keys, kv));
    const Result<TxnResult> answer = session::commit(store, std::move(txn));
    if (!answer) return answer.error();
    changed += std::ranges::count_if(answer->results, [](const OpResult& result) {
      const auto* one = std::get_if<TxnResult>(&result);
      return one != nullptr && one->succeeded;
    });
    if (!page.more) return changed;
    after = page.kvs.back().key;
  }
}

Result<void> set(Store& store, const std::string& name, std::string key, std::int64_t number) {
  const Result<TxnResult> answer =
      commit(store, name, {.success = {Put{std::move(key), std::to_string(number)}}});
  if (!answer) return answer.error();
  return {};
}

AddReport report_of_error(std::size_t tasks, Error error) {
  const bool is_unknown = error.code == Errc::unknown_outcome;
  return {std::vector(tasks, is_unknown ? AddOutcome::unknown : AddOutcome::not_added),
          std::move(error)};
}

// Returns the report of a call that needs no request.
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

}  // namespace

std::size_t AddReport::count(AddOutcome outcome) const {
  return static_cast<std::size_t>(std::ranges::count(outcomes, outcome));
}

TaskQueue::TaskQueue(Store& store, std::string name) : store_(&store), name_(std::move(name)) {}

AddReport TaskQueue::add(std::vector<NewTask> tasks, const AddOptions& options) const {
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
  store_->executor().post([store = store_, name = name_, added = std::move(tasks),
                           options = std::move(options), done = std::move(done)]() mutable {
    machine::mark_own_thread(store->executor());
    if (auto report = settle_at_once(name, added, options)) return done(*std::move(report));
    tasks::start_exchange(
        *store,
        std::make_shared<tasks::AddMachine>(name, std::move(added), options,
                                            store->executor().now(), random_seed()),
        options.stop, std::move(done));
  });
}

Result<std::vector<std::string>> TaskQueue::names(Store& store) {
  std::vector<std::string> names;
  Get get = tasks::read_prefix(std::string(roots::kTasks));
  get.limit = 1;
  get.keys_only = true;
  for (;;) {
    const Result<GetResult> read = session::read(store, get);
    if (!read) return read.error();
    if (read->kvs.empty()) return names;
    const std::string& key = read->kvs.front().key;
    const std::size_t begin = roots::kTasks.size();
    const std::size_t slash = key.find('/', begin);
    const bool is_stray = slash == std::string::npos;
    if (!is_stray) names.push_back(session::decode_part(key.substr(begin, slash - begin)));
    get.key = is_stray ? key + '\0' : prefix_end(key.substr(0, slash + 1));
  }
}

Result<TaskQueueStatus> TaskQueue::status() const {
  const Keys keys(name_);
  const Result<TxnResult> answer = commit(*store_, name_, tasks::status_txn(keys));
  if (!answer) return answer.error();
  return tasks::status_of(keys, *answer);
}

Result<std::vector<TaskInfo>> TaskQueue::list(TaskState state, std::int64_t limit,
                                              const std::string& after) const {
  if (limit < 1) return Error{Errc::invalid_argument, "the limit of a list must be at least 1"};
  const Keys keys(name_);
  Txn txn{.success = {read_page(keys, state, limit, keys.root() + after)}};
  if (state == TaskState::running) txn.success.emplace_back(tasks::read_prefix(keys.claim()));
  const Result<TxnResult> answer = commit(*store_, name_, std::move(txn));
  if (!answer) return answer.error();
  const GetResult& claims = tasks::read_at(*answer, 1);
  std::vector<TaskInfo> infos;
  for (const KeyValue& kv : tasks::read_at(*answer, 0).kvs) {
    const Record record = Record::of(kv);
    const std::string claim = keys.claim(record.slot);
    infos.push_back(tasks::info_of(record));
    infos.back().is_abandoned =
        state == TaskState::running && tasks::key_in(claims, claim).version == 0;
  }
  return infos;
}

Result<TaskInfo> TaskQueue::find(const std::string& id) const {
  const Keys keys(name_);
  const Result<TxnResult> answer =
      read_task(*store_, name_, id, {tasks::read_prefix(keys.claim())});
  if (!answer) return answer.error();
  const Record record = Record::of(tasks::key_at(*answer, 0));
  TaskInfo info = tasks::info_of(record);
  info.is_abandoned =
      info.state == TaskState::running &&
      tasks::key_in(tasks::read_at(*answer, 1), keys.claim(record.slot)).version == 0;
  return info;
}

Result<std::string> TaskQueue::payload(const std::string& id) const {
  const Result<TxnResult> answer =
      read_task(*store_, name_, id, {Get{.key = Keys(name_).payload(id)}});
  if (!answer) return answer.error();
  return tasks::key_at(*answer, 1).value;
}

Result<void> TaskQueue::retry(const std::string& id) const {
  for (;;) {
    Result<TxnResult> answer = read_task(*store_, name_, id);
    if (!answer) return answer.error();
    const KeyValue& task = tasks::key_at(*answer, 0);
    const TaskState state = Record::of(task).state();
    if (state == TaskState::waiting || state == TaskState::running) {
      const char* what = state == TaskState::waiting ? " is waiting" : " is running";
      return Error{Errc::refused, "the task " + id + what + ", so it needs no retry"};
    }
    answer = session::commit(*store_, tasks::retry_txn(Keys(name_), task));
    if (!answer) return answer.error();
    if (answer->succeeded) return {};
  }
}

Result<std::int64_t> TaskQueue::retry_failed() const {
  return change_all(*store_, name_, TaskState::failed, tasks::retry_txn);
}

Result<void> TaskQueue::remove(const std::string& id) const {
  for (;;) {
    Result<TxnResult> answer = read_task(*store_, name_, id);
    if (!answer) return answer.error();
    answer = session::commit(*store_, tasks::remove_txn(Keys(name_), tasks::key_at(*answer, 0)));
    if (!answer) return answer.error();
    if (answer->succeeded) return {};
  }
}

Result<std::int64_t> TaskQueue::remove_all(TaskState state) const {
  return change_all(*store_, name_, state, tasks::remove_txn);
}

Result<void> TaskQueue::remove_queue() const {
  const Keys keys(name_);
  const Result<TxnResult> answer =
      commit(*store_, name_,
             {.compares = {tasks::none_between(keys.task(), prefix_end(keys.task())),
                           tasks::none_between(keys.worker(), prefix_end(keys.worker()))},
              // With `prev_kv`, the timer's lease is revoked too.
              .success = {Delete{.key = keys.timer(), .prev_kv = true},
                          Delete{keys.root(), prefix_end(keys.root())}}});
  if (!answer) return answer.error();
  if (answer->succeeded) return {};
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
  // Even a deadline that has passed allows one reading.
  const Instant last_answer_at = std::max(deadline, began + 2 * kStatusInterval);
  std::mutex mutex;
  std::condition_variable_any never;
  for (;;) {
    Result<TaskQueueStatus> read = [&] {
      const session::ScopedCallLimit limit(last_answer_at, options.stop);
      return status();
    }();
    if (read && options.on_status) options.on_status(*read);
    if (read ? read->unfinished() == 0 : !machine::is_transient(read.error().code)) return read;
    std::unique_lock lock(mutex);
    machine::wait_until(executor, never, lock, options.stop,
                        std::min(deadline, executor.now() + kStatusInterval), [] { return false; });
    if (options.stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
    if (executor.now() < deadline) continue;
    if (!read) return Error{Errc::unavailable, read.error().message, read.error().reason};
    return Error{Errc::timed_out, "the queue " + name_ + " still has unfinished tasks"};
  }
}

}  // namespace conclave
