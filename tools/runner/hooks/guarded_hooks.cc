#include "conclave/runner/hooks/guarded_hooks.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/split.h"
#include "conclave/failover/host/running_mark.h"
#include "conclave/runner/guardian/connection.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/process_tree.h"

namespace conclave::runner {
namespace {

// A packet to the hook guardian begins with four bytes: the serial of the latest order, and the
// order's kind, reason and `continues`. A ToGuardian follows; its kind `start` means "obey the
// order". A packet from the guardian has a byte for the latest serial that it has read, a byte for
// an election::Report, and a CommandEnd. When a hook exits, the packet instead has kHookEndMark in
// place of the report, a byte for the HookJob, and the lines of a HookReport.
constexpr char kHookEndMark = 0x7f;

// While a job runs or the candidate is gone, the guardian polls this often for changes that poll()
// cannot see: a hook's progress, a stopped guardian, or a restarted candidate.
constexpr int kHookWaitMsMax = 200;
// A hook that survives SIGKILL for this long hangs in the kernel, as on a dead disk. The hook will
// run no further instruction, so the next hook need not wait for it.
constexpr Duration kUnkillableAfter = std::chrono::seconds(2);

// Returns the value of CONCLAVE_REASON. The words are the same as in the election's history.
const char* reason_word(election::StopReason reason) {
  constexpr std::array kWords{"hand-over",        "quit",    "unhealthy",
                              "promotion-failed", "cut-off", "lost"};
  return kWords.at(std::to_underlying(reason));
}

const std::string& line_of(const HookSetting& setting, HookJob job) {
  return job == HookJob::promote   ? setting.on_leader
         : job == HookJob::follow  ? setting.on_follower
         : job == HookJob::demote  ? setting.on_demote
         : job == HookJob::detach  ? setting.on_detach
         : job == HookJob::prepare ? setting.before_hand_over
                                   : setting.set_copies;
}

// Returns why the hook has failed, or "" if it has succeeded.
std::string hook_failure(HookJob job, const CommandEnd& end,
                         std::optional<Duration> exceeded_limit) {
  if (!end.started) return "cannot be run";
  if (exceeded_limit) {
    return "was cut short after " + go_duration(*exceeded_limit) + " without progress; " +
           (job == HookJob::follow ? "--follow-timeout" : "--hook-timeout") + " sets that limit";
  }
  if (job == HookJob::demote && end.cause == EndCause::lost) {
    return "was killed as the lease ran out; it has a fifth of --ttl for that, and 6 s at most";
  }
  const bool was_ended = end.cause != EndCause::none && end.cause != EndCause::leftovers;
  if (was_ended || end.signal != 0) return "was cut short";
  if (WIFSIGNALED(end.wait_status)) {
    return formatted("was killed by signal {}", WTERMSIG(end.wait_status));
  }
  const int status = WEXITSTATUS(end.wait_status);
  return status == 0 ? "" : formatted("exited with status {}", status);
}

// A guardian whose candidate has died waits on this local socket for the restarted candidate.
template <class Call>
UniqueFd demotion_socket(const std::string& identity, Call call) {
  return election::local_socket("demotion-" + std::to_string(::geteuid()), identity, call);
}

UniqueFd if_of_this_user(UniqueFd socket) {
  ucred peer{};
  socklen_t size = sizeof(peer);
  if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
      peer.uid != ::geteuid()) {
    socket.reset();
  }
  return socket;
}

// Each hook and each run of the command gets a guardian of its own, which can end its processes.
// A daemon that a hook has started outlives the hook.
class HookGuardian {
 public:
  HookGuardian(UniqueFd connection, const HookSetting& setting, std::span<char> command_line)
      : connection_(std::move(connection)),
        setting_(setting),
        command_line_(command_line),
        machine_(setting.rules) {}

