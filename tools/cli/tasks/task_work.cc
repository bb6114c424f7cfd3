#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <sys/resource.h>

#include "conclave/base/text/format.h"
#include "conclave/cli/format/terminal_line.h"
#include "conclave/cli/tasks/batch_progress.h"
#include "conclave/cli/tasks/tasks_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/runner/tasks/placeholder.h"
#include "conclave/runner/tasks/task_policy.h"
#include "conclave/session/key_part.h"
#include "conclave/tasks/summary.h"

// The verbs that run a batch: `tasks add`, `tasks work` and `tasks wait`.
namespace conclave::cli {
namespace {

constexpr TextFlag kPayloadFlag{"payload"};
constexpr BooleanFlag kSkipDoneFlag{"skip-done"};
constexpr NumberFlag kTaskLimitFlag{"limit"};
constexpr NumberFlag kRetriesFlag{"retries"};
constexpr DurationFlag kRetryPauseFlag{"retry-pause"};
constexpr BooleanFlag kUntilEmptyFlag{"until-empty"};
constexpr BooleanFlag kNullFlag{"null"};
constexpr NumberFlag kJobsFlag{"jobs"};
constexpr TextFlag kPlaceholderFlag{"placeholder"};
constexpr BooleanFlag kFinishOnStopFlag{"finish-on-stop"};
constexpr BooleanFlag kKeepErrorsFlag{"keep-errors"};
constexpr NumberFlag kExitAfterFailuresFlag{"exit-after-failures"};

// Each job has a thread and a guardian.
constexpr std::int64_t kJobsMax = 1000;
constexpr std::int64_t kFilesPerJob = 3;
constexpr std::int64_t kOtherFiles = 64;

int run_tasks_add(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "tasks add");
  if (!json) return fail(json.error());
  // Do this before reading the tasks, because the first line of stdin may be the password.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  std::vector<NewTask> tasks;
  for (const std::string& id : std::span(arguments.operands).subspan(1))
    tasks.push_back({.id = id});
  if (tasks.empty()) {
    const Result<std::string> list = all_of_standard_input();
    if (!list) return fail(list.error());
    auto listed = (arguments.get(kNullFlag) ? tasks_between_zeros : tasks_in_lines)(*list);
    if (!listed) return fail(listed.error());
    tasks = *std::move(listed);
  }
  if (auto given = give_payload(tasks, arguments.get(kPayloadFlag)); !given)
    return fail(given.error());
  auto client = Client::connect(*std::move(options));
  if (!client) return fail(client.error());
  const TaskQueue queue(*client, arguments.operands.front());
  // Create the queue even for an empty list, so that `work` and `wait` find it.
  if (const auto status = tasks.empty() ? queue.status() : TaskQueueStatus{.exists = true};
      !status || !status->exists) {
    const Result<void> created = status ? queue.resume() : status.error();
    if (!created) return fail(created.error());
  }
  const AddReport report = queue.add(std::move(tasks), {.skip_done = arguments.get(kSkipDoneFlag),
                                                        .timeout = arguments.get(kTimeoutFlag)});
  if (!report.error || report.error->code == Errc::mismatch) {
    const int status = print(*json ? added_json(report).line() : added_text(queue.name(), report));
    return report.error ? fail(*report.error) : status;
  }
  const int status = fail(*report.error);
  if (report.count(AddOutcome::added) + report.count(AddOutcome::unknown) == 0) return status;
  say("to add the rest, repeat this command unchanged");
  if (!arguments.get(kSkipDoneFlag))
    say("tasks that have finished meanwhile then run again; --skip-done would also skip those of "
        "earlier batches");
  return status;
}

// Reads the flags that say how COMMAND is run. Errors: invalid_argument.
Result<void> take_job_flags(const Arguments& arguments, runner::WorkRequest& request) {
  if (arguments.has(kJobsFlag)) {
    request.jobs = arguments.get(kJobsFlag);
    if (request.jobs < 1 || request.jobs > kJobsMax)
      return usage_error(formatted("--jobs is a number from 1 to {}", kJobsMax));
    const auto needed_files = static_cast<rlim_t>((kFilesPerJob * *request.jobs) + kOtherFiles);
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < needed_files) {
      return usage_error("so many jobs need " + std::to_string(needed_files) +
                         " open files, and the limit is " + std::to_string(files.rlim_cur) +
                         "; raise it with ulimit -n, or with LimitNOFILE in a unit");
    }
  }
  request.finishes_on_stop = arguments.get(kFinishOnStopFlag);
  request.keeps_errors = arguments.get(kKeepErrorsFlag);
  request.exit_after_failures = arguments.get(kExitAfterFailuresFlag);
  if (arguments.has(kExitAfterFailuresFlag) && request.exit_after_failures < 1)
    return usage_error("--exit-after-failures is at least 1");
  request.placeholder = arguments.get(kPlaceholderFlag);
  return runner::check_placeholder(arguments.command, arguments.has(kPlaceholderFlag)
                                                          ? std::optional(request.placeholder)
                                                          : std::nullopt);
}

