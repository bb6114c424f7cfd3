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

// One task for each line that is not blank: an id, and optionally a tab and a payload. The bytes
// may have any form of saved_text(). A task without a payload of its own gets `payload`.
// Errors: invalid_argument, which shows the first bad line.
Result<std::vector<NewTask>> tasks_in_lines(std::string_view bytes, const std::string& payload);
// The same for ids that each end in a zero byte, as `find -print0` writes them.
Result<std::vector<NewTask>> tasks_between_zeros(std::string_view bytes,
                                                 const std::string& payload);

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
