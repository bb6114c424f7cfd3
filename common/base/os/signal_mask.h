#pragma once

#include <csignal>
#include <initializer_list>
#include <utility>

// A program chooses which of its threads get a signal, but cannot control the library's threads. So
// the library's threads block all signals.
namespace conclave {

sigset_t signal_set(std::initializer_list<int> numbers);
// All signals except faults such as SIGSEGV. If faults were blocked, the kernel would end the
// process instead of calling the handler.
sigset_t blockable_signals();
sigset_t signal_mask_of_this_thread();

// Changes this thread's signal mask, as pthread_sigmask() does, until it is destroyed.
class ScopedSignalMask {
 public:
  explicit ScopedSignalMask(int how = SIG_BLOCK, const sigset_t& signals = blockable_signals());
  ~ScopedSignalMask();
  ScopedSignalMask(const ScopedSignalMask&) = delete;
  ScopedSignalMask& operator=(const ScopedSignalMask&) = delete;

 private:
  sigset_t outer_{};
};

// Starts a std::thread or std::jthread. The threads that it starts in turn inherit its mask.
template <class Thread, class Body>
Thread thread_without_signals(Body body) {
  const ScopedSignalMask blocked;
  return Thread(std::move(body));
}

// raise() signals the calling thread. The library's threads block all signals, so a raise() in a
// user's callback would have no effect. This function resends those signals to the process.
void forward_raised_signals();

}  // namespace conclave
