#include "conclave/cli/once/once_text.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

std::string machine_text(const JobRun& run) {
  Contender machine;
  machine.info = run.info;
  return contender_text(machine);
}

// "120 ms", "12 s", "3 min 40 s", "2 h 5 min"
std::string length_text(std::chrono::milliseconds length) {
  const std::int64_t seconds = length.count() / 1000;
  if (seconds == 0) return std::to_string(length.count()) + " ms";
  if (seconds < 60) return std::to_string(seconds) + " s";
  if (seconds < 3600) {
    return std::to_string(seconds / 60) + " min " + std::to_string(seconds % 60) + " s";
  }
  return std::to_string(seconds / 3600) + " h " + std::to_string(seconds / 60 % 60) + " min";
}

// In the local time zone.
std::string time_text(std::int64_t since_1970_ms) {
  const std::time_t time = since_1970_ms / 1000;
  std::tm parts{};
  char text[32] = "";
  if (::localtime_r(&time, &parts) == nullptr) return "?";
  const std::size_t size = std::strftime(text, sizeof(text), "%F %T", &parts);
  return {text, size};
}

std::string_view state_name(JobRun::State state) {
  switch (state) {
    case JobRun::State::running:
      return "running";
    case JobRun::State::succeeded:
      return "succeeded";
    case JobRun::State::failed:
      return "failed";
    case JobRun::State::died:
      return "died";
  }
  return "";
}

std::string end_text(const JobRun& run) {
  std::string text(state_name(run.state));
  if (run.state == JobRun::State::failed) text += " (" + std::to_string(run.status) + ")";
  return text;
}

Json run_json(const JobRun& run) {
  Json out = Json::object().add("number", run.number).add("tick_ms", run.tick_ms);
  out.add("attempt", run.attempt).add("state", state_name(run.state));
  const bool ended = run.state == JobRun::State::succeeded || run.state == JobRun::State::failed;
  if (ended) out.add("status", run.status);
  out.add("began_ms", run.info.since_ms);
  // The end of a run that has died is not known.
  if (run.state != JobRun::State::died) out.add("duration_ms", run.duration.count());
  if (run.left_out > 0) out.add("left_out", run.left_out);
  out.add("host", run.info.host).add("pid", run.info.pid).add("label", run.info.label);
  out.add("fence", run.lock.fence().revision);
  return out;
}

Json job_json(const Job& job) {
  return Json::object().add("name", job.name).add("runs", Json::array(job.runs, run_json));
}

}  // namespace

std::string not_here_text(const std::string& name, const TickAnswer& answer) {
  const std::string job = name_text(name);
  const std::string machine = answer.newest ? machine_text(*answer.newest) : "another machine";
  switch (answer.state) {
    case TickState::done:
      return job + " is done: " + machine + " ran it" +
             (answer.newest ? " in " + length_text(answer.newest->duration) : "");
    case TickState::left_out:
      return job + " is left out this time: " + machine + " still runs it for an earlier period";
    case TickState::given_up:
      return job + " is given up until the next period: it has failed too often, last on " +
             machine + "; see conclave once --list";
    case TickState::due:
    case TickState::under_way:
      break;
  }
  return job + " is under way: " + machine + " runs it";
}

std::string early_text(const std::string& name, const JobRun& run) {
  // Ignores differences below a minute, which clock skew or a slow start can cause.
  if (run.regular_ms - run.tick_ms < 60'000) return "";
  return "this run of " + name_text(name) + " takes the place of the one at " +
         time_text(run.regular_ms);
}

std::string jobs_text(const std::string& name, const JobList& list) {
  if (list.jobs.empty()) {
    return name.empty() ? "no job has run yet\n" : name_text(name) + " has not run yet\n";
  }
  std::string out;
  for (const Job& job : list.jobs) {
    out += name_text(job.name) + "\n";
    for (const JobRun& run : job.runs) {
      const auto column = [](std::string text, std::size_t width) {
        text.resize(std::max(width, text.size()), ' ');
        return text + "  ";
      };
      if (run.left_out > 0) {
        const std::string periods = run.left_out == 1
                                        ? "this period"
                                        : std::to_string(run.left_out) + " periods up to this one";
        out += "  " + time_text(run.left_out_ms) + "  " + column("left out", 12) + column("-", 11) +
               periods + ", behind the run below\n";
      }
      const std::string length = run.state == JobRun::State::died ? "-" : length_text(run.duration);
      out += "  " + time_text(run.tick_ms) + "  " + column(end_text(run), 12) + column(length, 11) +
             machine_text(run) + "\n";
    }
  }
  return out;
}

std::string jobs_json(const JobList& list) {
  Json out = Json::object().add("revision", list.revision);
  return out.add("jobs", Json::array(list.jobs, job_json)).line();
}

}  // namespace conclave::cli
