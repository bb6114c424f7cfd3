#include "conclave/runner/tasks/task_policy.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/terminal.h"
#include "conclave/runner/permit/checkpoint.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/runner/tasks/error_pipe.h"
#include "conclave/runner/tasks/jobs.h"
#include "conclave/runner/tasks/placeholder.h"
#include "conclave/session/store_calls.h"
#include "conclave/tasks/summary.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::runner {
namespace {

// The timeout of one request that ends an attempt. It must be below StopOnSignal::kPatience.
constexpr std::chrono::seconds kTaskEndTimeout(3);
// A shutdown signals the processes one by one, so COMMAND may die before this process hears of it.
constexpr std::chrono::milliseconds kShutdownSpread(200);
constexpr std::chrono::minutes kSweepInterval(10);
constexpr const char* kTaskIdVariable = "CONCLAVE_TASK_ID";

// Whether stdout or stderr has lost its reader, which would fail every task that prints. A closed
// terminal does not count, because a worker may have been detached on purpose.
bool is_output_closed() {
  return std::ranges::any_of(std::array{STDOUT_FILENO, STDERR_FILENO}, [](int descriptor) {
    struct stat file {};
    pollfd output{descriptor, 0, 0};
    return ::fstat(descriptor, &file) == 0 && !S_ISCHR(file.st_mode) && ::poll(&output, 1, 0) > 0;
  });
}

// Call run() on the main thread. It calls work() on each job's thread.
class TaskLoop {
 public:
  // `errors` has a pipe for each job, or none.
  TaskLoop(Supervisor& supervisor, const WorkRequest& request, const std::vector<ErrorPipe>& errors)
      : supervisor_(supervisor),
        request_(request),
        errors_(errors),
        queue_(supervisor.client(), request.name),
        jobs_(supervisor, request.finishes_on_stop) {}

  Result<Outcome> run() {
    Result<Session> session = Error{Errc::cancelled, "the worker was stopped"};
    const int signal = supervisor_.interruptible([&](const std::stop_token& stop) {
      session = open_session(stop);
      if (session) look_at_queue(stop);
    });
    if (signal != 0) return Outcome{.signal = signal};
    if (!session) return session.error();
    if (exit_) return *exit_;
    TaskWorker worker(*session, request_.name, request_.worker);
    const Result<void> ran = jobs_.run([&](std::size_t job) { work(worker, job); });
    if (!ran) return ran.error();
    if (exit_ && !*exit_) return *exit_;
    return jobs_.signal() != 0 ? Outcome{.signal = jobs_.signal()} : exit_.value_or(Outcome{});
  }

 private:
  struct Ending {
    RunResult result{};
    std::string errors{};  // the end of COMMAND's stderr, with --keep-errors
    bool has_run = false;
  };

  void work(TaskWorker& worker, std::size_t job) {
    while (!jobs_.closed().stop_requested()) {
      if (job == 0 && BootClock::now() >= sweep_at_.load()) sweep(jobs_.closed());
      Result<Task> task =
          worker.take({.stop = jobs_.closed(), .until_empty = request_.until_empty});
      if (!task) {
        if (jobs_.closed().stop_requested()) return;
        if (task.error().code != Errc::not_found) return exit_with(task.error());
        if (jobs_.close()) end_batch();
        return;
      }
      compare_limit(/*is_stored=*/true, jobs_.stopped());
      const Ending ending = attempt(*task, job);
      if (const Result<void> ended = end(*task, ending); !ended) return exit_with(ended.error());
      if (ending.has_run) count_failures(*task, ending.result);
    }
  }

  // Makes the worker exit once the other jobs have finished their tasks. The first outcome wins.
  void exit_with(Result<Outcome> outcome) {
    const std::lock_guard lock(mutex_);
    if (!exit_) exit_ = std::move(outcome);
    jobs_.close();
  }

  // Sets the exit status if the queue has dead-lettered tasks, even those of other workers.
  void end_batch() {
    sweep(jobs_.stopped());
    const Result<TaskQueueStatus> status = read_status(jobs_.stopped());
    if (!status && !jobs_.stopped().stop_requested()) exit_with(status.error());
    if (!status || status->failed == 0) return;
    remark(formatted("{} has set aside {} as failed; use tasks retry, or {}",
                     name_text(request_.name), counted_tasks(status->failed),
                     advised_command("tasks remove", {request_.name}, {{"--state", "failed"}})));
    exit_with(Outcome{.status = static_cast<int>(ExitStatus::tasks_failed)});
  }

  // Deletes stale --keep-errors output of dead workers. On an error, a later sweep tries again.
  void sweep(const std::stop_token& stop) {
    const session::ScopedCallLimit limit(std::nullopt, stop);
    static_cast<void>(queue_.remove_stale_output());
    sweep_at_ = BootClock::now() + kSweepInterval;
  }

