#include "conclave/pipe/tasks.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/base/printing.h"
#include "conclave/base/text/base64.h"
#include "conclave/machine/actions.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/entries.h"
#include "conclave/tasks/summary.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::pipe_bridge {
namespace {

constexpr Duration kQueueStatusInterval = std::chrono::milliseconds(500);

Result<Json> outcomes_of(const Result<AddReport>& report) {
  if (!report) return report.error();
  if (report->error) return *report->error;
  Json outcomes = Json::array();
  for (const AddOutcome outcome : report->outcomes) outcomes.push_back(enumerator_name(outcome));
  return Json{{"outcomes", std::move(outcomes)}};
}

Json queue_status_json(const TaskQueueStatus& status) {
  return {{"waiting", status.unfinished() - status.running},
          {"running", status.running},
          {"failed", status.failed},
          {"finished", status.finished ? Json(*status.finished) : Json()},
          {"workers", status.workers},
          {"limit", status.limit},
          {"paused", status.paused},
          {"exists", status.exists}};
}

// With `wait_until`, polls until no task is unfinished. TaskQueue::wait() is avoided because it
// would occupy a worker thread for hours, and delay the other blocking calls.
void answer_with_queue_status(Calls& calls, const Call& call, std::optional<Instant> wait_until) {
  if (call.stop.stop_requested())
    return calls.answer(call, Error{Errc::cancelled, "the wait was cancelled"});
  const auto on_read = [&calls, call, wait_until](const Result<TxnResult>& read) {
    const Instant now = calls.executor().now();
    if (read) {
      const TaskQueueStatus status = tasks::status_of(tasks::Keys(call.name), *read);
      if (!wait_until || status.unfinished() == 0)
        return calls.answer(call, queue_status_json(status));
    } else if (!machine::is_transient(read.error().code)) {
      return calls.answer(call, read.error());
    }
    if (wait_until && now < *wait_until) {
      calls.executor().run_at(
          std::min(*wait_until, now + kQueueStatusInterval),
          [&calls, call, wait_until] { answer_with_queue_status(calls, call, wait_until); });
    } else if (read) {
      calls.answer(
          call, Error{Errc::timed_out, "the queue " + call.name + " still has unfinished tasks"});
    } else {
      calls.answer(call, Error{Errc::unavailable, read.error().message, read.error().reason});
    }
  };
  // Allow time for one read, even if the timeout has already expired.
  const Instant last_response_at = std::max(wait_until.value_or(Instant::max()),
                                            calls.executor().now() + 2 * kQueueStatusInterval);
  calls.client().store().txn(tasks::status_txn(tasks::Keys(call.name)),
                             std::min(calls.request_deadline(), last_response_at), on_read);
}

// Reads and validates the queue's name. Call this after reading the request's other fields.
Result<void> read_queue_name(const Calls& calls, Call& call, Request& request) {
  call.name = request.needed_text("name");
  if (Result<void> good = request.check(); !good) return good;
  if (Result<void> good = calls.options().check_name(call.name); !good) return good;
  return tasks::check_name(call.name);
}

}  // namespace

Result<void> add_tasks(Calls& calls, Call& call, Request& request) {
  const std::vector<std::string> ids = request.texts("ids");
  const std::vector<std::string> payloads = request.texts("payloads");
  const AddOptions options{.skip_done = request.flag("skip_done"), .stop = call.stop};
  if (Result<void> good = read_queue_name(calls, call, request); !good) return good;
  if (payloads.size() != ids.size())
    return Error{Errc::invalid_argument, "payloads must have one entry for each of the ids"};
  std::vector<NewTask> tasks;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    std::optional<std::string> payload = from_base64(payloads[i]);
    if (!payload) return Error{Errc::invalid_argument, "payloads must be in base64"};
    tasks.push_back({ids[i], *std::move(payload)});
  }
  TaskQueue(calls.client(), call.name)
      .async_add(std::move(tasks), options, [&calls, call](const Result<AddReport>& report) {
        calls.answer(call, outcomes_of(report));
      });
  return {};
}

Result<void> read_queue_status(Calls& calls, Call& call, Request& request) {
  std::optional<Instant> wait_until;
  if (request.flag("wait")) {
    const std::optional<Duration> timeout = request.duration("timeout_ms");
    wait_until = timeout ? calls.executor().now() + *timeout : Instant::max();
  }
  if (Result<void> good = read_queue_name(calls, call, request); !good) return good;
  answer_with_queue_status(calls, call, wait_until);
  return {};
}

Result<void> retry_tasks(Calls& calls, Call& call, Request& request) {
  const std::optional<std::string> id = request.text("task");
  if (Result<void> good = read_queue_name(calls, call, request); !good) return good;
  calls.answer_with(call, [call, id](Store& store) {
    const session::ScopedCallLimit limit(std::nullopt, call.stop);
    const TaskQueue queue(store, call.name);
    const auto retried = [](std::int64_t count) { return Json{{"retried", count}}; };
    if (id) return queue.retry(*id).transform([&] { return retried(1); });
    // A mistyped name must not look like a queue without failures.
    const Result<TaskQueueStatus> status = existing_queue_status(queue);
    return (status ? queue.retry_failed() : status.error()).transform(retried);
  });
  return {};
}

Json HeldTask::description() const {
  return {{"task", id()},
          {"payload", base64(payload())},
          {"checkpoint", checkpoint() ? Json(base64(*checkpoint())) : Json()},
          {"attempt", attempt()},
          {"last_attempt", is_last_attempt()},
          {"fence", fence().revision}};
}

void HeldTask::commit(Txn writes, Handler<TxnResult> done) {
  async_finish(std::move(writes), {}, [this, done = std::move(done)](const Result<TxnResult>& end) {
    if (end || !valid()) return done(end);
    const auto report = [done, end](const Result<void>&) { done(end); };
    if (end.error().code == Errc::unavailable) return async_release(report);
    async_fail(end.error().message, {}, report);
  });
}

void Workers::take(Session& session, const std::string& name, const TaskWorkerOptions& options,
                   TakeOptions wait, Handler<HeldTask> done) {
  Entry& entry =
      workers_[Json::array({session.lease(), name, options.initial_limit, options.retries,
                            options.retry_pause.count(), options.label})];
  if (!entry.worker) entry.worker = std::make_shared<TaskWorker>(session, name, options);
  entry.idle_since = Instant::max();
  const auto taken = [worker = entry.worker, done = std::move(done)](Result<Task> task) {
    if (task) return done(HeldTask{*std::move(task), worker});
    if (task.error().code != Errc::would_block) return done(task.error());
    done(Error{Errc::timed_out, "no task can start now"});
  };
  entry.worker->async_take(std::move(wait), taken);
}

void Workers::close_idle(Instant now, Duration idle_max) {
  for (auto& [key, entry] : workers_) {
    const bool is_used = entry.worker.use_count() > 1;
    entry.idle_since = is_used ? Instant::max() : std::min(entry.idle_since, now);
  }
  std::erase_if(workers_,
                [&](const auto& each) { return each.second.idle_since < now - idle_max; });
}

}  // namespace conclave::pipe_bridge
