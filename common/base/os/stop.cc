#include "conclave/base/os/stop.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <mutex>
#include <thread>

#include <semaphore.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"

namespace conclave {
namespace {

// A signal handler may not run stop callbacks, so it wakes a thread through this semaphore.
sem_t stop_signalled;
pid_t stop_listener = 0;

void on_stop_signal(int signal) {
  if (::getpid() == stop_listener) {
    ::sem_post(&stop_signalled);
  } else {  // A forked child lacks that thread.
    ::signal(signal, SIG_DFL);
    ::raise(signal);
  }
}

std::stop_token listen_for_stop_signals() {
  const std::stop_source source;
  ::sem_init(&stop_signalled, 0, 0);
  stop_listener = ::getpid();
  const auto listen = [source] {
    while (::sem_wait(&stop_signalled) != 0) {
    }
    source.request_stop();
  };
  try_to_start([&] { thread_without_signals<std::thread>(listen).detach(); }).value();
  for (const int signal : {SIGTERM, SIGINT}) {
    struct sigaction action {};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler == SIG_IGN) continue;
    action.sa_handler = on_stop_signal;
    action.sa_flags = SA_RESTART | (signal == SIGINT ? static_cast<int>(SA_RESETHAND) : 0);
    ::sigaction(signal, &action, nullptr);
  }
  return source.get_token();
}

}  // namespace

std::stop_token stop_on_signals() {
  static const std::stop_token token = listen_for_stop_signals();
  return token;
}

bool sleep_for(Timeout length, const std::stop_token& stop) {
  const Instant began = BootClock::now();
  std::mutex unshared;
  std::unique_lock lock(unshared);
  while (!stop.stop_requested()) {
    const Duration left = length.length() - (BootClock::now() - began);
    if (left <= Duration(0)) return true;
    // The condition variable's clock stands still during a suspension, so each wait is short.
    StoppableConditionVariable().wait_for(
        lock, stop, std::min<Duration>(left, std::chrono::minutes(1)), [] { return false; });
  }
  return false;
}

StopEvent::StopEvent(const std::stop_token& token)
    : event_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)), callback_(token, Raise{event_.get()}) {}

void StopEvent::Raise::operator()() const noexcept {
  ::eventfd_write(fd, 1);
}

}  // namespace conclave
