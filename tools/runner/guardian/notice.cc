#include "conclave/runner/guardian/notice.h"

#include <climits>
#include <csignal>
#include <string>

#include <poll.h>
#include <sys/time.h>
#include <unistd.h>

#include "conclave/base/os/signal_mask.h"
#include "conclave/base/text/terminal_text.h"

namespace conclave {
namespace {

std::string (*explain_remark)(const std::string&) = nullptr;

}  // namespace

void explain_remarks_with(std::string (*explain)(const std::string& remark)) {
  explain_remark = explain;
}

void remark(const std::string& text) {
  try_to_tell("conclave: " + without_steering(text, "\t\n"));
  const std::string more = explain_remark != nullptr ? explain_remark(text) : "";
  if (!more.empty()) remark(more);
}

void try_to_tell(std::string_view line) {
  const std::string text = std::string(line) + "\n";
  for (std::string_view rest = text; !rest.empty();) {
    pollfd sink{STDERR_FILENO, POLLOUT, 0};
    if (::poll(&sink, 1, /*timeout=*/1000) <= 0) return;
    // A writable pipe is only guaranteed to have room for PIPE_BUF bytes.
    const std::string_view chunk = rest.substr(0, PIPE_BUF);
    const ssize_t written = ::write(STDERR_FILENO, chunk.data(), chunk.size());
    if (written <= 0) return;
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
}

// O_NONBLOCK would change the descriptor for the command, too. So a timer interrupts the write.
void tell_in_passing(std::string_view line) {
  const std::string text = std::string(line) + "\n";
  struct sigaction interrupt {};
  interrupt.sa_handler = [](int) {};
  struct sigaction before {};
  ::sigaction(SIGALRM, &interrupt, &before);
  const sigset_t alarm = signal_set({SIGALRM});
  ::pthread_sigmask(SIG_UNBLOCK, &alarm, nullptr);
  // The timer repeats, since its first signal may come before the write has begun.
  constexpr timeval kWait{.tv_sec = 0, .tv_usec = 20'000};
  const itimerval running{.it_interval = kWait, .it_value = kWait};
  ::setitimer(ITIMER_REAL, &running, nullptr);
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
  const itimerval stopped{};
  ::setitimer(ITIMER_REAL, &stopped, nullptr);
  ::pthread_sigmask(SIG_BLOCK, &alarm, nullptr);
  ::sigaction(SIGALRM, &before, nullptr);
}

}  // namespace conclave
