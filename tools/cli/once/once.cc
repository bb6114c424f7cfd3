#include "conclave/runner/policies/once.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/digest.h"
#include "conclave/cli/once/once_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/once/summary.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr DurationFlag kEveryFlag{"every"};
constexpr BooleanFlag kStandbyFlag{"standby"};
constexpr NumberFlag kAttemptsFlag{"attempts"};
constexpr BooleanFlag kRetireFlag{"retire"};

// The digest is deliberately short, so that it cannot reveal a password in the arguments.
std::string command_digest(const std::vector<std::string>& command, const std::string& label) {
  std::string words;
  for (const std::string& word : command) words += word + '\0';
  return session::hex16(digest_of(label.empty() ? words : label)).substr(8);
}

Result<OnceOptions> once_options(const Arguments& arguments, const std::string& name) {
  if (!arguments.has(kEveryFlag)) {
    return usage_error("--every is missing: the time from one run to the next, as in --every 1h");
  }
  if (arguments.command.empty()) return usage_error("once needs a COMMAND to run, after --");
  const std::string label = arguments.get(kLabelFlag);
  OnceOptions options{.every = arguments.get(kEveryFlag),
                      .standby = arguments.get(kStandbyFlag),
                      .label = label.empty() ? arguments.command.front() : label,
                      // Take the time now, so that an outage cannot move this run into a later
                      // period.
                      .asked_at = std::chrono::system_clock::now(),
                      .command_digest = command_digest(arguments.command, label)};
  if (arguments.has(kAttemptsFlag)) {
    options.attempts =
        static_cast<int>(std::clamp<std::int64_t>(arguments.get(kAttemptsFlag), 0, 1'000'000));
  }
  if (auto good = Once::check(name, options); !good) return good.error();
  return options;
}

// An empty `name` lists all jobs.
Result<std::string> list_jobs(const Arguments& arguments, const std::string& name) {
  const Result<bool> json = wants_json(arguments, "--list");
  if (!json) return json.error();
  auto client = connect(arguments);
  const auto list = client ? Once::list(*client, name) : client.error();
  if (!list) return list.error();
  return *json ? jobs_json(*list) : jobs_text(name, *list);
}

int run_once(const Arguments& arguments) {
  const std::string name = arguments.operands.empty() ? "" : arguments.operands.front();
  if (arguments.get(kListFlag)) return print(list_jobs(arguments, name));
  if (arguments.operands.empty()) return fail(usage_error("once needs a NAME, or --list"));
  if (arguments.get(kRetireFlag)) {
    auto client = connect(arguments);
    const Result<void> retired = client ? Once::retire(*client, name) : client.error();
    return retired ? 0 : fail(retired.error());
  }
  const auto job = once_options(arguments, name);
  if (!job) return fail(job.error());
  const auto options = supervisor_options(arguments);
  if (!options) return fail(options.error());
  return finish(arguments, runner::run_job_if_due(*options, name, *job));
}

constexpr Flag kOnceFlags[] = {
    {kEveryFlag,
     {.help = "the shortest time from one run to the next, such as 1h; use the same value on all "
              "machines"}},
    {kStandbyFlag,
     {.help = "wait while another machine runs COMMAND, and take over if that run fails or its "
              "machine dies"}},
    {kAttemptsFlag,
     {.help = "how many times a failing COMMAND is tried in one period (default: 1, or 5 with "
              "--standby)"}},
    {kTtlFlag,
     {.fallback = "10",
      .help = "time after which another machine can take over if this one dies; at most 8760h"}},
    {kTimeoutFlag,
     {.help = "how long to wait for an unreachable cluster, or for another machine's run under "
              "--standby (default: the value of --every)"}},
    kMaxRuntimeRow,
    kKillAfterRow,
    {kQuietFlag,
     {.letter = 'q',
      .help = "print no messages about waiting, or about why COMMAND does not run here",
      .goes_with_actions = true}},
    {kLabelFlag,
     {.help = "the text that --list shows for this run (default: COMMAND's name); commands with "
              "the same label count as one job"}},
    {kLeaveRunningFlag,
     {.help = "let processes that COMMAND leaves behind keep running, even during the next run"}},
    {kListFlag,
     {.help = "show the latest runs, with their start, result, duration and machine",
      .acts_on_existing = true,
      .excludes = "COMMAND"}},
    {kRetireFlag,
     {.help = "forget a job that no machine starts any more",
      .acts_on_existing = true,
      .excludes = "COMMAND list"}},
};

constexpr std::string_view kOnceDetails =
    "Put the same line into the crontab of every machine. In each period of --every, one "
    "machine runs COMMAND, and the others exit with status 0. The machines' clocks may differ "
    "by less than half of --every.\n"
    "\n"
    "If the gaps in the schedule vary, give the shortest: 1d for a job on weekdays, 1h for an "
    "hourly job during office hours, and 28d for a monthly job.\n"
    "\n"
    "If you start this command by hand less than half a period before the next scheduled run, "
    "your run replaces that one. For an extra run, start COMMAND directly.\n"
    "\n"
    "If COMMAND fails, is stopped or its machine dies, the run is repeated only with --standby or "
    "--attempts. COMMAND must then be idempotent. The run is repeated by a machine that waits "
    "with --standby, or by one that starts this command within half a period.\n"
    "\n"
    "Each run holds a lock. If a run takes longer than --every, the runs that were due "
    "meanwhile are skipped. One machine reports this on stderr, and --list shows it. Use "
    "--max-runtime to terminate a run that hangs. COMMAND is supervised in the same way as "
    "under conclave lock.\n"
    "\n"
    "COMMAND gets these environment variables:\n"
    "  CONCLAVE_FENCE     the fencing token, which is higher for each new run\n"
    "  CONCLAVE_JOB_NAME  NAME\n"
    "  CONCLAVE_TICK      the start of the period, in seconds since 1970; it stays the same "
    "when a run is repeated\n"
    "  CONCLAVE_ATTEMPT   the number of this run within its period, from 1\n"
    "\n"
    "If COMMAND ran on this machine, conclave exits with COMMAND's status or signal, or with "
    "one of these statuses:\n"
    "  121  the cluster was unreachable for too long, and COMMAND was terminated\n"
    "  124  COMMAND or its last processes ran for too long, and were terminated\n"
    "  126  COMMAND cannot be executed\n"
    "  127  COMMAND was not found\n"
    "\n"
    "If COMMAND did not run here, conclave exits with status 0, except in these cases:\n"
    "  1    the job has failed in this period, or NAME was used for another command\n"
    "  120  an earlier run is still going, so this period is skipped; or the wait\n"
    "       timed out before the machine that runs the job showed that it is alive";

constexpr Verb kOnceVerbs[] = {
    {.name = "once",
     .operands = "NAME --every TIME",
     .checks_last_operand = true,
     .operand_kinds = {ValueKind::exclusive_name},
     .takes_command = true,
     .summary = "run a command on one of many machines, once in each period",
     .details = kOnceDetails,
     .example = "  conclave once report --every 1h -- ./report.sh\n"
                "  conclave once backup --every 24h --standby --ttl 1m -- ./backup.sh\n"
                "  conclave once --list",
     .flags = kOnceFlags,
     .recipe = &kJobRecipe,
     .run = run_once},
};

}  // namespace

extern constexpr VerbTable kOnceTable = kOnceVerbs;

}  // namespace conclave::cli
