#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/tasks/task_queue.h"

// What the verbs of `conclave tasks` read and print. Pure.
namespace conclave::cli {

// In the order in which `tasks list` prints them.
inline constexpr TaskState kTaskStates[] = {TaskState::running, TaskState::failed,
                                            TaskState::retrying, TaskState::waiting};
std::string task_state_name(TaskState state);

// One task for each line that is not blank: an id, and optionally a tab and a payload. Errors:
// invalid_argument, which shows the first line that is bad, or that would give another id than an
// editor or a spreadsheet shows.
Result<std::vector<NewTask>> tasks_in_lines(std::string_view bytes);
// One task for each id that ends in a zero byte, as `find -print0` writes them. The ids are exact.
Result<std::vector<NewTask>> tasks_between_zeros(std::string_view bytes);
// Gives `payload` to each task that has none. Errors: invalid_argument: the copies are too large.
Result<void> give_payload(std::vector<NewTask>& tasks, const std::string& payload);

// "added 2 tasks to videos; 1 was already in the queue"
std::string added_text(const std::string& name, const AddReport& report);
Json added_json(const AddReport& report);

std::string task_table(const std::vector<TaskInfo>& tasks, std::int64_t now_ms);
Json task_json(const TaskInfo& task);
// A field of `tasks show`; nothing for an empty value. Further lines are indented, so that none can
// pass for a field.
std::string detail_field(std::string label, std::string_view value);
std::string details_text(const TaskDetails& task, std::int64_t now_ms);
Json details_json(const TaskDetails& task);
// "videos: 3 waiting, 1 running, 0 failed; 2 workers; 7 finished in this batch"
std::string task_queue_line(const std::string& name, const TaskQueueStatus& status);
Json task_queue_json(const std::string& name, const TaskQueueStatus& status);

}  // namespace conclave::cli