int run_tasks_work(const Arguments& arguments) {
  if (arguments.command.empty()) return fail(usage_error("tasks work needs a COMMAND, after --"));
  runner::WorkRequest request{.name = arguments.operands.front(),
                              .worker = {.initial_limit = arguments.get(kTaskLimitFlag),
                                         .retries = arguments.get(kRetriesFlag),
                                         .retry_pause = arguments.get(kRetryPauseFlag),
                                         .label = arguments.command.front(),
                                         .refuses_higher_limit = true},
                              .until_empty = arguments.get(kUntilEmptyFlag),
                              .environment = connection_variables(arguments)};
  request.environment.emplace_back(kTaskNamespaceVariable, arguments.get(kNamespaceFlag));
  if (auto good = session::check_part("NAME", request.name); !good) return fail(good.error());
  if (arguments.has(kTaskLimitFlag) && request.worker.initial_limit < 1)
    return fail(usage_error("--limit is at least 1"));
  if (request.worker.retries < 0) return fail(usage_error("--retries is at least 0"));
  if (auto good = take_job_flags(arguments, request); !good) return fail(good.error());
  const auto options = supervisor_options(arguments);
  if (!options) return fail(options.error());
  return finish(arguments, runner::work_on_tasks(*options, request));
}

// Follows a queue for `tasks wait`.
class BatchDisplay {
 public:
  explicit BatchDisplay(std::string name) : name_(std::move(name)) {}

  // Returns the exit status once no task is unfinished.
  std::optional<int> show(const TaskQueueStatus& status) {
    const Instant now = BootClock::now();
    if (status.unfinished() == 0) {
      if (line_.columns() > 0)
        say(printable(name_) + ": " + batch_summary(status, now - began_at_));
      if (status.has_succeeded()) return 0;
      say(printable(name_ + " " + summarize(name_, {status}).findings.front().text));
      return static_cast<int>(ExitStatus::failed);
    }
    // Report a stuck queue only on the third reading, because workers may still be starting.
    const std::string obstacle = status.paused                            ? "is paused"
                                 : TaskQueueRecord{status}.lacks_worker() ? "has no worker"
                                                                          : "";
    readings_ = std::exchange(obstacle_, obstacle) == obstacle ? readings_ + 1 : 0;
    if (readings_ == 2 && !obstacle.empty()) say(printable(name_) + " " + obstacle);
    line_.show(progress_line(status, estimate_.time_left(status, now), line_.columns()));
    return std::nullopt;
  }
  void clear() { line_.clear(); }

 private:
  std::string name_;
  TerminalLine line_;
  Instant began_at_ = BootClock::now();
  BatchEstimate estimate_;
  std::string obstacle_;
  std::int64_t readings_ = 0;  // how many further readings have shown `obstacle_`
};

int run_tasks_wait(const Arguments& arguments) {
  const std::string& name = arguments.operands.front();
  BatchDisplay display(name);
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  runner::PollOptions options{.say = say};
  if (arguments.has(kTimeoutFlag))
    options.deadline = BootClock::now() + arguments.get(kTimeoutFlag);
  TaskQueueStatus last;
  const auto ended = runner::poll_store(options, [&]() -> Result<std::optional<int>> {
    const Result<TaskQueueStatus> status = existing_queue_status(TaskQueue(*client, name));
    display.clear();
    if (!status) return status.error();
    return display.show(last = *status);
  });
  display.clear();
  if (!ended) return fail(ended.error());
  if (!ended->has_value()) say("timed out: " + printable(name) + " has " + task_counts_text(last));
  return ended->value_or(static_cast<int>(ExitStatus::timed_out));
}

constexpr Flag kTasksAddFlags[] = {
    {kPayloadFlag, {.help = "the payload of each task that has none of its own; at most 64 KiB"}},
    {kSkipDoneFlag,
     {.help = "leave out ids that have finished recently, also in an earlier batch"}},
    {kNullFlag,
     {.letter = '0',
      .help = "read ids that each end in a zero byte, as find -print0 writes them",
      .excludes = "ID…"}},
    {kTimeoutFlag, {.fallback = "30s", .help = "how long to wait for an unreachable cluster"}},
};

