#include "conclave/runner/guardian/guardian.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/base/clock.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/format.h"
#include "conclave/runner/guardian/connection.h"
#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/guardian/message.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/output_pipes.h"
#include "conclave/runner/guardian/process_tree.h"
#include "conclave/runner/guardian/terminal.h"

namespace conclave {
namespace {

// Whether a terminal deals with that process group of this session: a shell runs it as a job, or
// it has the terminal as its standard input.
bool is_terminal_job(pid_t group) {
  if (::tcgetpgrp(STDIN_FILENO) >= 0) return true;
  return group != ::getsid(0) && open_terminal().valid();
}

void discard_if_unread(int output) {
  pollfd sink{output, POLLOUT, 0};
  if (::poll(&sink, 1, 0) < 0 || sink.revents == POLLOUT || sink.revents == POLLNVAL) return;
  const UniqueFd nowhere(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  ::dup2(nowhere.get(), output);
}

class Guardian {
 public:
  Guardian(UniqueFd connection, pid_t keeper, pid_t job, std::vector<std::string> command,
           const GuardOptions& options)
      : connection_(std::move(connection)),
        shared_group_(options.repeated && !options.own_group && is_terminal_job(job) ? job : 0),
        command_(std::move(command)),
        options_(options),
        is_beside_hooks_(options.supervisor != 0 && options.supervisor != keeper),
        terminal_(shared_group_ == 0 ? options.supervisor : 0,
                  !is_beside_hooks_ && !options.repeated),
        output_(options.supervisor, terminal_.job()) {}

  [[noreturn]] void run() {
    take_signals();
    timer_ = UniqueFd(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
    // start() reports this as a command that cannot be started.
    if (!signals_.valid() || !timer_.valid() || !adopt_orphans()) end_.error_number = errno;
    for (;;) {
      if (schedule_) {
        act();
        if (reap()) finish();
      }
      wait_for_something();
    }
  }

 private:
  void take_signals() {
    sigset_t all;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
    const sigset_t heard =
        signal_set({SIGCHLD, SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2});
    signals_ = UniqueFd(::signalfd(-1, &heard, SFD_CLOEXEC | SFD_NONBLOCK));
  }

  void act() {
    const KillSchedule::Decision decision = schedule_->decide(BootClock::now());
    const bool is_over = decision.action != KillSchedule::Action::wait;
    if (is_over && is_patient_ && options_.leftovers == Leftovers::may_stay) finish();
    if (decision.action == KillSchedule::Action::terminate) {
      // `elect` with hooks answers a signal with this order, and does not pass the signal on.
      const bool has_had_it = schedule_->cause() == EndCause::abandoned && held_.erase(SIGTERM) > 0;
      if (!has_had_it) end_family(SIGTERM);
    }
    if (decision.action == KillSchedule::Action::kill) {
      const Signalled killed = end_family(SIGKILL);
      if (killed.out_of_reach && !end_.out_of_reach) {
        tell_in_passing("conclave: process " + std::to_string(*killed.out_of_reach) +
                        " runs as another user and cannot be terminated");
      }
      end_.out_of_reach = killed.out_of_reach.has_value();
      in_vain_ = killed.is_in_vain();
    }
    // Each attempt scans all of /proc, so the guardian retries only every 500 ms while it may not
    // signal any of the remaining processes.
    Instant again_at =
        in_vain_ ? BootClock::now() + std::chrono::milliseconds(500) : decision.again_at;
    if (is_patient_ && is_job() && !is_over) {
      tell_of_wait();
      // Nothing wakes this process when a shared connection of SSH becomes idle.
      again_at = std::min(again_at, BootClock::now() + std::chrono::seconds(1));
    }
    arm(again_at);
  }

  bool is_job() const { return options_.leftovers == Leftovers::are_work; }

  void tell_of_wait() {
    const bool is_due = BootClock::now() >= left_at_.value() + KillSchedule::kTailLinger;
    if (!is_due || std::exchange(has_told_of_wait_, true)) return;
    tell_in_passing("conclave: " + command_.front() + " has exited; waiting for its processes " +
                    names_of(without_agents(descendants())) +
                    (options_.repeated ? "" : "; if they are meant to stay, give --leave-running"));
  }

  Signalled end_family(int signal) {
    if (left_at_ && end_.leftovers.front() == '\0') {
      leftovers_ = names_of(without_agents(descendants()));
    }
    const Signalled signalled = signal_family(signal);
    if (signalled.reached) name_leftovers();
    return signalled;
  }

  // Where /proc is missing, or hides processes, the command's process group is all that is known.
  Signalled signal_family(int signal) const {
    Signalled signalled = signal_descendants(signal, {terminal_.listener()});
    if (signalled.reached || signalled.out_of_reach) return signalled;
    if (shared_group_ != 0 && command_ended_) return signalled;
    const pid_t addressee = shared_group_ != 0 ? pid_ : -pid_;
    signalled.reached = ::kill(addressee, signal) == 0;
    if (!signalled.reached && errno == EPERM) signalled.out_of_reach = pid_;
    if (signal == SIGTERM) ::kill(addressee, SIGCONT);
    return signalled;
  }

  // The guardian waits for processes that it cannot end only while the lock is held and no signal
  // has asked for an end. The wait after a job has its limit even so.
  bool gives_up() const {
    return in_vain_ && schedule_->cause() != EndCause::none &&
           (schedule_->cause() != EndCause::leftovers || told_to_end_ || (is_patient_ && is_job()));
  }

  void name_leftovers() {
    const std::string names = std::exchange(leftovers_, {});
    if (names.empty()) return;
    names.copy(end_.leftovers.data(), end_.leftovers.size() - 1);
    tell_in_passing("conclave: " + command_.front() +
                    " left processes behind, which are terminated with it: " + names);
  }

  void arm(Instant when) {
    const auto since_boot = when.time_since_epoch().count();
    itimerspec time{};
    time.it_value.tv_sec = since_boot / 1'000'000'000;
    time.it_value.tv_nsec = since_boot % 1'000'000'000;
    ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &time, nullptr);
  }

  // True when the command has ended and none of its descendants is left, except those that may
  // stay. Orphans become children of the guardian, so when it has no child, no descendant is left.
  bool reap() {
    for (;;) {
      int status = 0;
      const pid_t pid = ::waitpid(-1, &status, WNOHANG | WUNTRACED);
      if (pid < 0 && errno == ECHILD) return true;
      if (pid <= 0) break;
      if (pid == terminal_.listener()) {
        terminal_.on_listener_status(status);
      } else if (pid != pid_) {
        if (cuts_off_leftover(status) && !ended_agents_.contains(pid)) name_leftovers();
      } else if (!WIFSTOPPED(status)) {
        end_.wait_status = status;
        command_ended_ = true;
        terminal_.end();
      } else if (!options_.repeated || options_.own_group) {
        terminal_.on_command_stop(WSTOPSIG(status));
      }
    }
    if (gives_up()) return true;
    if (terminal_.listener() != 0) return false;
    if (left_at_) end_if_only_agents(descendants());
    if (!command_ended_ || schedule_->cause() != EndCause::none) return false;
    if (options_.leave_running) return true;
    left_at_ = BootClock::now();
    const std::vector<pid_t> left = descendants();
    leftovers_ = names_of(without_agents(left));
    end_if_only_agents(left);
    is_patient_ = linger() > KillSchedule::kLinger;
    schedule_->end(EndCause::leftovers, *left_at_, linger());
    act();
    return false;
  }

  // Agents never end by themselves, but any other process that is left may still need them.
  void end_if_only_agents(const std::vector<pid_t>& left) {
    if (!without_agents(left).empty()) return;
    for (const pid_t agent : left) {
      if (ended_agents_.insert(agent).second) ::kill(agent, SIGTERM);
    }
  }

  bool has_lingered() const {
    return left_at_ && BootClock::now() > *left_at_ + KillSchedule::kLinger;
  }

  void note_exit_before_signal() {
    if (!told_to_end_) end_.exited_before_signal = end_.signal == 0 && has_lingered();
  }

  // Whether somebody else, such as a shutdown, has killed a process that was left behind. An early
  // death does not count, because a script may kill its own helpers as it exits.
  bool cuts_off_leftover(int wait_status) const {
    return has_lingered() && WIFSIGNALED(wait_status) && WTERMSIG(wait_status) != SIGPIPE;
  }

  Duration linger() const {
    if (end_.signal != 0 || key_for_job() != 0 || !WIFEXITED(end_.wait_status)) {
      return KillSchedule::kLinger;
    }
    if (is_job() && terminal_.recent_key() == 0) {
      return options_.max_runtime > Duration(0) ? options_.max_runtime : KillSchedule::kJobLinger;
    }
    return end_.wait_status == 0 ? options_.linger_after_success : options_.linger_after_failure;
  }

  int key_for_job() const {
    const bool is_own_end =
        schedule_->cause() == EndCause::none || schedule_->cause() == EndCause::leftovers;
    return is_own_end ? terminal_.key_that_ended(end_.wait_status) : 0;
  }

  [[noreturn]] void finish() {
    terminal_.end();
    end_.started = true;
    end_.cause = schedule_->cause();
    // A job may answer ^C by exiting with 0 in mid-work, also after a long rollback.
    if (is_job() && end_.signal == 0)
      end_.signal = end_.wait_status == 0 ? terminal_.last_key() : terminal_.recent_key();
    // A shutdown may end the leftovers before its signal gets here.
    note_exit_before_signal();
    // A shutdown also signals the leftovers itself, and they too may exit with 0.
    end_.is_unfinished = is_job() && (end_.leftovers.front() != '\0' ||
                                      ((told_to_end_ || in_vain_) && !leftovers_.empty()));
    if (end_.is_unfinished) end_.cause = schedule_->final_cause();
    const int key = key_for_job();
    if (key != 0) end_.signal = key;
    if (has_shared_key_) end_.shared_key = key;
    report(has_shared_key_ ? 0 : key);
  }

  // The keeper must find the key's signal no later than the report, and `register` would begin to
  // drain if it found it earlier. Only the keeper of a single run waits for this process's exit.
  [[noreturn]] void report(int key = 0) {
    const auto send_key = [&] {
      ::sigqueue(options_.supervisor, key, {.sival_int = kFromGuardian});
    };
    if (key != 0 && options_.repeated) send_key();
    send_packet(connection_, encode(end_), /*may_block=*/true);
    if (key != 0 && !options_.repeated) send_key();
    ::_exit(0);
  }

  void wait_for_something() {
    std::vector<pollfd> sources{{connection_.get(), POLLIN, 0},
                                {signals_.get(), POLLIN, 0},
                                {timer_.get(), POLLIN, 0},
                                {terminal_.fd(), POLLIN, 0}};
    const bool watches_readers = output_.attend(terminal_.listener());
    output_.add_sources(sources);
    const bool is_busy = schedule_ && (terminal_.attend() || !held_.empty() || watches_readers);
    if (::poll(sources.data(), sources.size(), is_busy ? 100 : -1) < 0) return;
    if (sources[3].revents != 0) terminal_.hear_listener();
    share_key(terminal_.take_new_key());
    if (sources[2].revents != 0) {
      std::uint64_t expirations = 0;
      [[maybe_unused]] const ssize_t size = ::read(timer_.get(), &expirations, sizeof(expirations));
    }
    if (sources[1].revents != 0) hear_signals();
    if (sources[0].revents != 0) return hear_keeper();
    std::erase_if(held_, [this](const auto& held) {
      const bool is_due = BootClock::now() >= held.second;
      if (is_due) pass_on(held.first);
      return is_due;
    });
  }

  // Programs that run beside COMMAND, as under `make -j`, must not go on while it cleans up.
  void share_key(int key) {
    if ((key != SIGINT && key != SIGQUIT) || command_ended_ || is_beside_hooks_) return;
    if (!has_parallel_programs(options_.supervisor)) return;
    output_.on_key(/*is_new=*/true);
    held_.emplace(key, Instant::max());  // The keeper gets the key too, and passes it on.
    has_shared_key_ = true;
    terminal_.pass_key_to_job(key);
  }

  void hear_signals() {
    signalfd_siginfo info{};
    while (::read(signals_.get(), &info, sizeof(info)) == sizeof(info)) {
      const auto signal = static_cast<int>(info.ssi_signo);
      if (signal == SIGCHLD || pid_ <= 0) continue;
      if (options_.supervisor != 0 && !command_ended_ && asks_for_end(signal) &&
          info.ssi_code == SI_USER && has_signalled_unit(static_cast<pid_t>(info.ssi_pid), pid_)) {
        end_.signal = signal;
        held_.emplace(signal, BootClock::now() + std::chrono::seconds(1));
      } else {
        pass_on(signal);
      }
    }
  }

  // The sender does not matter: sudo and a guardian further out pass a key on with kill(). `elect`
  // with hooks does not report its signal, and turns a key into SIGTERM.
  void keep_output_open_after(int signal, bool is_new) {
    const bool may_be_key =
        signal == SIGINT || signal == SIGQUIT || (signal == SIGTERM && is_beside_hooks_);
    if (may_be_key && terminal_.exists()) output_.on_key(is_new);
  }

  void on_keepers_signal(int signal) {
    if (asks_for_stop(signal) || signal == kTerminalRequest) {
      terminal_.on_job_stop(signal);
    } else if (!asks_for_end(signal)) {
      if (!command_ended_) ::kill(-pid_, signal);  // SIGCONT or SIGWINCH
    } else if (held_.erase(signal) > 0) {
      sent_to_all_.insert(signal);
    } else {
      sent_to_all_.erase(signal);
    }
  }

  void pass_on(int signal) {
    if (command_ended_) {
      note_exit_before_signal();
      told_to_end_ = told_to_end_ || asks_for_end(signal);
      if (told_to_end_) schedule_->end(EndCause::leftovers, BootClock::now());
      return;
    }
    if (signal == SIGTERM && options_.kill_after) {
      schedule_->kill_by(BootClock::now() + *options_.kill_after);
    }
    if (asks_for_end(signal)) end_.signal = signal;
    // SIGUSR1 and SIGUSR2 mean something only to the command, and would kill its children.
    const pid_t addressee = shared_group_ != 0 || !asks_for_end(signal) ? pid_ : -pid_;
    if (sent_to_all_.erase(signal) == 0) ::kill(addressee, signal);
    if (::kill(pid_, 0) != 0 && errno == EPERM) {
      tell_in_passing(formatted("conclave: {} runs as another user and does not get signal {}",
                                command_.front(), signal));
    }
    // A stopped process handles the signal only after it has been continued.
    if (signal == SIGTERM || signal == SIGHUP || (terminal_.exists() && asks_for_end(signal))) {
      ::kill(addressee, SIGCONT);
    }
  }

  void hear_keeper() {
    const std::optional<std::string> packet = receive_packet(connection_);
    if (!packet) return;
    if (packet->empty()) {
      if (!schedule_) ::_exit(0);
      obey({.kind = ToGuardian::Kind::orphan});
      // poll() would report the closed connection again and again.
      connection_.reset();
      return;
    }
    const auto message = decode_to_guardian(*packet);
    // Ignoring an unreadable message would leave the keeper waiting for an answer.
    CONCLAVE_CHECK(message, "the keeper is of the same program");
    obey(*message);
  }

  void obey(const ToGuardian& message) {
    if (message.kind == ToGuardian::Kind::start && !schedule_) return start(message);
    if (!schedule_) return;
    switch (message.kind) {
      case ToGuardian::Kind::start:
        break;
      case ToGuardian::Kind::extend:
        schedule_->extend(message.valid_until);
        break;
      case ToGuardian::Kind::signal:
        keep_output_open_after(message.signal, /*is_new=*/is_beside_hooks_);
        if (held_.erase(message.signal) > 0) sent_to_all_.insert(message.signal);
        pass_on(message.signal);
        break;
      case ToGuardian::Kind::end:
        schedule_->end(EndCause::lost, BootClock::now());
        break;
      case ToGuardian::Kind::heard:
        keep_output_open_after(message.signal, /*is_new=*/true);
        on_keepers_signal(message.signal);
        break;
      case ToGuardian::Kind::orphan:
        // A keeper that is restarted may take its turn back before the lease has expired.
        schedule_->kill_by(BootClock::now() + KillSchedule::kGrace);
        [[fallthrough]];
      case ToGuardian::Kind::terminate:
        schedule_->end(EndCause::abandoned, BootClock::now());
        break;
    }
  }

  void start(const ToGuardian& message) {
    const Instant now = BootClock::now();
    const Duration most = options_.max_runtime;
    const bool limited = most > Duration(0) && most < Instant::max() - now;
    KillSchedule schedule(message.ttl, message.valid_until, limited ? now + most : Instant::max(),
                          options_.kill_after.value_or(KillSchedule::kGrace));
    if (schedule.decide(now).action != KillSchedule::Action::wait) {
      end_.cause = EndCause::deadline;
      report();
    }
    if (end_.error_number == 0) end_.error_number = start_command(message);
    if (end_.error_number != 0) report();
    schedule_ = schedule;
  }

  // Forks, and blocks until exec has succeeded or failed. Returns 0, or else errno; no process is
  // left then.
  int start_command(const ToGuardian& message) {
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return errno;
    const UniqueFd own_end(ends[0]);
    UniqueFd commands_end(ends[1]);
    const pid_t guardian = ::getpid();
    pid_ = ::fork();
    if (pid_ < 0) return errno;
    if (pid_ == 0) become_command(message, commands_end.get(), guardian);
    ::setpgid(pid_, shared_group_ == 0 ? pid_ : shared_group_);
    commands_end.reset();
    terminal_.begin(pid_);
    ::shutdown(own_end.get(), SHUT_WR);
    int error_number = 0;
    ssize_t size = 0;
    do {
      size = ::read(own_end.get(), &error_number, sizeof(error_number));
    } while (size < 0 && errno == EINTR);
    if (size != sizeof(error_number)) return 0;
    ::waitpid(pid_, nullptr, 0);
    terminal_.end();
    if (terminal_.listener() != 0) ::waitpid(terminal_.listener(), nullptr, 0);
    return error_number;
  }

  // If the guardian is killed, the kernel kills the command.
  [[noreturn]] void become_command(const ToGuardian& message, int to_guardian, pid_t guardian) {
    ::setpgid(0, shared_group_);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != guardian) ::_exit(127);
    terminal_.prepare_command();
    // The program must not start before the guardian has seen to the terminal.
    if (char none = 0; terminal_.exists()) ::recv(to_guardian, &none, 1, 0);
    if (options_.without_input) {
      ::dup2(UniqueFd(::open("/dev/null", O_RDONLY | O_CLOEXEC)).get(), STDIN_FILENO);
    }
    if (options_.outlasts_readers) {
      discard_if_unread(STDOUT_FILENO);
      discard_if_unread(STDERR_FILENO);
    }
    for (const auto& [name, value] : message.environment) {
      ::setenv(name.c_str(), value.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): one thread
    }
    if (options_.before_exec) options_.before_exec(command_);
    std::vector<char*> arguments;
    arguments.reserve(command_.size() + 1);
    for (std::string& argument : command_) arguments.push_back(argument.data());
    arguments.push_back(nullptr);
    // Few programs unblock inherited signals, so most would never receive SIGTERM.
    const sigset_t none = signal_set({});
    ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
    ::execvp(arguments[0], arguments.data());
    const int error_number = errno;
    [[maybe_unused]] const ssize_t told = ::write(to_guardian, &error_number, sizeof(error_number));
    ::_exit(127);
  }

  UniqueFd connection_;
  UniqueFd signals_;
  UniqueFd timer_;
  // The keeper's process group, if the command joins it; otherwise 0. It joins only for the sake of
  // a terminal: when a child of another group ends in a group that no shell controls, and a member
  // is stopped, the kernel sends them all SIGHUP.
  pid_t shared_group_;
  std::vector<std::string> command_;
  GuardOptions options_;
  bool is_beside_hooks_;  // the keeper is the hook guardian of `elect`
  SharedTerminal terminal_;
  OutputPipes output_;
  // systemd signals each process of a unit, and the command must not get a second signal from here.
  // So one that systemd sends to the guardian is held back until the given time. If the keeper
  // reports it too, it counts as sent to all, and is left out once.
  std::map<int, Instant> held_;
  std::set<int> sent_to_all_;
  std::optional<KillSchedule> schedule_;  // null until the command starts
  pid_t pid_ = -1;
  bool command_ended_ = false;
  std::optional<Instant> left_at_;  // when the command left processes behind
  std::string leftovers_;           // their names, until they are reported
  std::set<pid_t> ended_agents_;    // those of them that got SIGTERM early, and are not reported
  bool in_vain_ = false;            // all processes that are left run as another user
  bool told_to_end_ = false;        // a signal arrived after the command's end
  bool is_patient_ = false;         // the leftovers get more than KillSchedule::kLinger
  bool has_told_of_wait_ = false;
  bool has_shared_key_ = false;
  CommandEnd end_;
};

// Takes the next message in place of a guardian that could not be forked. Only `start` has an
// answer.
void refuse_start(const UniqueFd& connection, int error_number) {
  const auto message = decode_to_guardian(receive_packet(connection).value_or(""));
  if (!message || message->kind != ToGuardian::Kind::start) return;
  send_packet(connection, encode(CommandEnd{.error_number = error_number}), /*may_block=*/true);
}

// Forks a guardian for each `start`, and returns in that new process only. This process ends when
// the connection closes, or when a guardian has failed, which closes the connection.
void fork_for_each_start(const UniqueFd& connection) {
  for (;;) {
    char first = 0;
    const ssize_t size = ::recv(connection.get(), &first, 1, MSG_PEEK);
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) ::_exit(0);
    const pid_t guardian = ::fork();
    if (guardian == 0) return;
    if (guardian < 0) {
      refuse_start(connection, errno);
    } else if (int status = 0; ::waitpid(guardian, &status, 0) < 0 || status != 0) {
      ::_exit(1);
    }
  }
}

}  // namespace

void run_guardian(UniqueFd connection, pid_t keeper, std::vector<std::string> command,
                  const GuardOptions& options) {
  const pid_t job = ::getpgid(keeper);
  if (options.repeated) fork_for_each_start(connection);
  Guardian(std::move(connection), keeper, job, std::move(command), options).run();
}

}  // namespace conclave
