#include "conclave/cli/tasks/tasks_text.h"

#include <chrono>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/format/table.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/tasks/summary.h"

namespace conclave::cli {
namespace {

std::string task_remark(const TaskInfo& task, std::int64_t now_ms) {
  using std::chrono::milliseconds;
  if (task.state == TaskState::waiting) return "";
  const std::string worker = runner::process_text(task.worker);
  if (task.is_abandoned) return "its worker " + worker + " has died";
  if (task.state == TaskState::running)
    return "on " + worker + ", " + age_text(milliseconds(now_ms - task.worker.since_ms));
  std::vector<std::string> parts;
  if (!task.reason.empty()) parts.push_back(task.reason + ", on " + worker);
  if (task.due_ms > now_ms)
    parts.push_back("next in " + age_text(milliseconds(task.due_ms - now_ms)));
  return joined(parts, "; ");
}

}  // namespace

std::string task_state_name(TaskState state) {
  constexpr const char* kNames[] = {"waiting", "running", "retrying", "failed"};
  return kNames[static_cast<std::size_t>(state)];
}

std::vector<NewTask> tasks_in_lines(std::string_view bytes, const std::string& payload) {
  // A zero byte or a lone CR in a list of lines is a mistake or a part of a payload, and no hint at
  // an encoding.
  const bool is_utf16 = bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
  const bool is_as_given = bytes.find_first_of(std::string_view("\n\0", 2)) != bytes.npos;
  const std::string text = is_as_given && !is_utf16 ? std::string(bytes) : saved_text(bytes);
  std::vector<NewTask> tasks;
  for (std::string_view rest = text; !rest.empty();) {
    // Lists that were joined have a byte order mark in the middle.
    std::string_view line = as_line(take_until(rest, '\n'));
    if (without_padding(line).empty()) continue;
    const std::string_view id = take_until(line, '\t');
    tasks.push_back({std::string(id), line.empty() ? payload : std::string(line)});
  }
  return tasks;
}

std::string added_text(const std::string& name, const AddReport& report) {
  std::string text = "added " +
                     counted_tasks(static_cast<std::int64_t>(report.count(AddOutcome::added))) +
                     " to " + printable(name);
  const auto mention = [&](AddOutcome outcome, const char* of_one, const char* of_many) {
    if (const std::size_t count = report.count(outcome); count > 0)
      text += "; " + std::to_string(count) + (count == 1 ? of_one : of_many);
  };
  mention(AddOutcome::already_queued, " was already in the queue", " were already in the queue");
  mention(AddOutcome::recently_done, " has finished recently", " have finished recently");
  return text + "\n";
}

Json added_json(const AddReport& report) {
  return Json::object()
      .add("added", report.count(AddOutcome::added))
      .add("already_queued", report.count(AddOutcome::already_queued))
      .add("recently_done", report.count(AddOutcome::recently_done));
}

std::string task_table(const std::vector<TaskInfo>& tasks, std::int64_t now_ms) {
  Rows rows;
  rows.reserve(tasks.size());
  for (const TaskInfo& task : tasks) {
    rows.push_back({printable(task.id), task_state_name(task.state),
                    task.attempts == 0 ? "" : "attempt " + std::to_string(task.attempts),
                    printable(task_remark(task, now_ms))});
  }
  return aligned(rows, "  ");
}

Json task_json(const TaskInfo& task) {
  Json out = Json::object().add("id", task.id).add("state", task_state_name(task.state));
  out.add("attempts", task.attempts).add("reason", task.reason).add("host", task.worker.host);
  out.add("pid", task.worker.pid).add("began_ms", task.worker.since_ms);
  return std::move(out).add("abandoned", task.is_abandoned).add("due_ms", task.due_ms);
}

Json task_queue_json(const std::string& name, const TaskQueueStatus& status) {
  Json out = Json::object().add("name", name).add("waiting", TaskQueueRecord{status}.waiting());
  out.add("running", status.running).add("failed", status.failed).add("workers", status.workers);
  return std::move(out).add("limit", status.limit).add("paused", status.paused);
}

}  // namespace conclave::cli