constexpr Flag kTasksWorkFlags[] = {
    {kJobsFlag, {.letter = 'j', .help = "how many tasks this worker runs at once (default: 1)"}},
    {kPlaceholderFlag,
     {.letter = 'I', .help = "replace this text in the arguments of COMMAND by the task's id"}},
    {kTaskLimitFlag,
     {.help = "how many tasks may run at once, on all workers together; it is stored only if the "
              "queue has no limit yet, and is refused if another worker has stored a higher one"}},
    {kUntilEmptyFlag,
     {.help = "exit once no task waits or runs: with status 119 if the queue has failed tasks, "
              "with 1 if there is no such queue, and otherwise with 0"}},
    {kRetriesFlag,
     {.fallback = "3",
      .help = "how often a task is tried again after it fails or its worker dies"}},
    {kRetryPauseFlag,
     {.fallback = "5s",
      .help = "the pause after a task's first failure; it doubles each time, up to 1h"}},
    {kKeepErrorsFlag,
     {.help = "store the last 2 KiB of COMMAND's standard error with a failure, for conclave tasks "
              "show",
      .is_preset_by_unit = true}},
    {kExitAfterFailuresFlag,
     {.help =
          "exit with status 125 when this many tasks in a row have failed in their first attempt",
      .is_preset_by_unit = true}},
    {kFinishOnStopFlag,
     {.help = "at the first SIGTERM or Ctrl-C, let the running tasks finish; a second signal stops "
              "them",
      .is_preset_by_unit = true}},
    kTtlRow,
    {kMaxRuntimeFlag, {.help = "terminate COMMAND after this time, and count that as a failure"}},
    {kKillAfterFlag, {.help = kKillAfterRow.help, .is_preset_by_unit = true}},
    {kQuietFlag, {.letter = 'q', .help = "print no messages about waiting for the cluster"}},
};

constexpr Flag kTasksWaitFlags[] = {
    {kTimeoutFlag, {.help = "exit with status 120 after this time (default: no limit)"}},
};

constexpr std::string_view kTasksWorkDetails =
    "Runs COMMAND for one task after another. Start as many workers as you like, on any machines. "
    "COMMAND is supervised in the same way as under conclave lock, but its standard input is "
    "empty. With more than one job, or with --finish-on-stop, COMMAND cannot ask questions at the "
    "terminal.\n"
    "\n"
    "If COMMAND exits with status 0, the task is finished. Otherwise the task is tried again after "
    "a pause. After its last attempt it is dead-lettered (\"set aside\"), with the state failed. "
    "If a worker dies, another one takes its task over after --ttl. So COMMAND must be idempotent. "
    "It can record how far it has come with conclave checkpoint. A worker whose tasks keep failing "
    "pauses, and leaves their retries to other workers.\n"
    "\n"
    "SIGTERM or Ctrl-C stops COMMAND and the worker, and the task is requeued "
    "without using an attempt. If the cluster is unreachable for too long, COMMAND is terminated, "
    "no attempt is used, and the worker waits for the cluster. If COMMAND cannot be started, the "
    "worker requeues the task, and exits with status 126 or 127.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_TASK_ID       the task's id\n"
    "  CONCLAVE_TASK_PAYLOAD  its payload\n"
    "  CONCLAVE_TASK_QUEUE    NAME\n"
    "  CONCLAVE_TASK_SLOT     with --jobs N, the job that runs it, from 0 to N - 1\n"
    "  CONCLAVE_ATTEMPT       the number of this attempt, from 1\n"
    "  CONCLAVE_FENCE         the fencing token, which is higher for each new attempt";

constexpr Verb kTaskWorkVerbs[] = {
    {.name = "tasks add",
     .operands = "NAME [ID…]",
     .operand_kinds = {ValueKind::exclusive_name, ValueKind::key_part},
     .summary = "add tasks to a queue",
     .details =
         "Without an ID, it reads one task from each line of standard input: the id, and "
         "optionally a tab and the payload. Empty lines are skipped. An id has 1 to 256 "
         "bytes.\n"
         "\n"
         "An id that is still in the queue is left as it is, even if its task has failed. "
         "If it has another payload there, the other tasks are added, and the exit status is 1. "
         "An id that has finished runs again, unless you give --skip-done.",
     .example = "  conclave tasks add videos *.mov\n"
                "  conclave tasks add videos < list.txt\n"
                "  find in -name '*.mov' -print0 | conclave tasks add videos -0",
     .flags = kTasksAddFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_add},
    {.name = "tasks work",
     .operands = "NAME",
     .operand_kinds = {ValueKind::exclusive_name},
     .takes_command = true,
     .summary = "run a command for each task of a queue",
     .details = kTasksWorkDetails,
     .example = "  conclave tasks work videos --limit 3 -- ./encode.sh\n"
                "  conclave tasks work logs -j 4 -I {} --until-empty -- gzip -- {}",
     .flags = kTasksWorkFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_work},
    {.name = "tasks wait",
     .operands = "NAME",
     .operand_kinds = {ValueKind::name},
     .summary = "wait until no task waits or runs",
     .details = "A terminal shows a progress bar with the time left, and then a summary. The "
                "command outlasts an outage of the cluster. It "
                "exits with status 1 if the queue has failed tasks, or if there is no such queue.",
     .example = "  conclave tasks wait videos --timeout 2h",
     .flags = kTasksWaitFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_wait},
};

}  // namespace

extern constexpr VerbTable kTaskWorkTable = kTaskWorkVerbs;

}  // namespace conclave::cli
