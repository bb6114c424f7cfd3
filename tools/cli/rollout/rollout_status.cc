#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/cli/format/terminal_line.h"
#include "conclave/cli/rollout/rollout_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/console/reading/status.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/summary.h"
#include "conclave/runner/policies/rollout_watch.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/session/wall_clock.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kEventExecFlag{"exec", ValueKind::line};
constexpr DurationFlag kEventExecTimeoutFlag{"exec-timeout"};

// The command line of `rollout status` or `rollout wait`.
struct RolloutQuery {
  std::optional<std::string> name{};
  bool json = false;
  bool watches = false;
  std::optional<Duration> timeout{};
};

Result<RolloutQuery> rollout_query(const Arguments& arguments) {
  RolloutQuery query{.json = arguments.get(kWriteOutFlag) == "json"};
  if (!arguments.operands.empty()) query.name = arguments.operands.front();
  if (arguments.takes(kWatchFlag)) {
    query.watches = arguments.get(kWatchFlag);
  } else if (arguments.has(kTimeoutFlag)) {
    query.timeout = arguments.get(kTimeoutFlag);
  }
  if (query.watches && !query.name) {
    return usage_error("--watch needs the NAME of a rollout");
  }
  if (const auto printing = print_options(arguments); !printing) return printing.error();
  return query;
}

std::string shown_state(const RolloutState& state, bool json) {
  return json ? rollout_json(state).line() : rollout_text(state);
}

// Calls `show` with the state about once a second, until it returns an exit status. If `has_bar` is
// true, a progress bar is drawn between the calls.
int follow_rollout(const Rollout& rollout, const runner::PollOptions& options, bool has_bar,
                   const std::function<std::optional<int>(const RolloutState&)>& show) {
  std::string due_hosts;
  TerminalLine bar;
  const auto ended = runner::poll_store(options, [&]() -> Result<std::optional<int>> {
    const Result<RolloutState> state = rollout.status();
    bar.clear();
    if (!state) return state.error();
    due_hosts = due_hosts_text(*state);
    const std::optional<int> status = show(*state);
    if (has_bar && !status) bar.show(rollout_progress_line(*state, bar.columns()));
    return status;
  });
  bar.clear();
  if (!ended) return fail(ended.error());
  if (!ended->has_value()) say("timed out: " + rollout.name() + " is still under way" + due_hosts);
  return ended->value_or(static_cast<int>(ExitStatus::timed_out));
}

int list_rollouts(Client& client, bool json) {
  Result<std::vector<std::string>> names = Rollout::names(client);
  if (!names && names.error().reason == ErrorReason::missing_right) {
    const Error refusal = names.error();
    names = console::read_visible_names(client, kRolloutRecipe);
    if (names && names->empty()) return fail(refusal);
    if (names) say("further rollouts are unknown: " + refusal.message);
  }
  if (!names) return fail(names.error());
  std::string text;
  Json all = Json::array();
  int unreadable_status = 0;
  for (const std::string& name : *names) {
    const Result<RolloutState> state = Rollout(client, name).status();
    if (!state && state.error().code == Errc::not_found) continue;
    if (!state && state.error().code == Errc::corrupt) {
      unreadable_status = fail(state.error());
      continue;
    }
    if (!state) return fail(state.error());
    text += rollout_line(*state);
    all.push(rollout_json(*state));
  }
  const int status = print(json ? all.line() : text);
  return status != 0 ? status : unreadable_status;
}

