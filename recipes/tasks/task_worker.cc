#include "conclave/tasks/task_worker.h"

#include <algorithm>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/format.h"
#include "conclave/session/await.h"
#include "conclave/session/session_source.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/tasks/worker.h"

namespace conclave {
namespace {

using Taken = tasks::Worker::Taken;

constexpr Duration kCloseTimeout = std::chrono::seconds(2);
constexpr std::size_t kLabelMax = 1000;

Result<void> check(const tasks::WorkerConfig& config) {
  const TaskWorkerOptions& options = config.options;
  if (options.initial_limit < 0 || options.retries < 0 || options.retry_pause.count() < 0) {
    return Error{Errc::invalid_argument, "a limit, retries and their pause must not be negative"};
  }
  if (options.label.size() > kLabelMax) {
    return Error{Errc::invalid_argument,
                 formatted("a label must not be longer than {} bytes", kLabelMax)};
  }
  return tasks::check_name(config.name);
}

tasks::WorkerConfig config_of(std::string name, TaskWorkerOptions options) {
  // Clamp the options to the largest values that a task's record can store.
  options.retries = std::min(options.retries, std::int64_t{1} << 40);
  options.retry_pause = std::min(options.retry_pause, tasks::kLongestPause);
  HolderInfo owner = HolderInfo::of_this_process(options.label);
  return {.name = std::move(name), .options = std::move(options), .owner = std::move(owner)};
}

}  // namespace

TaskWorker::TaskWorker(Session& session, std::string name, TaskWorkerOptions options)
    : session_(session.source()),
      name_(std::move(name)),
      worker_(std::make_shared<tasks::Worker>(session.core()->store(),
                                              config_of(name_, std::move(options)))) {}

TaskWorker::~TaskWorker() {
  Executor& executor = session_->executor();
  if (!executor.runs_here()) return;
  destroyed_.request_stop();
  const auto closed = std::make_shared<Reply<Result<void>>>();
  executor.post([worker = worker_, closed] { worker->close([closed] { closed->set({}); }); });
  if (machine::is_own_thread(executor)) return;
  const DestructorWait wait(executor, kCloseTimeout);
  static_cast<void>(
      closed->wait(executor, {.deadline = executor.now() + wait.timeout(), .slack = {}}));
}

void TaskWorker::take_attempt(TakeOptions options, Taken done) {
  Executor& executor = session_->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  if (const Result<void> valid = check(worker_->config()); !valid)
    return session::post_result(executor, std::move(done), valid.error());
  tasks::TakeConfig config{.deadline = options.deadline.value_or(Instant::max()),
                           .until_empty = options.until_empty};
  if (const Instant now = executor.now(); config.deadline <= now) {
    config.only_if_free = true;
    options.deadline = config.deadline = now + session::kTryTimeout;
  }
  const auto stop = std::make_shared<EitherStop>(options.stop, destroyed_.get_token());
  const auto attempt = [&executor, worker = worker_, config, stop](
                           const tasks::Worker::Core& session, Taken taken) {
    executor.post([&executor, worker, config, stop, session, taken = std::move(taken)] {
      machine::mark_own_thread(executor);
      worker->take(session, config, stop->token(), taken);
    });
  };
  session_->async_acquire<std::shared_ptr<tasks::Attempt>>(
      {stop->token(), options.deadline, session::in_pause_for(config.only_if_free)}, attempt,
      [stop, done = std::move(done)](auto taken) { done(std::move(taken)); });
}

Result<Task> TaskWorker::take(const TakeOptions& options) {
  // Another thread may destroy this object while the call waits.
  const std::shared_ptr<session::SessionSource> session = session_;
  Executor& executor = session->executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return own_thread_error();
  WaitLimit limit{.stop = options.stop,
                  .slack = session::Claim::kRemovalGrace + Patience::kUsualSlack};
  if (const Instant now = executor.now(); options.deadline) {
    // Registering the worker and the first search may each outlast a short time-out.
    limit.deadline = *options.deadline <= now
                         ? now + session::kTryTimeout
                         : std::max(*options.deadline, now + 2 * session::kFirstAttemptTime);
  }
  const auto reply = std::make_shared<Reply<Result<std::shared_ptr<tasks::Attempt>>>>();
  reply->begin();
  take_attempt(options, [reply, &executor](const Result<std::shared_ptr<tasks::Attempt>>& taken) {
    if (!reply->set(taken) && taken)
      (*taken)->drop(
          executor.now(), [] {}, /*is_unused=*/true);
  });
  const std::stop_callback on_shutdown(executor.shutdown_token(),
                                       [&reply] { reply->set(session::destroyed_client_error()); });
  Result<std::shared_ptr<tasks::Attempt>> taken = reply->wait(executor, limit);
  if (!taken) return taken.error();
  return Task(*std::move(taken));
}

Result<Task> TaskWorker::try_take() {
  return take({.deadline = Instant::min()});
}

void TaskWorker::async_take(TakeOptions options, Handler<Task> done) {
  const auto to_task = [](auto attempt) { return Task(std::move(attempt)); };
  take_attempt(std::move(options), [to_task, done = std::move(done)](auto taken) {
    done(std::move(taken).transform(to_task));
  });
}

}  // namespace conclave
