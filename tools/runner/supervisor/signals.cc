#include "conclave/runner/supervisor/signals.h"

#include <cstdint>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

namespace conclave {

Signals::Signals(bool with_command) {
  sigset_t blocked;
  sigemptyset(&blocked);
  const auto block = [&blocked](int signal) {
    struct sigaction action {};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler != SIG_IGN) sigaddset(&blocked, signal);
  };
  for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) block(signal);
  if (with_command) {
    for (const int signal : {SIGUSR1, SIGUSR2, SIGCONT}) block(signal);
  }
  ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
  signals_ = UniqueFd(::signalfd(-1, &blocked, SFD_CLOEXEC | SFD_NONBLOCK));
}

std::optional<int> Signals::next() const {
  signalfd_siginfo info{};
  if (::read(signals_.get(), &info, sizeof(info)) != sizeof(info)) return std::nullopt;
  return static_cast<int>(info.ssi_signo);
}

void ignore_broken_pipes() {
  struct sigaction ignore {};
  ignore.sa_handler = SIG_IGN;
  ::sigaction(SIGPIPE, &ignore, nullptr);
}

StopOnSignal::StopOnSignal(const Signals& signals, std::chrono::milliseconds patience)
    : ended_(::eventfd(0, EFD_CLOEXEC)),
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

void die_by(int signal) {
  // Writes no core file: the command that died by this signal has written its own.
  const rlimit none{};
  ::setrlimit(RLIMIT_CORE, &none);
  ::signal(signal, SIG_DFL);
  sigset_t mask;
  sigemptyset(&mask);
  sigaddset(&mask, signal);
  ::pthread_sigmask(SIG_UNBLOCK, &mask, nullptr);
  ::kill(::getpid(), signal);
  // Reached only if the signal does not end a process by default.
  ::_exit(128 + signal);
}

}  // namespace conclave
