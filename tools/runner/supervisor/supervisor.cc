#include "conclave/runner/supervisor/supervisor.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <memory>

#include <poll.h>
#include <unistd.h>

#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/format.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/process_tree.h"
#include "conclave/runner/guardian/terminal.h"
#include "conclave/runner/hooks/hook_file.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/session/session_core.h"

namespace conclave::runner {
namespace {

using std::chrono::milliseconds;

// The timeout for revoking a lease. If that fails, the lease expires by itself.
constexpr auto kCloseTimeout = std::chrono::seconds(1);

// A waiter that is far back in the queue renews its lease less often. So a new holder waits here
// until its lease has been renewed in full, or until the session ends.
void await_renewal(const Session& session, const std::stop_token& stop) {
  Duration pause = std::chrono::microseconds(250);
  while (session.core()->is_catching_up() && sleep_for(pause, stop)) {
    pause = std::min<Duration>(pause + pause / 4, milliseconds(100));
  }
}

// systemd signals a unit's processes one by one, and `timeout` signals its child and then its
// group. This waits until the sender is done, and discards a repetition of the same signal.
void await_other_addressees(const signalfd_siginfo& signal) {
  const std::string sender = name_of_process(static_cast<pid_t>(signal.ssi_pid));
  if (sender != "systemd" && sender != "timeout") return;
  sleep_for(milliseconds(100), std::stop_token());
  const sigset_t same = signal_set({static_cast<int>(signal.ssi_signo)});
  const timespec no_wait{};
  ::sigtimedwait(&same, nullptr, &no_wait);
}

}  // namespace

Result<void> WaitOptions::pause(Duration length) const {
  if (only_if_free) return Error{Errc::would_block, "it would have to wait"};
  if (length <= Duration(0)) return {};
  const Duration left = deadline ? *deadline - BootClock::now() : Duration::max();
  if (!sleep_for(std::min(length, left), stop)) {
    return Error{Errc::cancelled, "the wait was cancelled"};
  }
  if (left <= length) return Error{Errc::timed_out, "the wait timed out"};
  return {};
}

AcquireOptions WaitOptions::queue_options(const std::string& name) const {
  AcquireOptions options{.stop = stop, .deadline = deadline};
  if (!tell) return options;
  options.on_wait = [name, print = tell](const WaitStatus& status) {
    const std::string holder_key = status.holder ? status.holder->key : "";
    print(formatted("{} {}", status.position, holder_key), waiting_text(name, status));
  };
  return options;
}

Result<Outcome> supervise(const SupervisorOptions& options, const Supervisor::Policy& policy) {
  Supervisor supervisor(options);
  if (const Result<void> forked = supervisor.fork_guardian(); !forked) return forked.error();
  return supervisor.run(policy);
}

Result<void> Supervisor::fork_guardian(decltype(GuardOptions::before_exec) before_exec) {
  if (options_.command.empty()) return {};
  options_.guard.supervisor = ::getpid();
  options_.guard.before_exec = std::move(before_exec);
  auto prepared =
      GuardedCommand::prepare(options_.command, options_.guard, options_.command_line, commands_);
  if (!prepared) return prepared.error();
  commands_.push_back(*std::move(prepared));
  return {};
}

Result<Outcome> Supervisor::run(const Policy& policy) {
  // This may prompt for a password. Signals are blocked only afterwards, so ^C aborts the prompt.
  Result<ClientOptions> connection = options_.client_options();
  if (!connection) return connection.error();
  signals_.emplace(!options_.command.empty());
  ignore_broken_pipes();
  client::keep_grpc_until_exit();
  client::turn_off_bandwidth_probes();
  Result<Client> connected = Client::connect(*std::move(connection));
  if (!connected) return connected.error();
  client_.emplace(*std::move(connected));
  Result<Outcome> outcome = policy(*this);
  session_.reset();
  client_.reset();
  signals_->end_job_after_key(/*may_die=*/outcome && !outcome->failed_wait);
  if (outcome && outcome->signal != 0) die_by(outcome->signal);
  return outcome;
}

SessionOptions Supervisor::session_options() const {
  return {
      .ttl = options_.ttl,
      .renew_interval = std::min(renew_interval_for(options_.ttl), options_.longest_renew_interval),
      .open_timeout = options_.request_timeout,
      .close_timeout = kCloseTimeout};
}

void Supervisor::tell(const std::string& text) const {
  if (!options_.quiet && !text.empty()) remark(text);
}

int Supervisor::interruptible(const std::function<void(const std::stop_token&)>& work,
                              const std::stop_token& also) const {
  StopOnSignal listener(signals_.value());
  work(EitherStop(listener.token(), also).token());
  return listener.finish().value_or(0);
}

Result<HeldTurn, Outcome> Supervisor::acquire(const TurnPolicy& policy) {
  Result<HeldTurn> turn = HeldTurn{};
  const Waited waited =
      wait(policy.what, [&](Session& session, const WaitOptions& waiting) -> Result<void> {
        turn = policy.acquire(session, waiting);
        if (!turn) return turn.error();
        await_renewal(session, waiting.stop);
        if (commands_.empty() || can_start_command(*turn, options_.ttl, waiting.stop)) return {};
        // The store has just stopped responding, and the lock was lost before COMMAND could start.
        policy.give_up();
        return Error{Errc::session_lost, "no answer from the cluster in time"};
      });
  if (waited.signal != 0) {
    if (waited.acquired) policy.give_up();
    return Outcome{.signal = waited.signal};
  }
  if (!waited.acquired) return wait_failed(policy.what, waited.acquired.error(), policy.obstacle);
  return *std::move(turn);
}

Supervisor::Waited Supervisor::wait(const std::string& what, const Attempt& attempt,
                                    std::optional<Duration> longest) {
  std::optional<Duration> timeout = options_.timeout;
  if (longest) timeout = std::min(timeout.value_or(*longest), *longest);
  WaitMachine machine(what, options_.ttl, BootClock::now(), timeout);
  std::optional<WaitMachine::Step> failed;
  const int signal = interruptible([&](const std::stop_token& stop) {
    retry(stop, machine.deadline().value_or(Instant::max()), [&]() -> std::optional<Duration> {
      if (failed && machine.is_over(BootClock::now())) return std::nullopt;
      failed = attempt_once(machine, attempt, stop);
      if (!failed) return std::nullopt;
      if (!stop.stop_requested()) tell(failed->notice);
      if (session_ && !session_->valid()) lost_lease_ = session_->lease();
      session_.reset();
      return failed->pause;
    });
  });
  return {failed ? failed->error : Result<void>(), signal};
}

std::optional<WaitMachine::Step> Supervisor::attempt_once(WaitMachine& machine,
                                                          const Attempt& attempt,
                                                          const std::stop_token& stop) {
  SessionOptions options = session_options();
  options.open_timeout = machine.open_timeout(BootClock::now(), options.open_timeout);
  Result<Session> opened = Session::open(client(), options, stop);
  if (!opened) return machine.on_no_session(BootClock::now(), opened.error());
  Session& session = session_.emplace(*std::move(opened));
  // Revoke our old lease: after an outage it gets a new TTL, and we would wait behind its key.
  if (lost_lease_ != 0)
    static_cast<void>(client().revoke(std::exchange(lost_lease_, 0), {.stop = stop}));
  session.core()->relax_while_waiting();
  const WaitOptions waiting = wait_options(machine, stop);
  const WaitMachine::Step step = machine.on_session(waiting.opened_at);
  tell(step.notice);
  // The result is ignored, because the attempt below also notices a signal.
  static_cast<void>(waiting.pause(step.pause.value_or(Duration(0))));
  const Result<void> acquired = attempt(session, waiting);
  if (!acquired) return machine.on_no_turn(BootClock::now(), acquired.error());
  await_renewal(session, stop);
  return std::nullopt;
}

WaitOptions Supervisor::wait_options(const WaitMachine& machine, std::stop_token stop) const {
  WaitOptions waiting{.only_if_free = machine.tries_once(),
                      .stop = std::move(stop),
                      .deadline = machine.deadline(),
                      .after_outage = machine.is_after_outage(),
                      .opened_at = BootClock::now()};
  if (options_.quiet) return waiting;
  struct Said {
    std::string place;
    Instant at{};
  };
  waiting.tell = [said = std::make_shared<Said>()](const std::string& place,
                                                   const std::string& text) {
    const Instant now = BootClock::now();
    if (place == said->place && now - said->at < std::chrono::minutes(1)) return;
    *said = {place, now};
    try_to_tell(text);
  };
  return waiting;
}

Outcome Supervisor::wait_failed(const std::string& what, const Error& error,
                                const std::function<std::string()>& obstacle) const {
  const Report report = report_of_failed_wait(what, error, options_.timeout_status,
                                              [&] { return options_.quiet ? "" : obstacle(); });
  tell(report.line);
  return report.outcome;
}

bool can_start_command(const HeldTurn& turn, Duration ttl, const std::stop_token& stop) {
  for (; !turn.lost.stop_requested(); sleep_for(milliseconds(50), turn.lost)) {
    KillSchedule schedule(ttl, turn.valid_until());
    const bool in_time = schedule.decide(BootClock::now()).action == KillSchedule::Action::wait;
    if (in_time || stop.stop_requested()) return true;
  }
  return false;
}

RunningCommand::RunningCommand(GuardedCommand& command, const HeldTurn& turn, Duration ttl)
    : command_(command), turn_(turn) {
  command_.start(ttl, turn.valid_until(), turn.environment);
}

void RunningCommand::poll() {
  end_ = command_.poll_end();
  if (end_ && lost_at_ && turn_.grace_after_loss > Duration(0) && end_->signal == SIGTERM) {
    end_->cause = EndCause::lost;
    end_->signal = 0;
  }
  if (end_ && asked_to_end_ != 0) end_->signal = asked_to_end_;
}

void RunningCommand::pass_signal(int signal) {
  if (!end_) command_.pass_signal(signal);
  if (!asks_for_end(signal)) return;
  asked_to_end_ = signal;
  if (end_) end_->signal = signal;
}

void RunningCommand::follow_turn() {
  if (!turn_.lost.stop_requested()) {
    command_.extend(turn_.valid_until());
  } else if (!lost_at_) {
    lost_at_ = BootClock::now();
    if (turn_.grace_after_loss > Duration(0)) command_.pass_signal(SIGTERM);
  }
  if (lost_at_ && BootClock::now() - *lost_at_ >= turn_.grace_after_loss &&
      !std::exchange(is_killed_, true)) {
    command_.end_now();
  }
  if (turn_.asked_back.stop_requested() && !std::exchange(is_terminated_, true)) {
    command_.terminate();
  }
}

CommandEnd Supervisor::run_command(const HeldTurn& turn) {
  GuardedCommand& command = commands_.at(0);
  const StopEvent lost(turn.lost);
  RunningCommand run(command, turn, options_.ttl);
  for (;;) {
    run.poll();
    while (const std::optional<int> signal = next_signal()) run.pass_signal(*signal);
    if (const std::optional<CommandEnd>& end = run.end()) return *end;
    run.follow_turn();
    sleep(extend_interval_for(options_.ttl), {command.fd(), run.has_seen_loss() ? -1 : lost.fd()});
  }
}

Outcome Supervisor::outcome_of(const CommandEnd& end, const HeldTurn& turn) const {
  const std::string& program = options_.command.front();
  Report report = report_of(end, program, turn.lost.stop_requested() ? turn.what : "",
                            turn.asked_back.stop_requested() ? turn.what : "");
  // With `#!/usr/bin/env bash`, exec succeeds, so a flawed script shows only as env's exit status.
  if (end.error_number == ENOENT || end.error_number == EACCES ||
      (report.line.empty() && report.outcome.status != 0 && report.outcome.signal == 0)) {
    const std::string flaw = flaw_of_script(program);
    if (!flaw.empty())
      report.line = (end.started ? program : "cannot run " + program + ": it") + " " + flaw;
  }
  if (!report.line.empty()) remark(report.line);
  if (const auto refusal = session_ ? session_->core()->refusal() : std::nullopt)
    remark(refusal->message);
  return report.outcome;
}

Result<void> Supervisor::hold_until_signal(const HeldTurn& turn) {
  const StopEvent lost(turn.lost);
  const StopEvent asked_back(turn.asked_back);
  while (!turn.lost.stop_requested()) {
    if (turn.asked_back.stop_requested() || next_signal()) return {};
    sleep(std::chrono::hours(1),
          {needed_descriptor(lost.fd()), needed_descriptor(asked_back.fd())});
  }
  return Error{Errc::not_held, "lost " + turn.what};
}

std::optional<int> Supervisor::next_signal() {
  while (const auto info = signals_.value().next_info()) {
    const auto signal = static_cast<int>(info->ssi_signo);
    const bool runs = std::ranges::any_of(commands_, &GuardedCommand::is_running);
    if (signal == SIGUSR1 || signal == SIGUSR2) return signal;
    // The guardian forwards SIGWINCH to the job, so do not send the signal back to the guardian.
    if (signal == SIGWINCH && info->ssi_code != SI_KERNEL) continue;
    if (asks_for_end(signal) && (!commands_.empty() ? runs : !options_.command.empty()))
      await_other_addressees(*info);
    if (asks_for_stop(signal) && info->ssi_code == SI_QUEUE && info->ssi_int == kFromGuardian) {
      stop_by(signal);  // the guardian continues this process
      continue;
    }
    for (GuardedCommand& command : commands_) {
      if (!command.is_running()) continue;
      command.report_signal(signal);
      if (asks_for_stop(signal)) break;  // One guardian is enough to refuse the suspension.
    }
    if (asks_for_end(signal)) return signal;
    // Never suspend while COMMAND runs, because this process has a lease to renew.
    if (asks_for_stop(signal) && !runs) stop_by(signal);
  }
  return std::nullopt;
}

void Supervisor::sleep(Duration most, const std::vector<int>& descriptors) const {
  std::vector<pollfd> sources{{signals_.value().fd(), POLLIN, 0}};
  for (const int descriptor : descriptors) sources.push_back({descriptor, POLLIN, 0});
  const auto most_ms = std::chrono::ceil<milliseconds>(std::max(most, Duration(0))).count();
  ::poll(sources.data(), sources.size(), static_cast<int>(most_ms));
}

}  // namespace conclave::runner
