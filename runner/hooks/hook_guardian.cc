#include "conclave/runner/hooks/hook_guardian.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <optional>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/runner/guardian/connection.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"

namespace conclave::runner {
namespace {

// The machine keeps the deadlines of hooks.
constexpr std::chrono::hours kHookWithoutDeadline(24 * 365 * 100);
// poll() does not count the time in which the machine is suspended.
constexpr std::chrono::milliseconds kLongestHookWait(200);

// Empty: it has succeeded.
std::string hook_failure(HookJob job, const CommandEnd& end) {
  if (!end.started) return "cannot be run";
  if (job == HookJob::demote && end.cause == EndCause::lost) {
    return "was killed as the lease ran out; it has a tenth of --ttl for that, and 3 s at most";
  }
  const bool was_ended = end.cause != EndCause::none && end.cause != EndCause::leftovers;
  if (was_ended || end.signal != 0) return "was cut short";
  if (WIFSIGNALED(end.wait_status)) {
    return "has ended by signal " + std::to_string(WTERMSIG(end.wait_status));
  }
  const int status = WEXITSTATUS(end.wait_status);
  return status == 0 ? "" : "has ended with " + std::to_string(status);
}

// Each hook and each run of the command gets a guardian of its own, which ends all its processes.
class HookGuardian {
 public:
  HookGuardian(UniqueFd connection, const HookSetting& setting, std::span<char> command_line)
      : connection_(std::move(connection)),
        setting_(setting),
        command_line_(command_line),
        machine_(setting.rules) {}

  [[noreturn]] void run() {
    sigset_t heard;
    sigemptyset(&heard);
    sigaddset(&heard, SIGTERM);
    signals_ = UniqueFd(::signalfd(-1, &heard, SFD_CLOEXEC | SFD_NONBLOCK));
    for (;;) {
      while (read_request()) act();
      collect();
      machine_.on_timer(BootClock::now());
      act();
      if (may_end()) ::_exit(0);
      wait();
    }
  }

 private:
  bool read_request() {
    if (!connection_.valid()) return false;
    const std::optional<std::string> packet = receive_packet(connection_);
    if (!packet) return false;
    const std::string& bytes = *packet;
    if (bytes.empty()) {
      connection_.reset();
      if (machine_.is_demotion_due() && machine_.insists()) {
        listener_ = listen_for_next_process(setting_.identity);
      }
      machine_.abandon(BootClock::now());
      return true;
    }
    auto body = decode_to_guardian(std::string_view(bytes).substr(3));
    serial_ = bytes[2];
    CONCLAVE_CHECK(body, "the supervisor is of the same program");
    on_request(static_cast<HookRequest>(bytes[0]), static_cast<election::StopReason>(bytes[1]),
               std::move(body).value());
    return true;
  }

  void on_request(HookRequest request, election::StopReason reason, ToGuardian body) {
    const Instant now = BootClock::now();
    switch (request) {
      case HookRequest::lead:
        of_term_ = std::move(body.environment);
        valid_until_ = body.valid_until;
        command_end_ = {};
        return machine_.lead(now, valid_until_);
      case HookRequest::stop:
        return machine_.stop(now, reason);
      case HookRequest::follow:
      case HookRequest::wait:
        of_leader_ = std::move(body.environment);
        return machine_.follow(now, request == HookRequest::follow);
      case HookRequest::extend:
        valid_until_ = body.valid_until;
        if (command_) command_->extend(valid_until_);
        return machine_.extend(now, valid_until_);
      case HookRequest::adopt:
      case HookRequest::try_demotion:
        of_term_ = std::move(body.environment);
        return machine_.adopt_demotion(now, request == HookRequest::adopt);
      case HookRequest::guard:
        // An order that only moves the deadline may lack the key.
        if (!machine_.is_demotion_due()) of_term_ = std::move(body.environment);
        return machine_.guard(now, body.valid_until);
      case HookRequest::let_go:
        return machine_.let_go(now);
      case HookRequest::signal:
        if (command_) command_->pass_signal(body.signal);
        return;
    }
  }

  void act() {
    for (auto actions = machine_.take_actions(); !actions.empty();
         actions = machine_.take_actions()) {
      for (const HookAction& action : actions) carry_out(action);
    }
  }

  void carry_out(const HookAction& action) {
    using Kind = HookAction::Kind;
    if (action.kind == Kind::report) {
      const std::string bytes =
          std::string{static_cast<char>(action.report), serial_} + encode(command_end_);
      send_packet(connection_, bytes, /*may_block=*/true);
      return;
    }
    const bool is_command = action.job == HookJob::command;
    if (action.kind == Kind::start) return is_command ? start_command() : start_hook(action.job);
    std::optional<GuardedCommand>& running = is_command ? command_ : hook_;
    if (!running) return;
    if (action.kind == Kind::ask) running->pass_signal(SIGTERM);
    if (action.kind == Kind::terminate) running->terminate();
    if (action.kind == Kind::kill) running->end_now();
  }