Result<runner::RolloutWatchOptions> rollout_watch_options(const Arguments& arguments) {
  if (const auto printing = print_options(arguments); !printing) return printing.error();
  const std::string& name = arguments.operands.front();
  runner::RolloutWatchOptions options{
      .supervisor = {.client_options = [&arguments] { return client_options(arguments); },
                     .command_line = arguments.command_line},
      .name = name,
      .exec = arguments.get(kEventExecFlag),
      .exec_timeout = arguments.get(kEventExecTimeoutFlag),
      .text = [name](const RolloutEvent& event) { return rollout_event_line(name, event); },
      .print =
          [name, as_json = arguments.get(kWriteOutFlag) == "json"](const RolloutEvent& event) {
            return print(as_json ? rollout_event_json(name, event).line()
                                 : rollout_event_line(name, event));
          }};
  if (!arguments.has(kEventExecFlag)) return options;
  if (options.exec.empty() || options.exec_timeout.count() <= 0) {
    return usage_error("--exec needs a shell line, and time to run it");
  }
  options.environment = connection_variables(arguments);
  return options;
}

int run_rollout_status(const Arguments& arguments) {
  const Result<RolloutQuery> query = rollout_query(arguments);
  if (!query) return fail(query.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (!query->name) return list_rollouts(*client, query->json);
  std::string shown;
  const auto show = [&](const RolloutState& state) -> std::optional<int> {
    // The estimated end changes constantly, so ignore it when looking for changes.
    RolloutState still = state;
    still.estimated_end_ms = 0;
    const std::string news = shown_state(still, query->json);
    if (std::exchange(shown, news) == news) return std::nullopt;
    const std::string text = shown_state(state, query->json);
    const int status = print(query->watches && !query->json ? as_screen(text) : text);
    return query->watches && status == 0 ? std::nullopt : std::optional(status);
  };
  return follow_rollout({*client, query->name.value()}, {.subject = "the rollout", .say = say},
                        /*has_bar=*/false, show);
}

// Prints each new finding of `conclave status` that keeps the rollout waiting.
void tell_findings(const RolloutState& state, std::set<std::string>& told) {
  const std::set<std::string> before = std::exchange(told, {});
  const summary::Summary item = summarize(RolloutRecord{state}, session::wall_clock_ms());
  std::vector<std::string> texts = unknown_obstacle_texts(state);
  for (const summary::Finding& finding : item.findings) {
    if (finding.is_problem || finding.kind == "paused" || finding.kind == "blocked") {
      texts.push_back(finding.text);
    }
  }
  for (const std::string& text : texts) {
    told.insert(text);
    if (!before.contains(text)) say(printable(state.name + ": " + text));
  }
}

int run_rollout_wait(const Arguments& arguments) {
  const Result<RolloutQuery> query = rollout_query(arguments);
  if (!query) return fail(query.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Instant deadline = query->timeout ? BootClock::now() + *query->timeout : Instant::max();
  const Rollout rollout(*client, query->name.value());
  std::optional<std::string> version;
  std::string told;
  std::set<std::string> told_findings;
  const auto judge = [&](const RolloutState& state) -> std::optional<int> {
    if (version && *version != state.plan.version) {
      return fail({Errc::refused, state.name + " has given up " + *version + " for another plan"});
    }
    version = state.plan.version;
    // Store the failure, because no other process may have noticed the missed deadline.
    if (std::ranges::contains(state.hosts, RolloutHost::State::overdue, &RolloutHost::state)) {
      static_cast<void>(rollout.count_overdue());
    }
    if (state.outcome == RolloutState::Outcome::under_way) {
      // If no host is upgrading or waiting, name the hosts that the rollout still needs.
      const std::string due = state.running + state.waiting == 0 ? due_hosts_text(state) : "";
      if (!due.empty() && std::exchange(told, due) != due) say("waiting for " + state.name + due);
      tell_findings(state, told_findings);
      // Free overdue permits here, because no host may be left to free them.
      if (state.plan.release_overdue && state.running > 0)
        static_cast<void>(rollout.count_overdue());
      if (!state.plan.is_standing() && state.plan.fleet > 0) return std::nullopt;
      return fail({Errc::refused, state.name + " has no end: that takes --version and --fleet"});
    }
    const int status = print(shown_state(state, query->json));
    return state.outcome == RolloutState::Outcome::succeeded ? status
                                                             : static_cast<int>(ExitStatus::failed);
  };
  return follow_rollout(rollout, {.deadline = deadline, .say = say},
                        /*has_bar=*/terminal_rows().has_value(), judge);
}

int run_rollout_watch(const Arguments& arguments) {
  const auto options = rollout_watch_options(arguments);
  if (!options) return fail(options.error());
  return finish(arguments, runner::watch_rollout(*options));
}

constexpr Flag kRolloutStatusFlags[] = {
    {kWatchFlag, {.help = "keep running, and show the status again whenever it changes"}},
};

constexpr Flag kRolloutWaitFlags[] = {
    {kTimeoutFlag, {.help = "exit with status 120 after this time (default: no limit)"}},
};

constexpr Flag kRolloutWatchFlags[] = {
    {kEventExecFlag, {.help = "shell command to run for each event, one event at a time"}},
    {kEventExecTimeoutFlag,
     {.fallback = "1m", .help = "terminate the command of --exec after this time"}},
};

constexpr std::string_view kRolloutWaitDetails =
    "Waits until the rollout has ended, even through pauses and outages, and prints its "
    "status. The exit status is 0 if every host is done or skipped. It is 1 if hosts have "
    "failed, or if the rollout was stopped, aborted, deleted or replaced by another version.\n"
    "\n"
    "If no host is upgrading or waiting, the command names the hosts that still have to "
    "upgrade. If one of them is gone for good, use conclave rollout retire. It also says when "
    "the rollout is paused or blocked, and when a host is overdue or has failed.\n"
    "\n"
    "In a terminal, a progress bar shows how many hosts are done, running and failed.";

constexpr std::string_view kRolloutWatchDetails =
    "Prints a line for each event from now on. These are the events:\n"
    "  start, success, failure  a host has started, succeeded or failed\n"
    "  postponed                a host's COMMAND has exited with status 75\n"
    "  recheck                  a host has passed its recheck\n"
    "  plan                     an operator has run conclave rollout start\n"
    "  stop                     failures have stopped the rollout\n"
    "  gap                      the watch has missed some events\n"
    "\n"
    "The commands set, pause, resume, forgive, hold, unhold, skip, retry, release, retire, abort "
    "and "
    "delete each cause an event of the same name.\n"
    "\n"
    "The command of --exec gets the environment variables CONCLAVE_ROLLOUT_EVENT, "
    "CONCLAVE_ROLLOUT_HOST, CONCLAVE_ROLLOUT_VERSION, CONCLAVE_ROLLOUT_REASON and "
    "CONCLAVE_ROLLOUT_NAME. CONCLAVE_ROLLOUT_TEXT has the printed line.";

constexpr Verb kRolloutStatusVerbs[] = {
    {.name = "rollout status",
     .operands = "[NAME]",
     .operand_kinds = {ValueKind::key_part},
     .summary = "show the progress of one rollout, or of all",
     .example = "  conclave rollout status upgrades --watch",
     .flags = kRolloutStatusFlags,
     .recipe = &kRolloutRecipe,
     .run = run_rollout_status},
    {.name = "rollout wait",
     .operands = "NAME",
     .operand_kinds = {ValueKind::key_part},
     .summary = "wait until a rollout has succeeded or failed",
     .details = kRolloutWaitDetails,
     .example = "  conclave rollout wait upgrades --timeout 12h",
     .flags = kRolloutWaitFlags,
     .recipe = &kRolloutRecipe,
     .run = run_rollout_wait},
    {.name = "rollout watch",
     .operands = "NAME",
     .operand_kinds = {ValueKind::key_part},
     .summary = "print each start, success, failure and stop",
     .details = kRolloutWatchDetails,
     .example = "  conclave rollout watch upgrades --exec ./notify.sh",
     .flags = kRolloutWatchFlags,
     .recipe = &kRolloutRecipe,
     .run = run_rollout_watch},
};

}  // namespace

extern constexpr VerbTable kRolloutStatusTable = kRolloutStatusVerbs;

}  // namespace conclave::cli