  [[noreturn]] void run() {
    sigset_t signals;
    sigfillset(&signals);
    ::pthread_sigmask(SIG_SETMASK, &signals, nullptr);
    // Close inherited descriptors. The supervisor's other guardians exit only when every copy of
    // the supervisor's end of their connections is closed.
    for (int fd = STDERR_FILENO + 1; fd < std::max(connection_.get(), 256); ++fd) {
      if (fd != connection_.get() && ::fcntl(fd, F_GETFD) == FD_CLOEXEC) ::close(fd);
    }
    signals = signal_set({SIGTERM, SIGCHLD});
    signals_ = UniqueFd(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
    // Unlike poll(), this timer counts the time in which the host is suspended.
    timer_ = UniqueFd(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
    for (;;) {
      hear_signals();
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
      if (machine_.is_demotion_due()) listener_ = demotion_socket(setting_.identity, ::bind);
      if (::listen(listener_.get(), 4) != 0) listener_.reset();
      if (command_) command_->orphan();
      machine_.abandon(BootClock::now());
      return true;
    }
    auto body = decode_to_guardian(std::string_view(bytes).substr(4));
    CONCLAVE_CHECK(body, "the supervisor is of the same program");
    serial_ = bytes[0];
    on_request({.kind = static_cast<election::Order::Kind>(bytes[1]),
                .reason = static_cast<election::StopReason>(bytes[2]),
                .valid_until = body.value().valid_until,
                .continues = bytes[3] != 0},
               body.value());
    return true;
  }

  void on_request(const election::Order& order, const ToGuardian& body) {
    using Kind = election::Order::Kind;
    if (body.kind == ToGuardian::Kind::signal) {
      if (command_) command_->pass_signal(body.signal);
      return;
    }
    if (body.kind == ToGuardian::Kind::extend) {
      valid_until_ = body.valid_until;
      if (command_) command_->extend(valid_until_);
      return machine_.extend(BootClock::now(), valid_until_);
    }
    if (order.kind == Kind::follow) environments_[HookJob::follow] = body.environment;
    if (order.kind == Kind::detach) environments_[HookJob::detach] = body.environment;
    if (order.kind == Kind::prepare) environments_[HookJob::prepare] = body.environment;
    if (order.kind == Kind::set_copies) environments_[HookJob::set_copies] = body.environment;
    // Keep the first guard order's environment, as an order that extends it may lack the key.
    if (order.kind == Kind::lead || order.kind == Kind::clean_up ||
        (order.kind == Kind::guard && !machine_.is_demotion_due())) {
      environments_[HookJob::promote] = environments_[HookJob::demote] = body.environment;
    }
    if (order.kind == Kind::lead) {
      valid_until_ = body.valid_until;
      command_end_ = {};
    }
    machine_.on_order(BootClock::now(), order);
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
          std::string{serial_, static_cast<char>(action.report)} + encode(command_end_);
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
    if (is_command) return;
    const Duration grace = action.kind == Kind::kill ? Duration() : KillSchedule::kGrace;
    give_up_hook_at_ = std::min(give_up_hook_at_, BootClock::now() + grace + kUnkillableAfter);
  }

  void start_hook(HookJob job) {
    job_ = job;
    has_tried_ = got_sigterm_;
    const std::string& line = line_of(setting_, job);
    if (line.empty()) {
      if (job == HookJob::promote || job == HookJob::follow) pass_on({});
      return machine_.on_end(BootClock::now(), job, job != HookJob::set_copies);
    }
    // Each run gets its own report file, because a daemon that the hook starts keeps the file open.
    ReportFile& reports = reports_.emplace();
    auto hook = GuardedCommand::prepare(
        {"/bin/sh", "-c", line}, {.leave_running = true, .outlasts_readers = true}, command_line_);
    reports.stop_passing_on();
    if (!hook) return on_hook_end({});
    GuardedHooks::Environment environment = environments_[job];
    if (job == HookJob::demote) {
      environment.emplace_back("CONCLAVE_REASON", reason_word(machine_.stop_reason()));
    }
    // Start the hook without a deadline, because HookMachine enforces the deadlines of hooks.
    start_once(*hook, reports.named_in(std::move(environment)));
    hook_.emplace(*std::move(hook));
  }

  void start_command() {
    GuardOptions guard = setting_.guard;
    guard.supervisor = supervisor_;
    auto command = GuardedCommand::prepare(setting_.command, guard, command_line_);
    if (!command) return on_command_end({.error_number = EAGAIN});
    command->start(setting_.rules.ttl, valid_until_, environments_[HookJob::promote]);
    command_.emplace(*std::move(command));
  }

  void on_hook_end(const CommandEnd& end) {
    hook_.reset();
    give_up_hook_at_ = Instant::max();
    HookReport report = std::exchange(reports_, std::nullopt).value().take();
    const std::optional<Duration> exceeded_limit = machine_.exceeded_limit();
    const std::string failure = hook_failure(job_, end, exceeded_limit);
    if (!failure.empty()) {
      const std::string text = formatted("--{} {}{}", hook_name(job_), failure,
                                         report.error.empty() ? "" : ": " + report.error);
      if (std::exchange(last_failure_, text) != text) tell_in_passing("conclave: " + text);
    } else {
      last_failure_.clear();
    }
    if (failure.empty() || report.error.empty())
      report.error = failure.empty() ? "" : "it " + failure;
    // If the hook was terminated so that another hook could run, its report means nothing.
    if (end.cause != EndCause::abandoned || exceeded_limit) pass_on(report);
    machine_.on_end(BootClock::now(), job_, failure.empty());
  }

  void pass_on(const HookReport& report) {
    std::string bytes = std::string{'\0', kHookEndMark, static_cast<char>(job_)} + report.lines();
    // A suspended candidate reads nothing. Drop this message, to keep buffer space for reports.
    pollfd room{connection_.get(), POLLOUT, 0};
    if (bytes == passed_on_ || ::poll(&room, 1, 0) != 1) return;
    if (send_packet(connection_, bytes, /*may_block=*/false) == 0) passed_on_ = std::move(bytes);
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
    if (BootClock::now() >= give_up_hook_at_)
      on_hook_end({.started = true, .cause = EndCause::abandoned});
    if (reports_ && reports_->has_new_progress()) machine_.on_progress(BootClock::now());
    // Reap the processes that hooks have left running, which become children of this process.
    while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
  }

  void hear_signals() {
    signalfd_siginfo info{};
    while (::read(signals_.get(), &info, sizeof(info)) == sizeof(info)) {
      is_signalled_ = is_signalled_ || info.ssi_signo == SIGTERM;
    }
  }

  bool may_end() {
    // A service manager signals all processes at once. Leave the signal to a live supervisor.
    const bool is_signalled = std::exchange(is_signalled_, false);
    if (connection_.valid()) return false;
    got_sigterm_ = got_sigterm_ || is_signalled;
    if (!next_process_.valid() && listener_.valid())
      next_process_ =
          if_of_this_user(UniqueFd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC)));
    char byte = 0;
    if (next_process_.valid() && ::recv(next_process_.get(), &byte, 1, MSG_DONTWAIT) == 0)
      next_process_.reset();
    if (!machine_.runs_nothing()) return false;
    return !machine_.is_demotion_due() || next_process_.valid() || has_tried_;
  }

