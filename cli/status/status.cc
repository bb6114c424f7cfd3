#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <utility>

#include <sys/ioctl.h>
#include <unistd.h>

#include "conclave/cli/bridges/serving.h"
#include "conclave/cli/status/expected_flags.h"
#include "conclave/cli/status/status_text.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/console/reading/vanished.h"
#include "conclave/session/wall_clock.h"

namespace conclave::cli {
namespace {

// As monitoring plugins say "critical".
constexpr int kNeedsAttention = 2;
constexpr std::size_t kLinesWithoutTerminal = 40;

std::size_t lines_for_status(const Arguments& arguments) {
  if (arguments.is_set("all")) return 0;
  winsize size{};
  const bool is_known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 2;
  return is_known ? size.ws_row - std::size_t{2} : kLinesWithoutTerminal;
}

std::string status_output(const Arguments& arguments, const console::Knowledge& known,
                          std::int64_t now_ms) {
  if (arguments.text("write-out") == "json") return status_json(known);
  return status_text(known, now_ms, lines_for_status(arguments));
}

Result<void> read_once(Client& client, console::Knowledge& known) {
  Result<console::Rights> rights = console::read_rights(client);
  if (!rights) return rights.error();
  auto copy = console::read_copy(client, rights->reads, /*with_names=*/false);
  if (!copy) return copy.error();
  known.keeper.load(*std::move(copy));
  known.rights = *std::move(rights);
  known.is_loaded = true;
  known.keeper.refresh(session::wall_clock_ms());
  known.keeper.set_vanished(console::find_vanished(client, known));
  return {};
}

int show_status(const Arguments& arguments) {
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  console::Knowledge known(expected_of(arguments));
  auto cluster = std::async(std::launch::async, [&] { return console::read_cluster(*client, {}); });
  const Result<void> read = read_once(*client, known);
  if (!read && read.error().code == Errc::permission_denied) return fail(read.error());
  if (!read) known.trouble = read.error();
  const std::int64_t now_ms = session::wall_clock_ms();
  known.keeper.set_cluster(cluster.get());
  known.keeper.refresh(now_ms);
  if (const int status = print(status_output(arguments, known, now_ms)); status != 0) return status;
  if (!read) return fail(of_store(read.error()));
  const bool is_well = std::ranges::none_of(known.keeper.findings(), &console::Finding::is_problem);
  return is_well ? 0 : kNeedsAttention;
}

int watch_status(const Arguments& arguments, Client& client, const std::stop_token& stop) {
  const bool redraws = arguments.text("write-out") != "json" && ::isatty(STDOUT_FILENO) == 1;
  const console::Follower follower(client, {.expected = expected_of(arguments)});
  follower.wait_for_first_look(stop);
  std::mutex mutex;
  std::unique_lock lock(mutex);
  for (std::string shown; !stop.stop_requested();) {
    // Ages are news only on a terminal. At the time 0 they are all the same.
    const std::int64_t now_ms = session::wall_clock_ms();
    const auto text = follower.look([&](const console::Knowledge& known) -> Result<std::string> {
      if (known.needs_login && known.trouble) return *known.trouble;
      std::string news = status_output(arguments, known, redraws ? now_ms : 0);
      if (news == shown) return std::string();
      shown = std::move(news);
      // Long lines are cut, so that the top stays on the screen.
      if (redraws) return "\x1b[H\x1b[J\x1b[?7l" + shown + "\x1b[?7h";
      return status_output(arguments, known, now_ms);
    });
    if (const int status = print(text); status != 0) return status;
    std::condition_variable_any().wait_for(lock, stop, std::chrono::milliseconds(200),
                                           [] { return false; });
  }
  return 0;
}

int run_status(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const std::string format = arguments.text("write-out");
  if (format != "simple" && format != "json") {
    return fail({Errc::invalid_argument, "status goes with --write-out simple or json"});
  }
  if (!arguments.is_set("watch")) return show_status(arguments);
  return run_serving(arguments, std::bind_front(watch_status, std::cref(arguments)));
}

constexpr Flag kOverallStatusFlags[] = {
    {.name = "watch", .help = "show it again whenever something changes, also through outages"},
    {.name = "all", .help = "list everything, not only what fits on the screen"},
    kExpectElectionsFlag,
    kExpectServicesFlag,
};

constexpr std::string_view kOverallStatusDetails =
    "Shows the members, then what needs attention, then locks, elections, semaphores, rollouts,\n"
    "jobs and services, as far as the user may read them.\n"
    "\n"
    "The exit status is 2 if there is a problem (marked with !): a member that is away, nearly "
    "full\n"
    "or has an alarm; an election without a leader; a frozen semaphore; a stopped rollout; a\n"
    "holder, host or job that is overdue or has failed; a service without an instance that gets\n"
    "requests. A pause, for example, is only a notice.\n"
    "\n"
    "An election without candidates and a service without instances have no keys. One that the\n"
    "store's recent history shows is a notice, as it may have been given up. To make it a "
    "problem,\n"
    "name it with --expect-elections or --expect-services.";

constexpr VerbRow kOverallStatusRows[] = {
    {{.name = "status",
      .summary = "show on one screen what is going on, and what needs attention",
      .details = kOverallStatusDetails,
      .example = "  conclave status\n"
                 "  conclave status --expect-services web,db -w json",
      .flags = kOverallStatusFlags},
     run_status},
};

}  // namespace

std::span<const VerbRow> status_verbs() {
  return kOverallStatusRows;
}

}  // namespace conclave::cli
