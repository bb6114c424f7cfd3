#include "conclave/cli/once/once_text.h"

#include <algorithm>

#include "conclave/base/text/format.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/once/summary.h"
#include "conclave/runner/policies/once_text.h"

namespace conclave::cli {
namespace {

std::string end_text(const JobRun& run) {
  std::string text(JobRecord::state_of(run));
  if (run.state == JobRun::State::failed) text += formatted(" ({})", run.status);
  return text;
}

Json run_json(const JobRun& run) {
  Json out = Json::object().add("number", run.number).add("tick_ms", run.tick_ms);
  out.add("attempt", run.attempt).add("state", JobRecord::state_of(run));
  const bool ended = run.state == JobRun::State::succeeded || run.state == JobRun::State::failed;
  if (ended) out.add("status", run.status);
  out.add("began_ms", run.info.since_ms);
  // The duration of a run whose process has died is unknown.
  if (run.state != JobRun::State::died) out.add("duration_ms", run.duration.count());
  if (run.left_out > 0) out.add("left_out", run.left_out);
  if (!run.terminated.empty()) out.add("terminated", run.terminated);
  out.add("host", run.info.host).add("pid", run.info.pid).add("label", run.info.label);
  out.add("fence", run.lock.fence().revision);
  return out;
}

Json job_json(const Job& job) {
  return Json::object().add("name", job.name).add("runs", Json::array(job.runs, run_json));
}

}  // namespace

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
                                        : formatted("{} periods up to this one", run.left_out);
        out += "  " + runner::time_text(run.left_out_ms) + "  " + column("left out", 12) +
               column("-", 11) + periods + ", behind the run below\n";
      }
      const std::string length =
          run.state == JobRun::State::died ? "-" : runner::length_text(run.duration);
      out += "  " + runner::time_text(run.tick_ms) + "  " + column(end_text(run), 12) +
             column(length, 11) + process_text(run.info);
      if (!run.terminated.empty())
        out += "; its last processes were terminated: " + printable(run.terminated);
      out += "\n";
    }
  }
  return out;
}

std::string jobs_json(const JobList& list) {
  Json out = Json::object().add("revision", list.revision);
  return out.add("jobs", Json::array(list.jobs, job_json)).line();
}

}  // namespace conclave::cli
