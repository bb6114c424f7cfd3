#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/cli/format/progress_bar.h"
#include "conclave/cli/format/terminal_line.h"
#include "conclave/cli/tasks/tasks_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/policies/tasks.h"
#include "conclave/runner/supervisor/retry.h"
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

int run_tasks_add(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "tasks add");
  if (!json) return fail(json.error());
  // A password may come from standard input too, and is its first line then.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const std::string payload = arguments.get(kPayloadFlag);
  std::vector<NewTask> tasks;
  for (const std::string& id : std::span(arguments.operands).subspan(1))
    tasks.push_back({id, payload});
  if (tasks.empty()) {
    const Result<std::string> lines = all_of_standard_input();
    if (!lines) return fail(lines.error());
    tasks = tasks_in_lines(*lines, payload);
  }
  auto client = Client::connect(*std::move(options));
  if (!client) return fail(client.error());
  const TaskQueue queue(*client, arguments.operands.front());
  // An empty batch is a batch too, for which `work` and `wait` must find a queue.
  if (const auto status = tasks.empty() ? queue.status() : TaskQueueStatus{.exists = true};
      !status || !status->exists) {
    const Result<void> created = status ? queue.resume() : status.error();
    if (!created) return fail(created.error());
  }
  const AddReport report = queue.add(std::move(tasks), {.skip_done = arguments.get(kSkipDoneFlag),
                                                        .timeout = arguments.get(kTimeoutFlag)});
  if (!report.error) {
    return print(*json ? added_json(report).line() : added_text(queue.name(), report));
  }
  const int status = fail(*report.error);
  if (report.count(AddOutcome::added) + report.count(AddOutcome::unknown) > 0)
    say("to add the rest, repeat this command with --skip-done");
  return status;
}

int run_tasks_work(const Arguments& arguments) {
  if (arguments.command.empty()) return fail(usage_error("tasks work needs a COMMAND, after --"));
  runner::WorkRequest request{.name = arguments.operands.front(),
                              .worker = {.initial_limit = arguments.get(kTaskLimitFlag),
                                         .retries = arguments.get(kRetriesFlag),
                                         .retry_pause = arguments.get(kRetryPauseFlag),
                                         .label = arguments.command.front()},
                              .until_empty = arguments.get(kUntilEmptyFlag),
                              .environment = connection_variables(arguments)};
  request.environment.emplace_back(kTaskNamespaceVariable, arguments.get(kNamespaceFlag));
  if (auto good = session::check_part("NAME", request.name); !good) return fail(good.error());
  if (arguments.has(kTaskLimitFlag) && request.worker.initial_limit < 1)
    return fail(usage_error("--limit is at least 1"));
  if (request.worker.retries < 0) return fail(usage_error("--retries is at least 0"));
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
    // The queue also remembers earlier batches, and forgets old tasks.
    done_ += std::max<std::int64_t>(0, status.done - remembered_.value_or(status.done));
    remembered_ = status.done;
    if (status.unfinished() == 0) {
      if (status.failed == 0) return 0;
      say(printable(name_ + " " + summarize(name_, {status}).findings.front().text));
      return static_cast<int>(ExitStatus::failed);
    }
    // Workers that start together with this command get a moment.
    const std::string obstacle = status.paused                            ? "is paused"
                                 : TaskQueueRecord{status}.lacks_worker() ? "has no worker"
                                                                          : "";
    readings_ = std::exchange(obstacle_, obstacle) == obstacle ? readings_ + 1 : 0;
    if (readings_ == 2 && !obstacle.empty()) say(printable(name_) + " " + obstacle);
    const Progress progress{done_, status.failed, status.running,
                            done_ + status.failed + status.unfinished()};
    line_.show(progress.line(std::to_string(done_) + " of " + std::to_string(progress.total) +
                                 " done, " + std::to_string(status.running) + " running, " +
                                 std::to_string(status.failed) + " failed",
                             line_.columns()));
    return std::nullopt;
  }
  void clear() { line_.clear(); }

 private:
  std::string name_;
  TerminalLine line_;
  std::int64_t done_ = 0;  // since the first reading
  std::optional<std::int64_t> remembered_;
  std::string obstacle_;
  std::int64_t readings_ = 0;  // that have confirmed the obstacle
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
     {.help = "leave out ids that have finished recently, to repeat an interrupted batch"}},
    {kTimeoutFlag, {.fallback = "30s", .help = "how long to wait for an unreachable cluster"}},
};