  void wait() const {
    const auto since_boot = machine_.timer().time_since_epoch().count();
    itimerspec time{};
    time.it_value.tv_sec = since_boot / 1'000'000'000;
    time.it_value.tv_nsec = since_boot % 1'000'000'000;
    const bool is_armed = ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &time, nullptr) == 0;
    const bool rests =
        is_armed && signals_.valid() && connection_.valid() && machine_.runs_nothing();
    pollfd sources[5] = {{connection_.get(), POLLIN, 0},
                         {timer_.get(), POLLIN, 0},
                         {signals_.get(), POLLIN, 0},
                         {hook_ ? hook_->fd() : -1, POLLIN, 0},
                         {command_ ? command_->fd() : -1, POLLIN, 0}};
    ::poll(sources, 5, rests ? -1 : kHookWaitMsMax);
  }

  UniqueFd connection_;
  const HookSetting& setting_;
  std::span<char> command_line_;
  HookMachine machine_;
  pid_t supervisor_ = ::getppid();
  UniqueFd signals_;
  UniqueFd timer_;
  bool is_signalled_ = false;  // SIGTERM has arrived since the last wait
  char serial_ = 0;

  std::map<HookJob, GuardedHooks::Environment> environments_;  // from the latest order for each
  Instant valid_until_{};
  std::optional<GuardedCommand> hook_;
  HookJob job_ = HookJob::promote;     // the job that `hook_` runs
  std::optional<ReportFile> reports_;  // the report file of `hook_`
  Instant give_up_hook_at_ = Instant::max();
  std::optional<GuardedCommand> command_;
  CommandEnd command_end_;
  std::string last_failure_;  // so that a repeated failure is logged once
  std::string passed_on_;     // the last HookEnd that was sent

