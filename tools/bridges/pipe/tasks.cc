#include "conclave/pipe/tasks.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/base/text/base64.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::pipe_bridge {
namespace {

Result<Json> outcomes_of(const Result<AddReport>& report) {
  if (!report) return report.error();
  if (report->error) return *report->error;
  Json outcomes = Json::array();
  for (const AddOutcome outcome : report->outcomes) {
    const char* skipped = outcome == AddOutcome::recently_done ? "recently_done" : "already_queued";
    outcomes.push_back(outcome == AddOutcome::added ? "added" : skipped);
  }
  return Json{{"outcomes", std::move(outcomes)}};
}

}  // namespace

Result<void> add_tasks(Calls& calls, Call& call, Request& request) {
  call.name = request.needed_text("name");
  const std::vector<std::string> ids = request.texts("ids");
  const std::vector<std::string> payloads = request.texts("payloads");
  const AddOptions options{.skip_done = request.flag("skip_done"), .stop = call.stop};
  if (Result<void> good = request.check(); !good) return good;
  if (Result<void> good = calls.options().check_name(call.name); !good) return good;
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