constexpr Flag kTasksWorkFlags[] = {
    {kTaskLimitFlag,
     {.help = "how many tasks may run at once, on all workers together; it is stored only if the "
              "queue has no limit yet"}},
    {kUntilEmptyFlag,
     {.help =
          "exit with status 0 once no task waits or runs, or with 1 if there is no such queue"}},
    {kRetriesFlag,
     {.fallback = "3",
      .help = "how often a task is tried again after it fails or its worker dies"}},
    {kRetryPauseFlag,
     {.fallback = "5s",
      .help = "the pause after a task's first failure; it doubles each time, up to 1h"}},
    kTtlRow,
    {kMaxRuntimeFlag, {.help = "terminate COMMAND after this time, and count that as a failure"}},
    kKillAfterRow,
    {kQuietFlag, {.letter = 'q', .help = "print no messages about waiting for the cluster"}},
};

constexpr Flag kTasksWaitFlags[] = {
    {kTimeoutFlag, {.help = "exit with status 120 after this time (default: no limit)"}},
};

constexpr std::string_view kTasksWorkDetails =
    "Runs COMMAND for one task after another. Start as many workers as you like, on any machines. "
    "COMMAND is supervised in the same way as under conclave lock, but its standard input is "
    "empty.\n"
    "\n"
    "If COMMAND exits with status 0, the task is finished. Otherwise the task is tried again after "
    "a pause, and set aside as failed after its last attempt. If a worker dies, another one takes "
    "its task over after --ttl. So COMMAND must be idempotent. It can record how far it has come "
    "with conclave checkpoint.\n"
    "\n"
    "SIGTERM or Ctrl-C stops COMMAND and the worker, and puts the task back without using an "
    "attempt. If the cluster is unreachable for too long, COMMAND is terminated, no attempt is "
    "used, and the worker waits for the cluster. If COMMAND cannot be started, the worker puts the "
    "task back, and exits with status 126 or 127.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_TASK_ID       the task's id\n"
    "  CONCLAVE_TASK_PAYLOAD  its payload\n"
    "  CONCLAVE_TASK_QUEUE    NAME\n"
    "  CONCLAVE_ATTEMPT       the number of this attempt, from 1\n"
    "  CONCLAVE_FENCE         a number that is higher for each new attempt";

constexpr Verb kTaskWorkVerbs[] = {
    {.name = "tasks add",
     .operands = "NAME [ID…]",
     .operand_kinds = {ValueKind::exclusive_name, ValueKind::key_part},
     .checks_format = true,
     .summary = "add tasks to a queue",
     .details = "Without an ID, it reads one task from each line of standard input: the id, and "
                "optionally a tab and the payload. Empty lines are skipped. An id has 1 to 256 "
                "bytes.\n"
                "\n"
                "An id that is still in the queue is left as it is, even if its task has failed. "
                "An id that has finished runs again, unless you give --skip-done.",
     .example = "  conclave tasks add videos *.mov\n"
                "  conclave tasks add videos --skip-done < list.txt",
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
                "  conclave tasks work logs --until-empty -- sh -c 'gzip \"$CONCLAVE_TASK_ID\"'",
     .flags = kTasksWorkFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_work},
    {.name = "tasks wait",
     .operands = "NAME",
     .operand_kinds = {ValueKind::name},
     .summary = "wait until no task waits or runs",
     .details =
         "A terminal shows a progress bar. The command outlasts an outage of the cluster. It "
         "exits with status 1 if the queue has failed tasks, or if there is no such queue.",
     .example = "  conclave tasks wait videos --timeout 2h",
     .flags = kTasksWaitFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_wait},
};

}  // namespace

std::span<const Verb> task_work_verbs() {
  return kTaskWorkVerbs;
}

}  // namespace conclave::cli
