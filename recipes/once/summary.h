#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/once/entries.h"
#include "conclave/once/once.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/summary.h"

namespace conclave {

struct JobRecord {
  std::vector<JobRun> runs{};  // the newest run comes first, and there is at least one run
  std::int64_t last_success_ms = 0;

  static std::string state_of(const JobRun& run) { return once::name_of(run.state); }
  static std::int64_t end_ms(const JobRun& run) { return run.info.since_ms + run.duration.count(); }

  // The period, or the longest gap between the runs that are kept.
  std::int64_t usual_gap_ms() const {
    std::int64_t gap_ms = runs.front().every_ms;
    for (std::size_t i = 1; i < runs.size(); ++i) {
      gap_ms = std::max(gap_ms, runs[i - 1].tick_ms - runs[i].tick_ms);
    }
    return gap_ms;
  }

  // The longest pause after the newest run that the job's schedule may explain; 0 after a failure.
  std::int64_t allowed_pause_ms() const {
    constexpr std::int64_t kHourMs = 3'600'000;
    constexpr std::int64_t kWeekMs = 168 * kHourMs;
    const auto ended = std::ranges::find_if(
        runs, [](const JobRun& run) { return run.state != JobRun::State::running; });
    if (ended == runs.end() || ended->state != JobRun::State::succeeded) return 0;
    // 1970 began on a Thursday, so in these hours of a week it is Friday in some time zone.
    const std::int64_t hour = runs.front().tick_ms % kWeekMs / kHourMs;
    const bool is_friday = hour >= 10 && hour < 60;
    const bool knows_weekends = runs.front().tick_ms - runs.back().tick_ms >= kWeekMs;
    const std::int64_t gap_ms =
        std::max(usual_gap_ms(), is_friday && !knows_weekends ? 72 * kHourMs : 0);
    return gap_ms + (gap_ms / 9);  // 31 days may follow 28
  }
};

// Hosts take turns at a job, so list every host that has had this problem since the last good run.
inline void add_hosts_in_a_row(summary::Summary& out, const JobRecord& job) {
  for (const JobRun& run : job.runs) {
    if (run.state == JobRun::State::succeeded && run.terminated.empty()) break;
    if (run.state == job.runs.front().state) out.add_origin(run.info.host);
  }
}

inline summary::Summary summarize(JobRecord job) {
  using State = JobRun::State;
  const JobRun& run = job.runs.front();
  const bool is_running = run.state == State::running;
  summary::Summary out{
      .line = {JobRecord::state_of(run) + " on ", summary::Name{run.info.host},
               summary::Age{is_running ? run.info.since_ms : JobRecord::end_ms(run)},
               is_running ? "" : " ago"},
      .fields = {{"state", JobRecord::state_of(run)},
                 {"host", run.info.host},
                 {"began_ms", run.info.since_ms},
                 {"last_success_ms", job.last_success_ms}},
      .gauges = {job.last_success_ms / 1'000, job.allowed_pause_ms() / 1'000}};
  const std::string where = " on " + run.info.host;
  if (run.state == State::failed) {
    out.problem("failed", "has failed with status " + std::to_string(run.status) + where,
                JobRecord::end_ms(run));
  } else if (run.state == State::died) {
    out.problem("failed", "has died" + where, run.info.since_ms);
    out.add_subject("a run that died");
  } else if (is_running && run.left_out > 0) {
    out.problem("overdue", "runs for longer than its period" + where, run.info.since_ms);
  } else if (!run.terminated.empty()) {
    out.problem("terminated",
                "may be incomplete" + where +
                    ", because its last processes were terminated: " + printable(run.terminated) +
                    "; let the job wait for them, or give --leave-running",
                JobRecord::end_ms(run));
  }
  if (!out.findings.empty()) add_hosts_in_a_row(out, job);
  out.state = std::move(job);
  return out;
}

// Reports a job that no host has started for much longer than usual. A crontab may skip nights and
// weekends, so the report is only a notice for the first four days, and a problem after that.
inline void add_missed_periods(summary::Summary& out, const std::string& name,
                               std::int64_t now_ms) {
  constexpr std::int64_t kSlackMs = 10'000;
  constexpr std::int64_t kLongWeekendMs = 4 * 86'400'000LL;
  const JobRun& last = out.as<JobRecord>().runs.front();
  const std::int64_t usual_ms = out.as<JobRecord>().usual_gap_ms();
  if (usual_ms == 0 || last.state == JobRun::State::running) return;
  const std::int64_t end_ms = JobRecord::end_ms(last);
  const std::int64_t missed_ms = end_ms + usual_ms + (usual_ms / 2) + kSlackMs;
  out.changes_at(missed_ms, now_ms);
  out.changes_at(end_ms + kLongWeekendMs, now_ms);
  if (now_ms < missed_ms) return;
  const std::string cure = ", run " + advised_command("once", {name}, {{"--retire"}});
  if (now_ms >= end_ms + kLongWeekendMs) {
    out.problem("missed", "has stopped starting; if that is intended" + cure, end_ms);
  } else {
    out.notice("missed", "pauses for longer than in its last runs; if it was removed" + cure,
               end_ms);
  }
}

// Reports a start that was skipped because the job had run with a different period. The report ends
// when the skipped schedule runs or stops. It is only a notice: a longer period may be a fallback.
inline void add_skipped_start(summary::Summary& out, const once::SkippedStart& start,
                              std::int64_t now_ms) {
  constexpr std::int64_t kMillisecondsMax = 8 * 86'400'000LL;
  const std::int64_t shown_ms = std::min(start.every_ms + (start.every_ms / 2), kMillisecondsMax);
  const bool has_run = std::ranges::any_of(out.as<JobRecord>().runs, [&](const JobRun& run) {
    return run.number > start.run_number && run.every_ms == start.every_ms;
  });
  if (has_run || start.info.since_ms <= now_ms - shown_ms) return;
  out.changes_at(std::min(start.info.since_ms, now_ms) + shown_ms, now_ms);
  out.notice("two_schedules", once::skipped_text(start));
}

inline Result<summary::Summary> read_job_summary(Store& store, const std::string& name,
                                                 const summary::Summary* earlier,
                                                 std::int64_t now_ms) {
  const once::Keys keys(name);
  const auto read = session::read(store, {.key = keys.root, .range_end = prefix_end(keys.root)});
  JobList list = read ? once::job_list(*read, now_ms) : JobList();
  if (list.jobs.empty()) return Error{Errc::not_found, name + " has not run"};
  // Start from the last known success, because the store keeps only the newest runs of the job, and
  // all of those may have failed.
  JobRecord job{std::move(list.jobs.front().runs),
                earlier == nullptr ? 0 : earlier->as<JobRecord>().last_success_ms};
  const auto success = std::ranges::find(job.runs, JobRun::State::succeeded, &JobRun::state);
  if (success != job.runs.end()) job.last_success_ms = JobRecord::end_ms(*success);
  summary::Summary out = summarize(std::move(job));
  add_missed_periods(out, name, now_ms);
  for (const KeyValue& kv : read->kvs) {
    if (kv.key.starts_with(keys.skipped))
      add_skipped_start(out, once::decode_skipped(kv.value), now_ms);
  }
  return out;
}

inline constexpr summary::Gauge kJobGauges[] = {
    {"conclave_job_last_success_timestamp_seconds",
     "When the last successful run ended; 0: none is known."},
    {"conclave_job_allowed_pause_seconds",
     "The longest pause after the last run that the schedule may explain."}};

inline constexpr summary::Recipe kJobRecipe{
    .plural = "jobs",
    .root = roots::kJobs,
    .prefixes_of = [](std::string_view name) { return std::vector{once::Keys(name).root}; },
    .gauges = kJobGauges,
    .read = read_job_summary};

}  // namespace conclave
