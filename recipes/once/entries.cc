#include "conclave/once/entries.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/session/key_part.h"

namespace conclave::once {

using session::Fields;

Keys::Keys(std::string_view name)
    : root(std::string(roots::kJobs) + session::encode_part(name) + "/"),
      lock(root + "lock"),
      runs(root + "run/"),
      skipped(root + "skipped/") {}

std::string Keys::run(std::int64_t number) const {
  return runs + session::hex16(static_cast<std::uint64_t>(number));
}

std::string Keys::asks(std::int64_t number) const {
  return root + "asks/" + session::hex16(static_cast<std::uint64_t>(number));
}

std::string Keys::starts(std::int64_t number) const {
  return root + "starts/" + session::hex16(static_cast<std::uint64_t>(number)) + "/";
}

void LaterAsks::describe(session::FieldCodec& codec) {
  codec.always("last_ms", last_ms);
  codec.always("left_out", left_out);
  codec.always("tick_ms", tick_ms);
  codec.always("regular_ms", regular_ms);
}

void SkippedStart::describe(session::FieldCodec& codec) {
  codec.always("every_ms", every_ms);
  codec.always("run_every_ms", run_every_ms);
  codec.always("run", run_number);
}

std::string encode(const SkippedStart& start) {
  return session::encode_record(start, Fields::of(start.info.encode()));
}

SkippedStart decode_skipped(std::string_view value) {
  const SkippedStart start{.info = HolderInfo::decode(value).value_or(HolderInfo())};
  return session::decode_record(Fields::of(value), start);
}

std::string skipped_text(const SkippedStart& start) {
  const auto flag = [](std::int64_t ms) {
    for (const auto& [unit_ms, unit] :
         {std::pair(86'400'000, "d"), {3'600'000, "h"}, {60'000, "m"}, {1'000, "s"}}) {
      if (ms % unit_ms == 0) return formatted("--every {}{}", ms / unit_ms, unit);
    }
    return formatted("--every {}ms", ms);
  };
  return "has two schedules: " + flag(start.every_ms) + " on " + printable(start.info.host) +
         " did not run because of a run with " + flag(start.run_every_ms) +
         "; give each job its own name, or all hosts the same --every";
}

std::string name_of(JobRun::State state) {
  constexpr std::array kNames{"running", "succeeded", "failed", "died"};
  return kNames.at(static_cast<std::size_t>(state));
}

std::string encode(const JobRun& run) {
  Fields fields = Fields::of(run.info.encode());
  fields.set("tick_ms", run.tick_ms);
  fields.set("regular_ms", run.regular_ms);
  if (run.every_ms != 0) fields.set("every_ms", run.every_ms);
  fields.set("attempt", run.attempt);
  const bool died = run.state == JobRun::State::died;  // readers infer a death from the lock
  fields.set("state", name_of(died ? JobRun::State::running : run.state));
  if (run.state != JobRun::State::running) {
    fields.set("status", run.status);
    fields.set("duration_ms", run.duration.count());
  }
  if (!run.terminated.empty()) fields.set("terminated", run.terminated);
  if (!run.command_digest.empty()) fields.set("command", run.command_digest);
  fields.set("lock", run.lock.key());
  fields.set("fence", run.lock.fence().revision);
  return fields.encode();
}

std::optional<JobRun> decode(const KeyValue& kv) {
  const std::string_view key = kv.key;
  const std::size_t slash = key.rfind('/');
  if (slash == std::string_view::npos || !key.substr(0, slash).ends_with("/run")) {
    return std::nullopt;
  }
  const auto number = parse_integer<std::uint64_t>(key.substr(slash + 1), 16);
  const std::optional<Fields> fields = Fields::decode(kv.value);
  std::optional<HolderInfo> info = HolderInfo::decode(kv.value);
  if (!number || !fields || !info) return std::nullopt;
  for (const char* name : {"attempt", "status", "duration_ms", "fence"}) {
    if (!fields->number(name)) return std::nullopt;
  }
  JobRun run{.number = static_cast<std::int64_t>(*number),
             .tick_ms = fields->number("tick_ms", -1).value_or(-1),
             .regular_ms = fields->number("regular_ms", -1).value_or(-1),
             .attempt = fields->number("attempt", 1).value_or(1),
             .status = static_cast<int>(fields->number("status").value_or(0)),
             .duration = std::chrono::milliseconds(fields->number("duration_ms").value_or(0)),
             .info = *std::move(info),
             .lock = Guard(fields->text("lock"), {fields->number("fence").value_or(0)}),
             .every_ms = fields->bounded_number("every_ms"),
             .terminated = fields->text("terminated"),
             .command_digest = fields->text("command")};
  if (run.tick_ms < 0 || run.regular_ms < 0) return std::nullopt;
  for (const JobRun::State state : {JobRun::State::succeeded, JobRun::State::failed}) {
    if (fields->text("state") == name_of(state)) run.state = state;
  }
  return run;
}

JobList job_list(const GetResult& read, std::int64_t now_ms) {
  JobList list{.revision = read.revision};
  const auto holds = [&read](const Guard& lock) {
    const auto found = std::ranges::find(read.kvs, lock.key(), &KeyValue::key);
    return found != read.kvs.end() && found->create_revision == lock.fence().revision;
  };
  for (const KeyValue& kv : read.kvs) {
    std::optional<JobRun> run = decode(kv);
    if (!run) continue;
    if (run->state == JobRun::State::running) {
      if (holds(run->lock)) {
        const std::int64_t so_far_ms = now_ms - run->info.since_ms;
        run->duration = std::chrono::milliseconds(std::max<std::int64_t>(0, so_far_ms));
      } else {
        run->state = JobRun::State::died;
      }
    }
    const std::string_view rest = std::string_view(kv.key).substr(roots::kJobs.size());
    std::string name = session::decode_part(rest.substr(0, rest.find('/')));
    const std::string asks = Keys(name).asks(run->number);
    const auto later = std::ranges::lower_bound(read.kvs, asks, {}, &KeyValue::key);
    if (later != read.kvs.end() && later->key == asks) {
      const auto asked = session::decode_record<LaterAsks>(Fields::of(later->value));
      run->left_out = asked.left_out;
      run->left_out_ms = asked.tick_ms;
    }
    // All runs of a job follow each other, by number.
    if (list.jobs.empty() || list.jobs.back().name != name) {
      list.jobs.push_back({.name = std::move(name)});
    }
    std::vector<JobRun>& runs = list.jobs.back().runs;
    runs.insert(runs.begin(), *std::move(run));
  }
  // Encoding has changed the order of names: "a%2fb/" stands before "a/".
  std::ranges::sort(list.jobs, {}, &Job::name);
  return list;
}

}  // namespace conclave::once
