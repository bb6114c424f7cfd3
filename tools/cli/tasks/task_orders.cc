#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "conclave/cli/format/table.h"
#include "conclave/cli/tasks/tasks_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/session/wall_clock.h"
#include "conclave/tasks/summary.h"

// The verbs with which an operator looks at a task queue, and changes it.
namespace conclave::cli {
namespace {

constexpr TextFlag kTaskStateFlag{"state", ValueKind::word};
constexpr BooleanFlag kAllTasksFlag{"all"};
constexpr BooleanFlag kWholeQueueFlag{"queue"};

// Finished tasks are removed from the queue, so TaskState has no value for "done".
constexpr const char* kDoneState = "done";

// `choices` are the words that the verb takes. Errors: invalid_argument.
Result<std::optional<TaskState>> chosen_task_state(const Arguments& arguments,
                                                   const std::string& choices) {
  if (!arguments.has(kTaskStateFlag)) return std::optional<TaskState>();
  const std::string word = arguments.get(kTaskStateFlag);
  const auto* const state = std::ranges::find(kTaskStates, word, task_state_name);
  if (state != std::end(kTaskStates)) return std::optional(*state);
  return usage_error("--state is " + choices + ", not " + printable(word));
}

Result<std::string> list_task_queues(Client& client, bool as_json) {
  const Result<std::vector<std::string>> names = TaskQueue::names(client);
  if (!names) return names.error();
  std::string text;
  Json all = Json::array();
  for (const std::string& name : *names) {
    const Result<TaskQueueStatus> status = TaskQueue(client, name).status();
    if (!status) return status.error();
    if (!status->exists) continue;
    text += task_queue_line(name, *status);
    all.push(task_queue_json(name, *status));
  }
  return as_json ? all.line() : text;
}

Json done_task_json(const std::string& id) {
  return Json::object().add("id", id).add("state", kDoneState);
}

Result<std::string> list_done_tasks(const TaskQueue& queue, const TaskQueueStatus& status,
                                    bool as_json) {
  const Result<std::vector<std::string>> ids = queue.done_ids();
  if (!ids) return ids.error();
  if (as_json)
    return task_queue_json(queue.name(), status)
        .add("tasks", Json::array(*ids, done_task_json))
        .line();
  Rows rows;
  for (const std::string& id : *ids) rows.push_back({printable(id), kDoneState});
  return task_queue_line(queue.name(), status) + aligned(rows, "  ");
}

Result<std::string> list_tasks(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "tasks list");
  if (!json) return json.error();
  const bool lists_done = arguments.get(kTaskStateFlag) == kDoneState;
  const auto chosen = chosen_task_state(arguments, "waiting, running, retrying, failed or done");
  if (!chosen && !lists_done) return chosen.error();
  if (arguments.has(kTaskStateFlag) && arguments.operands.empty())
    return usage_error("--state needs the NAME of a queue");
  auto client = connect(arguments);
  if (!client) return client.error();
  if (arguments.operands.empty()) return list_task_queues(*client, *json);
  const TaskQueue queue(*client, arguments.operands.front());
  const Result<TaskQueueStatus> status = existing_queue_status(queue);
  if (!status) return status.error();
  if (lists_done) return list_done_tasks(queue, *status, *json);
  std::vector<TaskInfo> tasks;
  for (const TaskState state : kTaskStates) {
    if (chosen->value_or(state) != state) continue;
    const Result<std::vector<TaskInfo>> found = queue.list_all(state);
    if (!found) return found.error();
    tasks.insert(tasks.end(), found->begin(), found->end());
  }
  if (*json)
    return task_queue_json(queue.name(), *status)
        .add("tasks", Json::array(tasks, task_json))
        .line();
  return task_queue_line(queue.name(), *status) + task_table(tasks, session::wall_clock_ms());
}

Result<std::string> show_task(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "tasks show");
  if (!json) return json.error();
  auto client = connect(arguments);
  if (!client) return client.error();
  const TaskQueue queue(*client, arguments.operands.front());
  const std::string& id = arguments.operands.at(1);
  const Result<TaskDetails> task = queue.details(id);
  if (task)
    return *json ? details_json(*task).line() : details_text(*task, session::wall_clock_ms());
  if (task.error().code != Errc::not_found) return task.error();
  if (const Result<TaskQueueStatus> status = existing_queue_status(queue); !status)
    return status.error();
  const Result<bool> is_done = queue.is_done(id);
  if (!is_done || !*is_done) return is_done ? task.error() : is_done.error();
  return *json ? done_task_json(id).line()
               : detail_field("id:", id) + detail_field("state:", kDoneState);
}

