#include "conclave/cli/tasks/tasks_text.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/printing.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/base/text/text.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/table.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/summary.h"

namespace conclave::cli {
namespace {

constexpr std::size_t kPayloadCopiesBytesMax = std::size_t{256} << 20;
constexpr std::string_view kTaskListHeaders[] = {"id", "task id", "task_id", "filename"};
constexpr const char* kExactIdsHint = "; for exact ids, end each with a zero byte and give -0";

std::string task_remark(const TaskInfo& task, std::int64_t now_ms) {
  using std::chrono::milliseconds;
  if (task.state == TaskState::waiting) return "";
  const std::string worker = runner::process_text(task.worker);
  if (task.is_abandoned) return "its worker " + worker + " has died";
  if (task.state == TaskState::running)
    return formatted("on {}, {}", worker, age_text(milliseconds(now_ms - task.worker.since_ms)));
  std::vector<std::string> parts;
  if (!task.reason.empty()) parts.push_back(task.reason + ", on " + worker);
  if (task.due_ms > now_ms)
    parts.push_back("next in " + age_text(milliseconds(task.due_ms - now_ms)));
  return joined(parts, "; ");
}

Error bad_entry(const std::string& place, std::string_view entry, const std::string& flaw) {
  return {Errc::invalid_argument,
          formatted("{}, {}: {}; nothing was added", place, quoted_excerpt(entry), flaw)};
}

Result<void> append_task(std::vector<NewTask>& tasks, std::string_view id,
                         std::string_view payload) {
  if (std::ssize(tasks) == AddOptions().max_backlog)
    return usage_error(formatted("a list may have {} tasks", tasks.size()));
  return tasks::check_task(tasks.emplace_back(NewTask{std::string(id), std::string(payload)}));
}

// Whether a spreadsheet has quoted the cell because it contains a line end or a quote. A JSON
// string does not match, because it escapes its quotes with a backslash.
bool is_quoted_cell(std::string_view cell) {
  return cell.starts_with('"') && !cell.contains("\\\"") &&
         (std::ranges::count(cell, '"') % 2 == 1 || cell.find("\"\"", 1) != cell.npos);
}

// Whether the id may be a quoted cell or a row of them. "Heroes".mp3 is neither, because in CSV a
// separator follows the closing quote.
bool may_be_quoted(std::string_view id) {
  if (id.starts_with("=\"")) return true;  // Excel's way to keep leading zeros
  return id.starts_with('"') &&
         (id.ends_with('"') || id.contains("\",") || id.contains("\";") || is_quoted_cell(id));
}

// Returns why the line may not give the task that the user intended, or "" if it is unambiguous.
std::string doubt_about_task(std::string_view line, std::string_view id, bool is_first) {
  if (const auto plain = warning_about(ValueKind::exclusive_name, id, "the id"); !plain)
    return plain.error().message;
  if (id.contains("\u00a0")) return "the id has a no-break space (U+00A0)";
  // A tab directly after the id is harmless, because it only gives an empty payload.
  if (line.size() > id.size() + 1 && line.ends_with('\t'))
    return "the line ends in a tab, which would become part of the payload; remove it";
  const std::string_view last_cell = line.substr(line.rfind('\t') + 1);
  if (may_be_quoted(id) || is_quoted_cell(last_cell))
    return "the quotes may be a spreadsheet's; remove them";
  const bool is_header = is_first && std::ranges::count(kTaskListHeaders, lower_cased(id)) > 0;
  const bool is_remark = id.starts_with("# ") || id.starts_with("```");
  return is_header || is_remark ? "this may be a header or a comment; remove it" : "";
}

// Whether the id looks like a CSV row. Names such as "Doe, J.", paths, URLs with a query and JSON
// do not count. They are recognized by the text after their last comma.
bool may_be_csv_row(const NewTask& task) {
  const std::string& id = task.id;
  const std::size_t at = id.find_last_of(",;");
  return task.payload.empty() && at != id.npos && id[at + 1] != ' ' &&
         id.find_first_of("/]}", at) == id.npos && (!id.contains('=') || id.starts_with("sep="));
}

}  // namespace

std::string task_state_name(TaskState state) {
  return std::string(enumerator_name(state));
}

Result<std::vector<NewTask>> tasks_in_lines(std::string_view bytes) {
  const bool is_utf16 = bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
  const std::string text = is_utf16 ? saved_text(bytes) : std::string(bytes);
  // CR ends a line only if the text has no LF. Otherwise a lone CR belongs to a payload.
  const char line_end = !text.contains('\n') ? '\r' : '\n';
  std::vector<NewTask> tasks;
  std::size_t number = 0;
  std::size_t first_number = 0;
  for (std::string_view rest = text; !rest.empty();) {
    ++number;
    // as_line() strips a byte order mark from every line, because files may have been concatenated.
    const std::string_view line = as_line(take_until(rest, line_end));
    if (without_padding(trimmed(line)).empty()) continue;
    if (tasks.empty()) first_number = number;
    std::string_view payload = line;
    const std::string_view id = take_until(payload, '\t');
    const Result<void> valid = append_task(tasks, id, payload);
    std::string flaw =
        valid ? doubt_about_task(line, id, tasks.size() == 1) : valid.error().message;
    if (flaw.empty()) continue;
    if ((valid && payload.empty()) || id.contains('\0')) flaw += kExactIdsHint;
    return bad_entry(formatted("line {}", number), line, flaw);
  }
  if (tasks.size() < 2 || !std::ranges::all_of(tasks, may_be_csv_row)) return tasks;
  const std::string flaw = "all lines look like CSV; put a tab between the id and the payload";
  return bad_entry(formatted("line {}", first_number), tasks.front().id, flaw + kExactIdsHint);
}

Result<std::vector<NewTask>> tasks_between_zeros(std::string_view bytes) {
  const bool has_only_lines = !bytes.contains('\0') && bytes.ends_with('\n');
  std::vector<NewTask> tasks;
  for (std::size_t number = 1; !bytes.empty(); ++number) {
    const std::string_view id = take_until(bytes, '\0');
    if (id.empty()) continue;
    if (const Result<void> valid = append_task(tasks, id, ""); !valid) {
      const char* hint = has_only_lines ? "; for a list of lines, leave out -0" : "";
      return bad_entry(formatted("entry {}", number), id, valid.error().message + hint);
    }
  }
  return tasks;
}

Result<void> give_payload(std::vector<NewTask>& tasks, const std::string& payload) {
  const std::size_t copies = std::ranges::count(tasks, std::string(), &NewTask::payload);
  if (copies * payload.size() > kPayloadCopiesBytesMax)
    return usage_error("--payload for all tasks is over the limit of 256 MiB; split the list");
  for (NewTask& task : tasks) {
    if (task.payload.empty()) task.payload = payload;
  }
  return {};
}

std::string added_text(const std::string& name, const AddReport& report) {
  std::string text = formatted(
      "added {} to {}", counted_tasks(static_cast<std::int64_t>(report.count(AddOutcome::added))),
      printable(name));
  const auto mention = [&](AddOutcome outcome, const char* of_one, const char* of_many) {
    if (const std::size_t count = report.count(outcome); count > 0)
      text += formatted("; {}{}", count, count == 1 ? of_one : of_many);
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
                    task.attempts == 0 ? "" : formatted("attempt {}", task.attempts),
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

std::string details_text(const TaskDetails& task, std::int64_t now_ms) {
  using std::chrono::milliseconds;
  const TaskInfo& info = task.info;
  std::string state = task_state_name(info.state);
  if (info.attempts > 0) state += formatted(", attempt {}", info.attempts);
  if (info.is_abandoned) state += "; its worker has died";
  if (info.due_ms > now_ms) state += "; next in " + age_text(milliseconds(info.due_ms - now_ms));
  const std::string worker =
      info.worker.since_ms == 0 ? ""
                                : formatted("{}, started {} ago", runner::process_text(info.worker),
                                            age_text(milliseconds(now_ms - info.worker.since_ms)));
  return detail_field("id:", info.id) + detail_field("state:", state) +
         detail_field("payload:", task.payload) +
         detail_field("checkpoint:", task.checkpoint.value_or("")) +
         detail_field("worker:", worker) + detail_field("error:", info.reason) +
         detail_field("output:", task.output);
}

Json details_json(const TaskDetails& task) {
  Json out = task_json(task.info).add("payload", base64(task.payload));
  out.add("checkpoint", task.checkpoint ? Json(base64(*task.checkpoint)) : Json());
  return std::move(out).add("output", task.output);
}

std::string task_queue_line(const std::string& name, const TaskQueueStatus& status) {
  std::string line = printable(name) + ": " + task_counts_text(status);
  if (status.finished && *status.finished > 0)
    line += formatted("; {} finished in this batch", *status.finished);
  if (!status.finished && status.unfinished() > 0) line += "; unknown how many have finished";
  return line + "\n";
}

Json task_queue_json(const std::string& name, const TaskQueueStatus& status) {
  Json out = Json::object().add("name", name).add("waiting", TaskQueueRecord{status}.waiting());
  out.add("running", status.running).add("failed", status.failed).add("workers", status.workers);
  out.add("limit", status.limit).add("paused", status.paused);
  return std::move(out).add("finished", status.finished ? Json(*status.finished) : Json());
}

}  // namespace conclave::cli