  Result<Session> open_session(const std::stop_token& stop) {
    SessionOptions options = supervisor_.session_options();
    options.lasting = true;
    WaitMachine machine("a task of " + name_text(request_.name), options.ttl, BootClock::now(), {});
    Result<Session> session = Error{Errc::cancelled, "the worker was stopped"};
    retry(stop, Instant::max(), [&] {
      const Instant now = BootClock::now();
      session = Session::open(supervisor_.client(), options, stop);
      const WaitMachine::Step step =
          session ? machine.on_session(now) : machine.on_no_session(now, session.error());
      supervisor_.tell(step.notice);
      return session ? std::nullopt : step.pause;
    });
    return session;
  }

  Result<TaskQueueStatus> read_status(const std::stop_token& stop) const {
    const session::ScopedCallLimit limit(std::nullopt, stop);
    return queue_.status();
  }

  void look_at_queue(const std::stop_token& stop) {
    // Report a missing queue, or a mistyped name would look like a finished batch.
    if (const Result<TaskQueueStatus> status = read_status(stop); status && !status->exists) {
      const std::string lack = "there is no queue " + name_text(request_.name);
      if (request_.until_empty) return exit_with(Error{Errc::not_found, lack});
      supervisor_.tell(lack + " yet; waiting for its first task");
    }
    compare_limit(/*is_stored=*/false, stop);
  }

  // Warns if --limit has no effect. Until `is_stored`, this worker may still set a missing limit.
  void compare_limit(bool is_stored, const std::stop_token& stop) {
    const std::lock_guard lock(mutex_);
    const std::int64_t own = request_.worker.initial_limit;
    if (own == 0 || has_compared_limit_) return;
    const Result<TaskQueueStatus> status = read_status(stop);
    has_compared_limit_ = status && (is_stored || status->limit != 0);
    if (!has_compared_limit_ || status->limit == own) return;
    if (status->is_limit_from_worker && status->limit > own) return;  // take() fails in this case
    remark(formatted("--limit {} has no effect, because {}{}; to change that, run {}", own,
                     name_text(request_.name),
                     status->limit == 0 ? " is set to have no limit"
                                        : formatted(" has the limit {}", status->limit),
                     advised_command("tasks limit", {request_.name, std::to_string(own)})));
  }

  HeldTurn turn_of(const Task& task, std::size_t job) const {
    Variables variables = request_.environment;
    // The empty variables hide the checkpoint of an enclosing semaphore or rollout from COMMAND.
    variables.insert(variables.end(), {{"CONCLAVE_TASK_QUEUE", request_.name},
                                       {kTaskIdVariable, task.id()},
                                       {"CONCLAVE_TASK_PAYLOAD", task.payload()},
                                       {"CONCLAVE_ATTEMPT", std::to_string(task.attempt())},
                                       {"CONCLAVE_FENCE", std::to_string(task.fence().revision)},
                                       {kTaskTokenVariable, task.token()},
                                       {kRunIdVariable, ""},
                                       {kCheckpointFileVariable, ""}});
    if (request_.jobs) variables.emplace_back("CONCLAVE_TASK_SLOT", std::to_string(job));
    return {.what = "the task " + name_text(task.id()),
            .valid_until = [&task] { return task.valid_until(); },
            .lost = task.lost(),
            .environment = std::move(variables)};
  }

  Ending attempt(const Task& task, std::size_t job) {
    if (task.payload().contains('\0')) {
      return {{.failure = "its payload has a zero byte, which no environment variable can hold"}};
    }
    if (id_becomes_flag(supervisor_.options().command, request_.placeholder, task.id())) {
      return {{.failure = "its id would become a flag of COMMAND; write -- or ./ directly before " +
                          name_text(request_.placeholder) + ", or pass the id through sh -c"}};
    }
    const HeldTurn turn = turn_of(task, job);
    Ending ending{{.frees = false}};  // this result requeues the task
    // can_start_command() also returns true at a stop, and run_command() then starts nothing.
    if (!can_start_command(turn, supervisor_.options().ttl, jobs_.signalled())) return ending;
    std::optional<CommandEnd> end = jobs_.run_command(job, turn, [&](const std::stop_token& ended) {
      if (!errors_.empty()) ending.errors = errors_[job].copy_until(ended);
    });
    if (!end) return ending;
    if (end->signal == 0 && !is_cut_off(*end) && end->wait_status != 0 &&
        result_of({.end = *end, .durable = true}).is_pause()) {
      sleep_for(kShutdownSpread, jobs_.signalled());
      end->signal = jobs_.signal();
    }
    if (end->signal != 0) jobs_.on_command_signal(end->signal);
    const Outcome outcome = supervisor_.outcome_of(*end, turn);
    if (ends_worker(*end)) exit_with(outcome);
    ending.result = task_result_of(*end);
    ending.has_run = true;
    if (!ending.result.failure.empty() && is_output_closed()) {
      exit_with(Error{Errc::io, "nobody reads the output any more; " + turn.what + " is requeued"});
      ending.result = {.frees = false};
    }
    return ending;
  }

