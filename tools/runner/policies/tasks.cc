#include "conclave/runner/policies/tasks.h"

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::runner {
namespace {

// Of one try to end an attempt. It must be shorter than StopOnSignal::kPatience.
constexpr std::chrono::seconds kTaskEndTimeout(3);
// A shutdown signals the processes one by one, so COMMAND may die before this process hears of it.
constexpr std::chrono::milliseconds kShutdownSpread(200);

class TaskLoop {
 public:
  TaskLoop(Supervisor& supervisor, const WorkRequest& request)
      : supervisor_(supervisor), request_(request) {}

  Result<Outcome> run() {
    Result<Session> session = open_session();
    if (signal_ != 0) return Outcome{.signal = signal_};
    if (!session) return session.error();
    // A mistyped name must not look like a batch that is done.
    if (const Result<TaskQueueStatus> status = read_status(); status && !status->exists) {
      const std::string lack = "there is no queue " + name_text(request_.name);
      if (request_.until_empty) return Error{Errc::not_found, lack};
      supervisor_.tell(lack + " yet; waiting for its first task");
    }
    TaskWorker worker(*session, request_.name, request_.worker);
    compare_limit(/*is_stored=*/false);
    while (signal_ == 0 && !exit_) {
      Result<Task> task = Error{Errc::cancelled, "the worker was stopped"};
      interruptible([&](const std::stop_token& stop) {
        task = worker.take({.stop = stop, .until_empty = request_.until_empty});
      });
      if (!task && (signal_ != 0 || task.error().code == Errc::not_found)) break;
      if (!task) return task.error();
      compare_limit(/*is_stored=*/true);
      if (const Result<void> ended = end(*task, attempt(*task)); !ended) return ended.error();
    }
    return signal_ != 0 ? Outcome{.signal = signal_} : exit_.value_or(Outcome{});
  }

 private:
  void interruptible(const std::function<void(const std::stop_token&)>& work) {
    if (const int signal = supervisor_.interruptible(work)) signal_ = signal;
  }

  Result<Session> open_session() {
    SessionOptions options = supervisor_.session_options();
    options.lasting = true;
    WaitMachine machine("a task of " + name_text(request_.name), options.ttl, BootClock::now(), {});
    Result<Session> session = Error{Errc::cancelled, "the worker was stopped"};
    interruptible([&](const std::stop_token& stop) {
      retry(stop, Instant::max(), [&] {
        const Instant now = BootClock::now();
        session = Session::open(supervisor_.client(), options, stop);
        const WaitMachine::Step step =
            session ? machine.on_session(now) : machine.on_no_session(now, session.error());
        supervisor_.tell(step.notice);
        return session ? std::nullopt : step.pause;
      });
    });
    return session;
  }

  Result<TaskQueueStatus> read_status() {
    Result<TaskQueueStatus> status = Error{Errc::cancelled, "the worker was stopped"};
    interruptible([&](const std::stop_token&) {
      status = TaskQueue(supervisor_.client(), request_.name).status();
    });
    return status;
  }

  // Until the first task is taken, a queue without a limit may still get that of this worker.
  void compare_limit(bool is_stored) {
    const std::int64_t own = request_.worker.initial_limit;
    if (own == 0 || has_compared_limit_) return;
    const Result<TaskQueueStatus> status = read_status();
    has_compared_limit_ = status && (is_stored || status->limit != 0);
    if (!has_compared_limit_ || status->limit == own) return;
    remark("--limit " + std::to_string(own) + " has no effect, because " +
           name_text(request_.name) +
           (status->limit == 0 ? " is set to have no limit"
                               : " has the limit " + std::to_string(status->limit)) +
           "; to change that, run conclave tasks limit " + shell_word(request_.name) + " " +
           std::to_string(own));
  }

  HeldTurn turn_of(const Task& task) const {
    Variables variables = request_.environment;
    // The empty ones hide the checkpoint of a semaphore or rollout under which this worker runs.
    variables.insert(variables.end(), {{"CONCLAVE_TASK_QUEUE", request_.name},
                                       {"CONCLAVE_TASK_ID", task.id()},
                                       {"CONCLAVE_TASK_PAYLOAD", task.payload()},
                                       {"CONCLAVE_ATTEMPT", std::to_string(task.attempt())},
                                       {"CONCLAVE_FENCE", std::to_string(task.fence().revision)},
                                       {kTaskTokenVariable, task.token()},
                                       {kRunIdVariable, ""},
                                       {kCheckpointFileVariable, ""}});
    return {.what = "the task " + name_text(task.id()),
            .valid_until = [&task] { return task.valid_until(); },
            .lost = task.lost(),
            .environment = std::move(variables)};
  }

  RunResult attempt(const Task& task) {
    if (task.payload().find('\0') != std::string::npos) {
      return {.failure = "its payload has a zero byte, which no environment variable can hold"};
    }
    const HeldTurn turn = turn_of(task);
    bool can_start = false;
    interruptible([&](const std::stop_token& stop) {
      can_start = signal_ == 0 && can_start_command(turn, supervisor_.options().ttl, stop);
    });
    if (!can_start || signal_ != 0) return {.frees = false};  // That puts the task back.
    CommandEnd end = supervisor_.run_command(turn);
    if (end.signal == 0 && !is_cut_off(end) && end.wait_status != 0 &&
        result_of({.end = end, .durable = true}).is_pause()) {
      supervisor_.sleep(kShutdownSpread, {});
      if (const auto late = supervisor_.next_signal(); late && asks_for_end(*late))
        end.signal = *late;
    }
    signal_ = end.signal;
    const Outcome outcome = supervisor_.outcome_of(end, turn);
    if (ends_worker(end)) exit_ = outcome;
    return task_result_of(end);
  }

  // Tells the queue how the attempt has ended. Tries for as long as the cluster is unreachable or
  // the store is full.
  Result<void> end(Task& task, const RunResult& result) {
    const std::string what = "the task " + name_text(task.id());
    const std::string failure = what + " has failed in attempt " + std::to_string(task.attempt()) +
                                (task.is_last_attempt() ? ", and is set aside: " : ": ");
    Result<void> ended;
    const auto try_once = [&]() -> std::optional<Duration> {
      const bool has_told = !ended;
      if (result.is_success()) {
        const Result<TxnResult> finished = task.finish({}, kTaskEndTimeout);
        ended = finished ? Result<void>() : finished.error();
      } else {
        ended = result.is_pause() ? task.put_back(kTaskEndTimeout)
                                  : task.fail(result.failure, kTaskEndTimeout);
      }
      // A lost task goes on elsewhere, unless its result was stored.
      if (ended || !may_pass(ended.error()) || task.why_lost()) return std::nullopt;
      if (!has_told) supervisor_.tell("cannot end " + what + " yet: " + ended.error().message);
      return signal_ == 0 ? std::optional<Duration>(std::chrono::milliseconds(500)) : std::nullopt;
    };
    interruptible([&](const std::stop_token& stop) { retry(stop, Instant::max(), try_once); });
    if (ended) {
      if (!result.failure.empty()) remark(failure + result.failure);
    } else if (ended.error().code == Errc::not_held) {
      if (!result.is_pause()) remark("lost " + what + " before its result was stored");
    } else if (!may_pass(ended.error())) {
      return ended;
    }
    return {};
  }

  Supervisor& supervisor_;
  const WorkRequest& request_;
  int signal_ = 0;               // that has asked for an end
  std::optional<Outcome> exit_;  // set if COMMAND cannot be run any more
  bool has_compared_limit_ = false;
};

}  // namespace

bool may_pass(const Error& error) {
  return status_of(error.code) == ExitStatus::unreachable || machine::is_store_full(error);
}

Result<Outcome> work_on_tasks(SupervisorOptions options, const WorkRequest& request) {
  options.guard.repeated = true;
  options.guard.own_group = true;
  options.guard.without_input = true;
  options.guard.linger_after_success = KillSchedule::kJobLinger;
  options.guard.linger_after_failure = KillSchedule::kJobLinger;
  return supervise(options,
                   [&](Supervisor& supervisor) { return TaskLoop(supervisor, request).run(); });
}

}  // namespace conclave::runner
