#include "conclave/runner/supervisor/signals.h"

#include <cstdint>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/runner/guardian/terminal.h"

namespace conclave {

Signals::Signals(bool with_command) : has_terminal_(with_command && open_terminal().valid()) {
  sigset_t blocked = signal_set({});
  const auto block = [&blocked](int signal) {
    if (!is_ignored(signal)) sigaddset(&blocked, signal);
  };
  for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) block(signal);
  if (with_command) {
    for (const int signal : {SIGUSR1, SIGUSR2, SIGCONT}) block(signal);
  }
  if (has_terminal_) {
    for (const int signal : {SIGTSTP, SIGTTIN, SIGTTOU, SIGWINCH, kTerminalRequest}) block(signal);
  }
  ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
  signals_ = UniqueFd(needed_descriptor(::signalfd(-1, &blocked, SFD_CLOEXEC | SFD_NONBLOCK)));
}

std::optional<int> Signals::next() const {
  while (const auto info = next_info()) {
    const auto signal = static_cast<int>(info->ssi_signo);
    if (!asks_for_stop(signal)) return signal;
    stop_by(signal);
  }
  return std::nullopt;
}

std::optional<signalfd_siginfo> Signals::next_info() const {
  signalfd_siginfo info{};
  if (::read(signals_.get(), &info, sizeof(info)) != sizeof(info)) return std::nullopt;
  const auto signal = static_cast<int>(info.ssi_signo);
  const bool is_for_job = info.ssi_code == SI_QUEUE && info.ssi_int == kFromGuardian;
  if (has_terminal_ && asks_for_end(signal) && (is_for_job || info.ssi_code == SI_KERNEL)) {
    key_ = signal;
    job_lacks_key_ = is_for_job;
  }
  // The job was stopped just before COMMAND ended and gave the terminal back.
  if ((signal == SIGTTIN || signal == SIGTTOU) && info.ssi_code == SI_KERNEL &&
      ::tcgetpgrp(open_terminal().get()) == ::getpgrp()) {
    ::kill(0, SIGCONT);
    info.ssi_signo = SIGCONT;
  }
  return info;
}

void Signals::end_job_after_key(bool may_die) const {
  while (has_terminal_ && next_info()) continue;
  if (job_lacks_key_) pass_key_to_own_group(key_);
  if (key_ != 0 && may_die) die_by(key_);
}

void ignore_broken_pipes() {
  struct sigaction ignore {};
  ignore.sa_handler = SIG_IGN;
  ::sigaction(SIGPIPE, &ignore, nullptr);
}

StopOnSignal::StopOnSignal(const Signals& signals, std::chrono::milliseconds patience)
    : ended_(needed_descriptor(::eventfd(0, EFD_CLOEXEC))),
      thread_([this, &signals, patience] { listen(signals, patience); }) {}

StopOnSignal::~StopOnSignal() {
  finish();
}

std::optional<int> StopOnSignal::finish() {
  if (thread_.joinable()) {
    const std::uint64_t one = 1;
    [[maybe_unused]] const ssize_t size = ::write(ended_.get(), &one, sizeof(one));
    thread_.join();
  }
  const int signal = signal_.load();
  if (signal == 0) return std::nullopt;
  return signal;
}

void StopOnSignal::listen(const Signals& signals, std::chrono::milliseconds patience) {
  for (;;) {
    pollfd sources[2] = {{signals.fd(), POLLIN, 0}, {ended_.get(), POLLIN, 0}};
    if (::poll(sources, 2, -1) < 0) continue;
    if (sources[1].revents != 0) return;
    while (const auto signal = signals.next()) {
      if (!asks_for_end(*signal)) continue;
      signal_.store(*signal);
      stop_.request_stop();
      pollfd ended{ended_.get(), POLLIN, 0};
      if (::poll(&ended, 1, static_cast<int>(patience.count())) == 0) die_by(*signal);
      return;
    }
  }
}

void stop_by(int signal) {
  const sigset_t mask = signal_set({signal});
  ::raise(signal);
  ::pthread_sigmask(SIG_UNBLOCK, &mask, nullptr);
  ::pthread_sigmask(SIG_BLOCK, &mask, nullptr);
}

void die_by(int signal) {
  // Writes no core file: the command that died by this signal has written its own.
  const rlimit none{};
  ::setrlimit(RLIMIT_CORE, &none);
  ::signal(signal, SIG_DFL);
  const sigset_t mask = signal_set({signal});
  ::pthread_sigmask(SIG_UNBLOCK, &mask, nullptr);
  ::kill(::getpid(), signal);
  // Reached only if the signal does not end a process by default.
  ::_exit(128 + signal);
}

}  // namespace conclave