// Runs `order` on the queue that the first operand names. A missing queue is an error, to catch
// typos, unless `may_create` is set for commands that make sense before the first task.
int order_task_queue(const Arguments& arguments, bool may_create,
                     const std::function<int(const TaskQueue&)>& order) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const TaskQueue queue(*client, arguments.operands.front());
  const Result<TaskQueueStatus> status = existing_queue_status(queue);
  if (!status && (!may_create || status.error().code != Errc::not_found))
    return fail(status.error());
  const int exit_status = order(queue);
  if (!status && exit_status == 0) say("created the queue " + printable(queue.name()));
  return exit_status;
}

int finish_task_order(const Result<void>& done) {
  return done ? 0 : fail(done.error());
}

int print_task_count(const char* verb, const Result<std::int64_t>& count) {
  return count ? print(verb + counted_tasks(*count) + "\n") : fail(count.error());
}

// Runs `order` for each id operand. Continues if a task is missing or in the wrong state.
int order_each_task(const Arguments& arguments, const char* verb,
                    const std::function<Result<void>(const std::string&)>& order) {
  std::int64_t count = 0;
  int status = 0;
  for (const std::string& id : std::span(arguments.operands).subspan(1)) {
    const Result<void> done = order(id);
    if (done) {
      ++count;
      continue;
    }
    status = fail(done.error());
    if (done.error().code != Errc::not_found && done.error().code != Errc::refused) break;
  }
  return std::max(status, print_task_count(verb, count));
}

int run_tasks_retry(const Arguments& arguments) {
  const bool all = arguments.get(kAllTasksFlag);
  if (all == (arguments.operands.size() > 1))
    return fail(usage_error("tasks retry needs either ids or --all"));
  return order_task_queue(arguments, /*may_create=*/false, [&](const TaskQueue& queue) {
    if (all) return print_task_count("retrying ", queue.retry_failed());
    return order_each_task(arguments, "retrying ", std::bind_front(&TaskQueue::retry, &queue));
  });
}

int run_tasks_remove(const Arguments& arguments) {
  const auto state = chosen_task_state(arguments, "waiting, running, retrying or failed");
  if (!state) return fail(state.error());
  const bool whole = arguments.get(kWholeQueueFlag);
  const bool all = arguments.get(kAllTasksFlag);
  if ((whole || all || *state) == (arguments.operands.size() > 1))
    return fail(usage_error("tasks remove needs either ids, --state, --all or --queue"));
  return order_task_queue(arguments, /*may_create=*/false, [&](const TaskQueue& queue) {
    if (whole) return finish_task_order(queue.remove_queue());
    if (all) return print_task_count("removed ", queue.clear());
    if (*state) return print_task_count("removed ", queue.remove_all(**state));
    return order_each_task(arguments, "removed ", std::bind_front(&TaskQueue::remove, &queue));
  });
}

int run_tasks_pause(const Arguments& arguments) {
  return order_task_queue(arguments, /*may_create=*/true,
                          [](const TaskQueue& queue) { return finish_task_order(queue.pause()); });
}

int run_tasks_resume(const Arguments& arguments) {
  return order_task_queue(arguments, /*may_create=*/false,
                          [](const TaskQueue& queue) { return finish_task_order(queue.resume()); });
}

int run_tasks_limit(const Arguments& arguments) {
  // "No limit" is written as "none", because users could mistake a limit of 0 for a pause.
  const std::string& word = arguments.operands.at(1);
  const std::int64_t limit = parse_number(word).value_or(0);
  if (limit < 1 && word != "none")
    return fail(usage_error("LIMIT is a number from 1, or none; not " + printable(word)));
  return order_task_queue(arguments, /*may_create=*/true, [limit](const TaskQueue& queue) {
    return finish_task_order(queue.set_limit(limit));
  });
}

