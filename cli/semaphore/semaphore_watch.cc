#include "conclave/cli/semaphore/semaphore_watch.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <set>
#include <utility>

#include "conclave/cli/semaphore/queue_pace.h"
#include "conclave/cli/semaphore/semaphore_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/retry.h"

namespace conclave::cli {
namespace {

// As many of the text's lines as the terminal has room for.
std::string cut_to_terminal(const std::string& text) {
  const std::size_t rows = terminal_rows().value_or(0);
  if (rows < 3) return text;
  const auto lines = std::ranges::count(text, '\n');
  const auto most = static_cast<std::ptrdiff_t>(rows) - 1;  // one line for the cursor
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

}  // namespace

int watch_semaphore(Store& store, const std::string& name, bool json) {
  const bool redraws = !json && terminal_rows().has_value();
  QueuePace pace;
  std::string shown;
  const auto show = [&](const SemaphoreState& state) {
    pace.observe(BootClock::now(), tickets(state));
    if (redraws) {
      return print("\x1b[H\x1b[J" + cut_to_terminal(semaphore_text(name, state, pace.last_wait())));
    }
    const SemaphoreState still = without_times(state);
    const std::string news = json ? semaphore_json(name, still) : semaphore_line(name, still, {});
    if (std::exchange(shown, news) == news) return 0;
    return print(json ? semaphore_json(name, state)
                      : semaphore_line(name, state, pace.last_wait()));
  };
  const auto ended = runner::poll_store(
      {.subject = "the semaphore",
       .say = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }},
      [&]() -> Result<std::optional<int>> {
        const auto state = Semaphore::status(store, name);
        if (!state) return state.error();
        const int status = show(*state);
        return status == 0 ? std::nullopt : std::optional(status);
      });
  return ended ? ended->value_or(0) : fail(of_store(ended.error()));
}

}  // namespace conclave::cli
