#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/text.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::cli {

// The task states, in the order in which `tasks list` prints them.
inline constexpr TaskState kTaskStates[] = {TaskState::running, TaskState::failed,
                                            TaskState::retrying, TaskState::waiting};
std::string task_state_name(TaskState state);

// Parses one task from each non-blank line: an id, optionally followed by a tab and a payload.
// Fails with invalid_argument at the first invalid line. A line is also invalid if its id is not
// exactly the text that an editor or a spreadsheet would display.
Result<std::vector<NewTask>> tasks_in_lines(std::string_view bytes);
// Parses NUL-terminated task ids, as `find -print0` writes them. The ids are taken verbatim.
Result<std::vector<NewTask>> tasks_between_zeros(std::string_view bytes);
// Gives `payload` to each task that has none. Fails with invalid_argument if these copies would
// exceed 256 MiB in total.
Result<void> give_payload(std::vector<NewTask>& tasks, const std::string& payload);

// Returns a line such as "added 2 tasks to videos; 1 was already in the queue".
std::string added_text(const std::string& name, const AddReport& report);
Json added_json(const AddReport& report);

std::string task_table(const std::vector<TaskInfo>& tasks, std::int64_t now_ms);
Json task_json(const TaskInfo& task);
std::string details_text(const TaskDetails& task, std::int64_t now_ms);
Json details_json(const TaskDetails& task);
// Returns a line such as "videos: 3 waiting, 1 running, 0 failed; 2 workers".
std::string task_queue_line(const std::string& name, const TaskQueueStatus& status);
Json task_queue_json(const std::string& name, const TaskQueueStatus& status);

}  // namespace conclave::cli