  // The remaining members are used only after the supervisor is gone.
  UniqueFd listener_;
  UniqueFd next_process_;
  bool got_sigterm_ = false;
  // True if a hook has started since SIGTERM. The signal may have killed the previous attempt.
  bool has_tried_ = false;
};

}  // namespace

Result<GuardedHooks> GuardedHooks::prepare(const HookSetting& setting,
                                           std::span<char> command_line) {
  UniqueFd ours;
  const auto guardian = fork_connected(ours, "hook-guardian", command_line, [&](UniqueFd theirs) {
    HookGuardian(std::move(theirs), setting, command_line).run();
  });
  if (!guardian) return guardian.error();
  return GuardedHooks(std::move(ours), *guardian);
}

bool GuardedHooks::send(const ToGuardian& body, const election::Order& order) {
  const std::string head{static_cast<char>(serial_), static_cast<char>(order.kind),
                         static_cast<char>(order.reason), static_cast<char>(order.continues)};
  // A deadline extension may be dropped, because the next extension replaces it.
  const bool may_block = body.kind != ToGuardian::Kind::extend;
  return send_packet(connection_, head + encode(body), may_block) == 0;
}

bool GuardedHooks::order(const election::Order& order, Environment environment) {
  // After an order to clean up, the candidate still has to hear how its follow hook has ended.
  if (order.kind != election::Order::Kind::clean_up) {
    told_until_ = {};
    ++serial_;
  }
  if (order.kind == election::Order::Kind::detach) {
    detach_serial_ = serial_;
  } else if (order.kind != election::Order::Kind::wait) {
    detach_serial_.reset();
  }
  if (order.kind == election::Order::Kind::set_copies) copies_serial_ = serial_;
  if (order.kind == election::Order::Kind::lead) copies_serial_.reset();
  return send({.kind = ToGuardian::Kind::start,
               .valid_until = order.valid_until,
               .environment = std::move(environment)},
              order);
}

void GuardedHooks::extend(Instant valid_until) {
  if (valid_until <= told_until_) return;
  if (send({.kind = ToGuardian::Kind::extend, .valid_until = valid_until})) {
    told_until_ = valid_until;
  }
}

std::optional<std::variant<GuardedHooks::Message, GuardedHooks::HookEnd>> GuardedHooks::next() {
  if (is_gone()) return std::nullopt;
  continue_if_stopped(guardian_);
  const std::optional<std::string> packet = receive_packet(connection_);
  if (!packet) return std::nullopt;
  if (packet->empty()) {
    // The guardians of the hooks and the command share this connection, so they have exited too.
    connection_.reset();
    return std::nullopt;
  }
  if (packet->at(1) == kHookEndMark) {
    HookEnd end{static_cast<HookJob>(packet->at(2)), {}};
    for (const std::string_view line : split_at(std::string_view(*packet).substr(3), '\n')) {
      end.report.add_line(line);
    }
    return end;
  }
  const auto report = static_cast<election::Report>(packet->at(1));
  const auto orders_since = [this](int serial) {
    return static_cast<std::uint8_t>(serial_ - serial);
  };
  const std::uint8_t crossed = orders_since(packet->at(0));
  const auto answers = [&](std::optional<std::uint8_t> serial) {
    return serial && crossed <= orders_since(*serial);
  };
  if (is_about_following(report) && crossed != 0) return next();
  if (is_about_detaching(report) && !answers(detach_serial_)) return next();
  if (is_about_copies(report) && !answers(copies_serial_)) return next();
  return Message{report, decode_command_end(packet->substr(2)).value_or(CommandEnd{})};
}

bool take_over_demotion(const std::string& identity, int cancel_fd) {
  const UniqueFd guardian = if_of_this_user(demotion_socket(identity, ::connect));
  if (!guardian.valid()) return false;
  pollfd sources[2] = {{guardian.get(), POLLIN, 0}, {cancel_fd, POLLIN, 0}};
  while (::poll(sources, 2, -1) < 0 && errno == EINTR) continue;
  return sources[0].revents != 0;
}

}  // namespace conclave::runner
