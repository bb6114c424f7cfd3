#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <sys/ioctl.h>
#include <unistd.h>

#include "conclave/cli/exit_status.h"
#include "conclave/cli/rollout/rollout_text.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/repeated_command.h"
#include "conclave/rollout/rollout.h"

namespace conclave::cli {
namespace {

bool wants_rollout_json(const Arguments& arguments) {
  return arguments.text("write-out") == "json";
}

std::string shown_state(const Arguments& arguments, const RolloutState& state) {
  return wants_rollout_json(arguments) ? rollout_json(state).line() : rollout_text(state);
}

Result<Client> connect_to_show(const Arguments& arguments) {
  if (auto printer = printer_of(arguments); !printer) return printer.error();
  return connect(arguments);
}

// Gives `look` the state about once a second, until it returns an exit status. Once the store has
// answered, outages are waited out.
int follow_rollout(const Arguments& arguments, const Rollout& rollout, Instant deadline,
                   const std::function<std::optional<int>(const RolloutState&)>& look) {
  for (bool seen = false, away = false;;) {
    const Instant began = BootClock::now();
    const Result<RolloutState> state = rollout.status();
    const Instant now = BootClock::now();
    if (state) {
      if (const std::optional<int> status = look(*state)) return *status;
      seen = true;
      away = false;
    } else if (!seen || now >= deadline ||
               status_of(state.error().code) != ExitStatus::unreachable) {
      return fail(with_needed_rights(arguments, state.error()));
    } else if (!std::exchange(away, true)) {
      say("waiting for the store: " + state.error().message);
    }
    if (now >= deadline) {
      say("timed out: " + rollout.name() + " is still under way");
      return static_cast<int>(ExitStatus::timed_out);
    }
    // A status reads all hosts, so that of a large fleet is read less often.
    const Duration pause = std::clamp<Duration>(state ? 10 * (now - began) : Duration(),
                                                std::chrono::seconds(1), std::chrono::seconds(10));
    std::this_thread::sleep_for(std::min<Duration>(pause, deadline - now));
  }
}

// On a terminal the text replaces the last one, as far as there is room.
std::string as_screen(std::string text) {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return text;
  std::size_t end = 0;
  for (int line = 2; line < size.ws_row && end < text.size(); ++line) {
    end = text.find('\n', end) + 1;
  }
  if (end != 0 && end < text.size()) text.replace(end, std::string::npos, "  …\n");
  return "\x1b[H\x1b[J" + text;
}

int list_rollouts(const Arguments& arguments, Client& client) {
  const Result<std::vector<std::string>> names = Rollout::names(client);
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
  const int status = print(wants_rollout_json(arguments) ? all.line() : text);
  return status != 0 ? status : unreadable_status;
}

// A notification that hangs must not hold up the later ones for ever.
void notify_of(const Arguments& arguments, GuardedCommand& command, const RolloutEvent& event,
               const std::stop_token& stop) {
  const std::string& name = arguments.operands.front();
  std::string line = rollout_event_line(name, event);
  line.pop_back();
  auto environment = connection_variables(arguments);
  environment.insert(environment.end(), {{"CONCLAVE_ROLLOUT_NAME", name},
                                         {"CONCLAVE_ROLLOUT_EVENT", event.kind},
                                         {"CONCLAVE_ROLLOUT_HOST", event.host},
                                         {"CONCLAVE_ROLLOUT_VERSION", event.version},
                                         {"CONCLAVE_ROLLOUT_REASON", event.reason},
                                         {"CONCLAVE_ROLLOUT_TEXT", line}});
  const CommandEnd end = run_once(command, std::move(environment), stop,
                                  BootClock::now() + arguments.duration("exec-timeout"));
  if ((!end.started || end.wait_status != 0) && !stop.stop_requested()) {
    say("the line of --exec has failed for: " + line);
  }
}

}  // namespace

int run_rollout_status(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const bool watches = arguments.is_set("watch");
  if (watches && arguments.operands.empty()) {
    return fail({Errc::invalid_argument, "--watch needs the NAME of a rollout"});
  }
  auto client = connect_to_show(arguments);
  if (!client) return fail(client.error());
  if (arguments.operands.empty()) return list_rollouts(arguments, *client);
  std::string shown;
  const auto show = [&](const RolloutState& state) -> std::optional<int> {
    // The estimate moves with the time, which is no news.
    RolloutState still = state;
    still.estimated_end_ms = 0;
    const std::string news = shown_state(arguments, still);
    if (std::exchange(shown, news) == news) return std::nullopt;
    const std::string text = shown_state(arguments, state);
    const int status = print(watches && !wants_rollout_json(arguments) ? as_screen(text) : text);
    return watches && status == 0 ? std::nullopt : std::optional(status);
  };
  return follow_rollout(arguments, {*client, arguments.operands.front()}, Instant::max(), show);
}

int run_rollout_wait(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  auto client = connect_to_show(arguments);
  if (!client) return fail(client.error());
  const Instant deadline =
      arguments.has("timeout") ? BootClock::now() + arguments.duration("timeout") : Instant::max();
  const Rollout rollout(*client, arguments.operands.front());
  std::optional<std::string> version;
  const auto judge = [&](const RolloutState& state) -> std::optional<int> {
    if (version && *version != state.plan.version) {
      return fail({Errc::refused, state.name + " has given up " + *version + " for another plan"});
    }
    version = state.plan.version;
    if (state.outcome == RolloutState::Outcome::under_way) {
      // If the last hosts have vanished, nobody else is left to free their permits.
      if (state.plan.release_overdue && state.running > 0)
        static_cast<void>(rollout.count_overdue());
      if (!state.plan.is_standing() && state.plan.fleet > 0) return std::nullopt;
      return fail({Errc::refused, state.name + " has no end: that takes --version and --fleet"});
    }
    const int status = print(shown_state(arguments, state));
    return state.outcome == RolloutState::Outcome::succeeded ? status
                                                             : static_cast<int>(ExitStatus::failed);
  };
  return follow_rollout(arguments, rollout, deadline, judge);
}

int run_rollout_watch(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (auto printer = printer_of(arguments); !printer) return fail(printer.error());
  std::optional<GuardedCommand> command;
  if (arguments.has("exec")) {
    if (arguments.text("exec").empty() || arguments.duration("exec-timeout").count() <= 0) {
      return fail({Errc::invalid_argument, "--exec needs a shell line, and time to run it"});
    }
    auto prepared =
        GuardedCommand::prepare({"/bin/sh", "-c", arguments.text("exec")},
                                {.leave_running = true, .repeated = true}, invocation.command_line);
    if (!prepared) return fail(prepared.error());
    command.emplace(std::move(*prepared));
  }
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(false);
  auto client = Client::connect(std::move(*options));
  if (!client) return fail(client.error());
  const StopOnSignal on_signal(signals);
  std::stop_source over;
  const std::stop_callback signalled(on_signal.token(), [&over] { over.request_stop(); });
  const std::string& name = arguments.operands.front();
  int status = 0;
  const auto tell = [&](const RolloutEvent& event) {
    if (over.stop_requested()) return;
    status = print(wants_rollout_json(arguments) ? rollout_event_json(name, event).line()
                                                 : rollout_event_line(name, event));
    if (status != 0) over.request_stop();
    if (command) notify_of(arguments, *command, event, over.get_token());
  };
  const Result<void> ended =
      Rollout(*client, name).watch(tell, {.stop = over.get_token(), .on_note = say});
  return ended ? status : fail(with_needed_rights(arguments, ended.error()));
}

}  // namespace conclave::cli
