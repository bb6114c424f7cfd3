#include <algorithm>
#include <chrono>
#include <cstdio>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include <sys/ioctl.h>
#include <unistd.h>

#include "conclave/cli/semaphore/semaphore_operator.h"
#include "conclave/cli/semaphore/semaphore_text.h"
#include "conclave/cli/turns/queue_pace.h"

namespace conclave::cli {
namespace {

constexpr auto kPauseBetweenLooks = std::chrono::seconds(1);

// As many of the text's lines as the terminal has room for.
std::string cut_to_terminal(const std::string& text) {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row < 3) return text;
  const auto lines = std::ranges::count(text, '\n');
  const auto most = static_cast<std::ptrdiff_t>(size.ws_row) - 1;  // one line for the cursor
  if (lines <= most) return text;
  std::size_t end = 0;
  for (std::ptrdiff_t line = 0; line < most - 1; ++line) end = text.find('\n', end) + 1;
  return text.substr(0, end) + "  … and " + std::to_string(lines - most + 1) + " more lines\n";
}

// The state without the revision and the ages, which change even if nothing else does.
SemaphoreState without_times(SemaphoreState state) {
  state.revision = 0;
  for (PermitHolder& holder : state.holders) holder.age = {};
  for (PermitWaiter& waiter : state.queue) waiter.age = {};
  return state;
}

std::set<std::string> tickets(const SemaphoreState& state) {
  std::set<std::string> tickets;
  for (const PermitWaiter& waiter : state.queue) {
    tickets.insert(waiter.key.substr(waiter.key.rfind('/') + 1));
  }
  return tickets;
}

// Prints the states that it is given: on a terminal, each replaces the last one; otherwise, or as
// JSON, it prints a line if anything has changed.
class Display {
 public:
  Display(std::string name, bool json) : name_(std::move(name)), json_(json) {}

  int show(const SemaphoreState& state) {
    pace_.observe(BootClock::now(), tickets(state));
    if (!json_ && terminal_) {
      const std::string text = semaphore_text(name_, state, pace_.last_wait());
      return print("\x1b[H\x1b[J" + cut_to_terminal(text));
    }
    const SemaphoreState still = without_times(state);
    const std::string news =
        json_ ? semaphore_json(name_, still) : semaphore_line(name_, still, std::nullopt);
    if (news == shown_) return 0;
    shown_ = news;
    return print(json_ ? semaphore_json(name_, state)
                       : semaphore_line(name_, state, pace_.last_wait()));
  }

 private:
  std::string name_;
  bool json_;
  bool terminal_ = ::isatty(STDOUT_FILENO) == 1;
  QueuePace pace_;
  std::string shown_;
};

}  // namespace

int watch_semaphore(const Arguments& arguments, const std::string& name) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  Display display(name, arguments.text("write-out") == "json");
  bool seen = false;
  for (std::string told;;) {
    const auto state = Semaphore::status(*client, name);
    if (state) {
      if (const int status = display.show(*state); status != 0) return status;
      seen = true;
      told.clear();
    } else {
      // Once the store has answered, waits for it if it becomes unreachable. If it was wiped or
      // restored, pinned holders and waiters bring the semaphore back.
      const Errc code = state.error().code;
      const bool is_gone = code == Errc::not_found;
      const bool passes = is_gone || code == Errc::unavailable || code == Errc::timed_out;
      if (!seen || !passes) return fail(of_store(state.error()));
      const char* const awaited = is_gone ? "the semaphore" : "the store";
      if (std::exchange(told, awaited) != awaited) {
        std::fprintf(stderr, "waiting for %s: %s\n", awaited, state.error().message.c_str());
      }
    }
    std::this_thread::sleep_for(kPauseBetweenLooks);
  }
}

}  // namespace conclave::cli
