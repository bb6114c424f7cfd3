#include <cstdio>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/cli/semaphore/semaphore_flags.h"
#include "conclave/cli/semaphore/semaphore_text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/permit/semaphore_policy.h"
#include "conclave/runner/supervisor/retry.h"
#include "conclave/store/store.h"

namespace conclave::cli {
namespace {

// The state without the revision and the ages, which change even if nothing else does.
SemaphoreState without_times(SemaphoreState state) {
  state.revision = 0;
  for (PermitHolder& holder : state.holders) holder.age = {};
  for (PermitWaiter& waiter : state.queue) waiter.age = {};
  return state;
}

// Follows the semaphore's state. A terminal is redrawn every second; otherwise each change prints a
// line. Returns an exit status, and only after an error.
int watch_semaphore(Store& store, const std::string& name, bool json) {
  const bool redraws = !json && terminal_rows().has_value();
  std::string shown;
  const auto show = [&](const SemaphoreState& state) {
    if (redraws) return print(as_screen(semaphore_text(name, state)));
    const SemaphoreState still = without_times(state);
    const std::string news = json ? semaphore_json(name, still) : semaphore_line(name, still);
    if (std::exchange(shown, news) == news) return 0;
    return print(json ? semaphore_json(name, state) : semaphore_line(name, state));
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

int list_semaphores(Store& store, bool json) {
  const auto names = Semaphore::names(store);
  if (!names) return fail(names.error());
  for (const std::string& name : *names) {
    const auto state = Semaphore::status(store, name);
    // The semaphore was removed after it was listed.
    if (!state && state.error().code == Errc::not_found) continue;
    if (!state) return fail(of_store(state.error()));
    const int status = print(json ? semaphore_json(name, *state) : semaphore_line(name, *state));
    if (status != 0) return status;
  }
  return 0;
}

int show_semaphore(Store& store, const std::string& name, bool json) {
  const auto state = Semaphore::status(store, name);
  if (!state) return fail(of_store(state.error()));
  return print(json ? semaphore_json(name, *state) : semaphore_text(name, *state));
}

// Changes the given fields of the limit. Creates the semaphore if it does not exist.
int set_limit(Store& store, const std::string& name, const runner::LimitFields& fields) {
  const auto state = Semaphore::status(store, name);
  // `refused` means that the stored limit cannot be decoded, so replace the whole limit.
  const bool anew =
      !state && (state.error().code == Errc::not_found || state.error().code == Errc::refused);
  if (!state && !anew) return fail(of_store(state.error()));
  const auto limit = fields.applied_to(anew ? SemaphoreLimit() : state->limit);
  if (!limit) return fail(limit.error());
  if (const auto set = Semaphore::set_limit(store, name, *limit); !set) return fail(set.error());
  return print(formatted("limit of {} is {}\n", name_text(name), limit->text()));
}

int print_if_changed(const Result<void>& changed, const std::string& line) {
  return changed ? print(line + "\n") : fail(of_store(changed.error()));
}

}  // namespace

int run_semaphore(const Arguments& arguments) {
  using Action = SemaphoreFlags::Action;
  const Result<SemaphoreFlags> flags = semaphore_flags(arguments);
  if (!flags) return fail(flags.error());
  if (flags->action == Action::run) {
    return finish(arguments, runner::run_with_permit(flags->options));
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const std::string& name = flags->options.name;
  const std::string& value = flags->value;
  switch (flags->action) {
    case Action::list:
      return list_semaphores(*client, flags->json);
    case Action::watch:
      return watch_semaphore(*client, name, flags->json);
    case Action::set_limit:
      return set_limit(*client, name, flags->options.limit);
    case Action::release:
      return print_if_changed(
          Semaphore::release_holder(*client, name, value, break_options(arguments, flags->force)),
          "permit of " + name_text(name) + " taken from " + name_text(value));
    case Action::freeze:
      return print_if_changed(Semaphore::freeze(*client, name, value),
                              name_text(name) + " is frozen: nobody gets in until --unfreeze");
    case Action::unfreeze:
      return print_if_changed(Semaphore::unfreeze(*client, name),
                              name_text(name) + " is not frozen, and its failures are forgiven");
    case Action::forget:
      return print_if_changed(Semaphore::forget(*client, name, value),
                              formatted("run {} of {} forgotten, with its checkpoint",
                                        name_text(value), name_text(name)));
    case Action::remove:
      return print_if_changed(Semaphore::remove(*client, name), name_text(name) + " removed");
    default:
      return show_semaphore(*client, name, flags->json);
  }
}

}  // namespace conclave::cli
