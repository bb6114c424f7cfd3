#include "conclave/base/os/signal_mask.h"

#include <cstdint>
#include <ctime>
#include <fstream>
#include <string>

#include <pthread.h>
#include <unistd.h>

namespace conclave {
namespace {

// Returns one bit per signal. sigpending() would also report signals pending for the process.
std::uint64_t signals_pending_for_this_thread() {
  std::ifstream status("/proc/thread-self/status");
  std::uint64_t bits = 0;
  for (std::string word; status >> word;) {
    if (word == "SigPnd:" && status >> std::hex >> bits) break;
  }
  return bits;
}

}  // namespace

sigset_t signal_set(std::initializer_list<int> numbers) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : numbers) sigaddset(&signals, number);
  return signals;
}

sigset_t blockable_signals() {
  sigset_t signals;
  sigfillset(&signals);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) {
    sigdelset(&signals, fault);
  }
  return signals;
}

sigset_t signal_mask_of_this_thread() {
  sigset_t mask{};
  ::pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  return mask;
}

ScopedSignalMask::ScopedSignalMask(int how, const sigset_t& signals) {
  ::pthread_sigmask(how, &signals, &outer_);
}

ScopedSignalMask::~ScopedSignalMask() {
  ::pthread_sigmask(SIG_SETMASK, &outer_, nullptr);
}

void forward_raised_signals() {
  sigset_t pending{};
  if (::sigpending(&pending) != 0 || ::sigisemptyset(&pending) != 0) return;
  int number = 1;
  for (std::uint64_t bits = signals_pending_for_this_thread(); bits != 0; bits >>= 1, ++number) {
    if ((bits & 1) == 0) continue;
    const sigset_t one = signal_set({number});
    const timespec at_once{};
    const bool is_taken = ::sigtimedwait(&one, nullptr, &at_once) == number;
    // Drop SIGPIPE, because the write that caused it has already returned an error.
    if (is_taken && number != SIGPIPE) ::kill(::getpid(), number);
  }
}

}  // namespace conclave
