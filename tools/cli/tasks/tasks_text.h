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
std::vector<NewTask> tasks_in_lines(std::string_view bytes, const std::string& payload);

// "added 2 tasks to videos; 1 was already in the queue"
std::string added_text(const std::string& name, const AddReport& report);
Json added_json(const AddReport& report);

std::string task_table(const std::vector<TaskInfo>& tasks, std::int64_t now_ms);
Json task_json(const TaskInfo& task);
Json task_queue_json(const std::string& name, const TaskQueueStatus& status);

}  // namespace conclave::cli