constexpr Flag kTasksListFlags[] = {
    {kTaskStateFlag,
     {.help = "only the tasks that are waiting, running, retrying or failed; done lists the "
              "finished ids that the queue remembers"}},
};
constexpr Flag kTasksRetryFlags[] = {{kAllTasksFlag, {.help = "retry all failed tasks"}}};
constexpr Flag kTasksRemoveFlags[] = {
    {kTaskStateFlag, {.help = "remove all tasks that are waiting, running, retrying or failed"}},
    {kAllTasksFlag,
     {.help = "remove all tasks in these four states; the queue keeps its settings",
      .excludes = "state queue"}},
    {kWholeQueueFlag,
     {.help = "remove a queue that has no tasks and no workers, with its limit and its memory of "
              "finished ids",
      .excludes = "state"}},
};

constexpr Verb kTaskOrderVerbs[] = {
    {.name = "tasks list",
     .operands = "[NAME]",
     .operand_kinds = {ValueKind::name},
     .summary = "list the queues, or the tasks of one queue",
     .details = "In the counts, tasks that wait for a further attempt are among the waiting ones. "
                "A batch begins when tasks are added to a queue in which none waits or runs.",
     .example = "  conclave tasks list\n"
                "  conclave tasks list videos --state failed -w json",
     .flags = kTasksListFlags,
     .recipe = &kTaskQueueRecipe,
     .run = [](const Arguments& arguments) { return print(list_tasks(arguments)); }},
    {.name = "tasks show",
     .operands = "NAME ID",
     .operand_kinds = {ValueKind::name, ValueKind::name},
     .summary = "show a task with its payload, checkpoint, worker and last error",
     .details = "The error includes the end of COMMAND's standard error if the worker has "
                "--keep-errors. In JSON, the payload and the checkpoint are in base64.",
     .example = "  conclave tasks show videos intro.mov",
     .recipe = &kTaskQueueRecipe,
     .run = [](const Arguments& arguments) { return print(show_task(arguments)); }},
    {.name = "tasks retry",
     .operands = "NAME [ID…]",
     .operand_kinds = {ValueKind::name, ValueKind::name},
     .summary = "let failed tasks start again",
     .details = "Each task keeps its checkpoint, and gets all its attempts anew. You can also name "
                "a task that pauses before a retry.",
     .example = "  conclave tasks retry videos intro.mov\n"
                "  conclave tasks retry videos --all",
     .flags = kTasksRetryFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_retry},
    {.name = "tasks remove",
     .operands = "NAME [ID…]",
     .operand_kinds = {ValueKind::name, ValueKind::name},
     .summary = "remove tasks with their checkpoints, or an empty queue",
     .details = "If a task is running, its worker terminates COMMAND and takes the next task.",
     .example = "  conclave tasks remove videos intro.mov\n"
                "  conclave tasks remove videos --state failed",
     .flags = kTasksRemoveFlags,
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_remove},
    {.name = "tasks pause",
     .operands = "NAME",
     .operand_kinds = {ValueKind::name},
     .summary = "let no further task start",
     .details = "Running tasks go on, and tasks can still be added.",
     .example = "  conclave tasks pause videos",
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_pause},
    {.name = "tasks resume",
     .operands = "NAME",
     .operand_kinds = {ValueKind::name},
     .summary = "let tasks start again after a pause",
     .example = "  conclave tasks resume videos",
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_resume},
    {.name = "tasks limit",
     .operands = "NAME LIMIT",
     .operand_kinds = {ValueKind::name, ValueKind::word},
     .summary = "change how many tasks may run at once",
     .details = "LIMIT is a number, or none. Running tasks go on. A worker's --limit does not undo "
                "the change.",
     .example = "  conclave tasks limit videos 10",
     .recipe = &kTaskQueueRecipe,
     .run = run_tasks_limit},
};

}  // namespace

extern constexpr VerbTable kTaskOrderTable = kTaskOrderVerbs;

}  // namespace conclave::cli
