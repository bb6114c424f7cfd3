#include "conclave/runner/policies/once_text.h"

#include <ctime>

#include "conclave/base/text/format.h"
#include "conclave/runner/supervisor/queue_text.h"

namespace conclave::runner {

std::string length_text(std::chrono::milliseconds length) {
  const std::int64_t seconds = length.count() / 1000;
  if (seconds == 0) return formatted("{} ms", length.count());
  if (seconds < 60) return formatted("{} s", seconds);
  if (seconds < 3600) {
    return formatted("{} min {} s", seconds / 60, seconds % 60);
  }
  return formatted("{} h {} min", seconds / 3600, seconds / 60 % 60);
}

std::string time_text(std::int64_t since_1970_ms) {
  const std::time_t time = since_1970_ms / 1000;
  std::tm parts{};
  char text[32] = "";
  if (::localtime_r(&time, &parts) == nullptr) return "?";
  const std::size_t size = std::strftime(text, sizeof(text), "%F %T", &parts);
  return {text, size};
}

std::string not_here_text(const std::string& name, const TickAnswer& answer) {
  const std::string job = name_text(name);
  const std::string machine = answer.newest ? process_text(answer.newest->info) : "another machine";
  switch (answer.state) {
    case TickState::done:
      return formatted("{} is done: {} ran it{}", job, machine,
                       answer.newest ? " in " + length_text(answer.newest->duration) : "");
    case TickState::left_out:
      return job + " is left out this time: " + machine + " still runs it for an earlier period";
    case TickState::given_up:
      return job + " has failed in this period, last on " + machine +
             ", and is not repeated; to run it again, add --attempts " +
             std::to_string(answer.newest ? answer.newest->attempt + 1 : 2);
    case TickState::due:
    case TickState::under_way:
      break;
  }
  return formatted("{} is under way: {} runs it", job, machine);
}

std::string other_job_text(const std::string& name) {
  return "the command was not run, because another one was started as " + name_text(name) +
         " in this period; give each job its own name, or the same --label if they are one job";
}

std::string early_text(const std::string& name, const JobRun& run) {
  // Ignores differences below a minute, which clock skew or a slow start can cause.
  if (run.regular_ms - run.tick_ms < 60'000) return "";
  return formatted("this run of {} takes the place of the one at {}", name_text(name),
                   time_text(run.regular_ms));
}

}  // namespace conclave::runner