  void start_hook(HookJob job) {
    job_ = job;
    has_tried_ = got_sigterm_;
    const std::string& line = job == HookJob::promote  ? setting_.on_leader
                              : job == HookJob::follow ? setting_.on_follower
                                                       : setting_.on_demote;
    if (line.empty()) return machine_.on_end(BootClock::now(), job, true);
    auto hook = GuardedCommand::prepare(
        {"/bin/sh", "-c", line},
        {.leave_running = setting_.hooks_leave_running, .outlasts_readers = true}, command_line_);
    if (!hook) return on_hook_end({});
    hook->start(kHookWithoutDeadline, BootClock::now() + kHookWithoutDeadline,
                job == HookJob::follow ? of_leader_ : of_term_);
    hook_.emplace(*std::move(hook));
  }

  void start_command() {
    auto command = GuardedCommand::prepare(setting_.command, setting_.guard, command_line_);
    if (!command) return on_command_end({.error_number = EAGAIN});
    command->start(setting_.rules.ttl, valid_until_, of_term_);
    command_.emplace(*std::move(command));
  }

  void on_hook_end(const CommandEnd& end) {
    hook_.reset();
    const std::string failure = hook_failure(job_, end);
    if (!failure.empty()) {
      const std::string name = job_ == HookJob::promote  ? "--on-leader "
                               : job_ == HookJob::follow ? "--on-follower "
                                                         : "--on-demote ";
      if (told_ != name + failure) tell_in_passing("conclave: " + name + failure);
      told_ = name + failure;
    } else {
      told_.clear();
    }
    machine_.on_end(BootClock::now(), job_, failure.empty());
  }

  void on_command_end(const CommandEnd& end) {
    command_.reset();
    command_end_ = end;
    machine_.on_end(BootClock::now(), HookJob::command, end.cause != EndCause::deadline);
  }

  void collect() {
    if (const auto end = command_ ? command_->poll_end() : std::nullopt) on_command_end(*end);
    act();
    if (const auto end = hook_ ? hook_->poll_end() : std::nullopt) on_hook_end(*end);
    // What was left running becomes a child of this process.
    while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
  }

  bool may_end() {
    // A service manager signals all processes at once; the supervisor knows what to do then.
    signalfd_siginfo info{};
    const bool is_signalled = ::read(signals_.get(), &info, sizeof(info)) == sizeof(info);
    if (connection_.valid()) return false;
    got_sigterm_ = got_sigterm_ || is_signalled;
    if (!next_process_.valid() && listener_.valid()) next_process_ = accept_next_process(listener_);
    char byte = 0;
    if (next_process_.valid() && ::recv(next_process_.get(), &byte, 1, MSG_DONTWAIT) == 0)
      next_process_.reset();
    if (!machine_.runs_nothing()) return false;
    return !machine_.is_demotion_due() || next_process_.valid() || has_tried_;
  }

  void wait() const {
    const Duration left =
        std::clamp<Duration>(machine_.timer() - BootClock::now(), Duration(0), kLongestHookWait);
    pollfd sources[3] = {{connection_.get(), POLLIN, 0},
                         {hook_ ? hook_->fd() : -1, POLLIN, 0},
                         {command_ ? command_->fd() : -1, POLLIN, 0}};
    ::poll(sources, 3,
           static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
  }

  UniqueFd connection_;
  const HookSetting& setting_;
  std::span<char> command_line_;
  HookMachine machine_;
  UniqueFd signals_;
  char serial_ = 0;

  GuardedHooks::Environment of_term_;
  GuardedHooks::Environment of_leader_;
  Instant valid_until_{};
  std::optional<GuardedCommand> hook_;
  HookJob job_ = HookJob::promote;  // of that hook
  std::optional<GuardedCommand> command_;
  CommandEnd command_end_;
  std::string told_;  // the last failure

  // Once the supervisor is gone.
  UniqueFd listener_;
  UniqueFd next_process_;
  bool got_sigterm_ = false;
  // An attempt has begun since SIGTERM, which may have hit the one before it, too.
  bool has_tried_ = false;
};

}  // namespace

void run_hook_guardian(UniqueFd connection, const HookSetting& setting,
                       std::span<char> command_line) {
  sigset_t all;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  // The supervisor's other guardians end when its ends of their connections are closed everywhere.
  for (int fd = STDERR_FILENO + 1; fd < connection.get(); ++fd) {
    if (::fcntl(fd, F_GETFD) == FD_CLOEXEC) ::close(fd);
  }
  HookGuardian(std::move(connection), setting, command_line).run();
}

}  // namespace conclave::runner