  // Implements --exit-after-failures. Tasks that have failed before are not counted, because they
  // are all that remains at the end of a batch.
  void count_failures(const Task& task, const RunResult& result) {
    if (result.is_success()) failures_in_a_row_ = 0;
    if (result.failure.empty() || !task.last_failure().empty()) return;
    const std::int64_t failures = ++failures_in_a_row_;
    if (failures != request_.exit_after_failures) return;
    remark((failures == 1 ? "a task has" : formatted("{} tasks in a row have", failures)) +
           " failed in the first attempt, so this machine or COMMAND may be at fault; this worker "
           "takes no more tasks");
    exit_with(Outcome{.status = static_cast<int>(ExitStatus::worker_unfit)});
  }

  // Tells the queue how the attempt has ended. Tries for as long as the cluster is unreachable or
  // the store is full.
  Result<void> end(Task& task, const Ending& ending) {
    const RunResult& result = ending.result;
    const std::string what = "the task " + name_text(task.id());
    const std::string failure = formatted("{} has failed in attempt {}{}", what, task.attempt(),
                                          task.is_last_attempt() ? ", and is set aside: " : ": ");
    Result<void> ended;
    const auto try_once = [&]() -> std::optional<Duration> {
      const bool has_told = !ended;
      if (result.is_success()) {
        const Result<TxnResult> finished = task.finish({}, kTaskEndTimeout);
        ended = finished ? Result<void>() : finished.error();
      } else {
        ended = result.is_pause()
                    ? task.put_back(kTaskEndTimeout)
                    : task.fail_with_output(result.failure, ending.errors, kTaskEndTimeout);
      }
      // Stop retrying once the task is lost. Unless our result was stored, another worker runs it.
      if (ended || !is_retryable(ended.error()) || task.why_lost()) return std::nullopt;
      if (!has_told) supervisor_.tell("cannot end " + what + " yet: " + ended.error().message);
      return std::chrono::milliseconds(500);
    };
    retry(jobs_.stopped(), Instant::max(), try_once);
    if (ended) {
      if (!result.failure.empty()) remark(failure + result.failure);
    } else if (ended.error().code == Errc::not_held) {
      if (!result.is_pause()) remark("lost " + what + " before its result was stored");
    } else if (!is_retryable(ended.error())) {
      return ended;
    }
    return {};
  }

  Supervisor& supervisor_;
  const WorkRequest& request_;
  const std::vector<ErrorPipe>& errors_;
  TaskQueue queue_;
  Jobs jobs_;
  std::atomic<Instant> sweep_at_ = Instant::min();
  std::atomic<std::int64_t> failures_in_a_row_ = 0;

  std::mutex mutex_;                     // guards the next two members
  std::optional<Result<Outcome>> exit_;  // set if this worker cannot go on
  bool has_compared_limit_ = false;
};

// Runs in the process that is about to become COMMAND, which has one thread.
void prepare_command(const WorkRequest& request, int error_output,
                     std::vector<std::string>& command) {
  if (error_output >= 0) ::dup2(error_output, STDERR_FILENO);
  // Detach from the terminal, so that a prompt in COMMAND fails at once instead of hanging.
  if (request.jobs > 1 || request.finishes_on_stop) ::ioctl(open_terminal().get(), TIOCNOTTY);
  const char* const id = std::getenv(kTaskIdVariable);  // NOLINT(concurrency-mt-unsafe)
  if (!request.placeholder.empty() && id != nullptr) put_id(command, request.placeholder, id);
}

}  // namespace

bool is_retryable(const Error& error) {
  return status_of(error.code) == ExitStatus::unreachable || machine::is_store_full(error);
}

Result<Outcome> work_on_tasks(SupervisorOptions options, const WorkRequest& request) {
  options.guard.repeated = true;
  options.guard.own_group = true;
  options.guard.without_input = true;
  options.guard.linger_after_success = KillSchedule::kTailLinger;
  options.guard.linger_after_failure = KillSchedule::kTailLinger;
  Supervisor supervisor(std::move(options));
  std::vector<ErrorPipe> errors;
  for (std::int64_t job = 0; job < request.jobs.value_or(1); ++job) {
    UniqueFd error_output;
    if (request.keeps_errors) {
      Result<ErrorPipe> pipe = ErrorPipe::open();
      if (!pipe) return pipe.error();
      error_output = std::move(errors.emplace_back(*std::move(pipe)).write_end);
    }
    const Result<void> forked = supervisor.fork_guardian(
        std::bind_front(prepare_command, std::cref(request), error_output.get()));
    if (!forked) return forked.error();
  }
  return supervisor.run([&](Supervisor&) { return TaskLoop(supervisor, request, errors).run(); });
}

}  // namespace conclave::runner
