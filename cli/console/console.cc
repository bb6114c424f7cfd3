#include <array>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>

#include <unistd.h>

#include "conclave/base/text/utf8.h"
#include "conclave/cli/bridges/serving.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/status/expected_flags.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/console/serving/site.h"

namespace conclave::cli {
namespace {

// A page cannot show every byte, so a word with such bytes is spelled out for bash.
std::string pastable_word(const std::string& word) {
  if (is_utf8(word) && printable(word) == word) return shell_word(word);
  return "$'" + hex_bytes(word) + "'";
}

// With the flags by which this process reaches the store.
std::string console_command_line(const Arguments& arguments, const std::vector<std::string>& words,
                                 const std::string& user) {
  std::string line = "conclave";
  std::string operands;  // from "--" on
  for (const std::string& word : words) {
    (word == "--" || !operands.empty() ? operands : line).append(" ").append(pastable_word(word));
  }
  for (const char* flag : {"endpoints", "cacert", "cert", "key"}) {
    if (!arguments.has(flag)) continue;
    line.append(" --").append(flag).append(" ").append(shell_word(arguments.text(flag)));
  }
  if (!user.empty()) line.append(" --user ").append(shell_word(user));
  return line + operands;
}

Result<console::AccessRules> console_access(const Arguments& arguments) {
  if (arguments.is_set("read-only") && arguments.is_set("allow-actions")) {
    return Error{Errc::invalid_argument, "--read-only and --allow-actions exclude each other"};
  }
  const Result<Url> url = listen_url(arguments, "listen");
  if (!url) return url.error();
  console::AccessRules rules{.hosts = {url->host},
                             .listens_on_loopback = console::is_loopback(url->host),
                             .read_only = arguments.is_set("read-only"),
                             .allows_strangers = arguments.is_set("allow-actions")};
  std::array<char, 256> machine{};
  if (!rules.listens_on_loopback && ::gethostname(machine.data(), machine.size() - 1) == 0) {
    rules.hosts.emplace_back(machine.data());
  }
  for (const std::string& given : arguments.list("origin")) {
    Result<std::string> origin = console::normal_origin(given);
    if (!origin) return Error{Errc::invalid_argument, "--origin: " + origin.error().message};
    rules.origins.push_back(*std::move(origin));
  }
  return rules;
}

Result<console::SiteOptions> console_options(const Arguments& arguments) {
  Result<console::AccessRules> access = console_access(arguments);
  if (!access) return access.error();
  const std::string color = arguments.text("color");
  const bool is_color = color.size() == 7 && color.front() == '#' &&
                        color.find_first_not_of("0123456789abcdefABCDEF", 1) == std::string::npos;
  if (arguments.has("color") && !is_color) {
    return Error{Errc::invalid_argument, "--color is not of the form '#d9480f'"};
  }
  return console::SiteOptions{
      .access = *std::move(access),
      .expected = expected_of(arguments),
      .title = arguments.text("title"),
      .color = color,
      .command_line = std::bind_front(console_command_line, std::cref(arguments)),
      .tell = [is_quiet = arguments.is_set("quiet")](const std::string& line) {
        if (!is_quiet) say(printable(line));
      }};
}

int serve_console(const Arguments& arguments, http::Server& server, console::Site& site,
                  const std::stop_token& stop) {
  const Result<void> started = server.start(std::bind_front(&console::Site::handle, &site));
  if (!started) return fail(started.error());
  if (!arguments.is_set("quiet")) {
    if (arguments.has("user")) say("--user has no effect here: each visitor logs in");
    const int status = print(advertised_url(server.url()).text() + "/\n");
    if (status != 0) return status;
  }
  std::mutex mutex;
  std::unique_lock lock(mutex);
  while (!stop.stop_requested()) {
    std::condition_variable_any().wait_for(lock, stop, std::chrono::seconds(10),
                                           [] { return false; });
    server.post([&site] { site.tidy_up(); });
  }
  return 0;
}

int run_console(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  Result<console::SiteOptions> options = console_options(arguments);
  if (!options) return fail(options.error());
  auto tls = listen_tls(arguments);
  if (!tls) return fail(tls.error());
  const auto bound = bind_http(arguments, "listen", *std::move(tls));
  if (!bound) return fail(bound.error());
  http::Server& server = **bound;
  return run_serving(arguments, [&](Client& client, const std::stop_token& stop) {
    options->store = client.options();
    const auto site = console::Site::open(server, *std::move(options));
    if (!site) return fail(site.error());
    const int status = serve_console(arguments, server, **site, stop);
    server.stop();
    return status;
  });
}

constexpr Flag kConsoleFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:2390",
     .help = "HOST:PORT to serve on",
     .input = InputKind::word},
    {.name = "read-only", .help = "allow no action", .excludes = "allow-actions"},
    {.name = "allow-actions",
     .help = "let visitors act without a login, although --listen is not loopback"},
    {.name = "origin",
     .kind = FlagKind::text,
     .help = "URL by which it is reached, behind a proxy or by a name: https://ops.example",
     .is_list = true},
    {.name = "title", .kind = FlagKind::text, .help = "the cluster's name, shown on every page"},
    {.name = "color", .kind = FlagKind::text, .help = "the cluster's colour, as '#d9480f'"},
    kExpectElectionsFlag,
    kExpectServicesFlag,
    kCertFileFlag,
    kKeyFileFlag,
    kTrustedCaFileFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kConsoleDetails =
    "Prints its address, and serves a live page there: what conclave status shows, in detail, and\n"
    "all keys. Each action asks first, and is refused if what the page showed has changed. A line\n"
    "on stderr records it.\n"
    "\n"
    "If the store has authentication on, visitors log in as its users, and see and do what these\n"
    "may. If not, and --listen is not loopback, they may only look.\n"
    "\n"
    "/metrics has the state of the recipes for Prometheus, which then logs in by basic_auth.";

constexpr VerbRow kConsoleRows[] = {
    {{.name = "console",
      .summary = "serve a page for the browser that shows what is going on",
      .details = kConsoleDetails,
      .example = "  conclave console\n"
                 "  conclave console --listen :2390 --title production --read-only",
      .flags = kConsoleFlags},
     run_console},
};

}  // namespace

std::span<const VerbRow> console_verbs() {
  return kConsoleRows;
}

}  // namespace conclave::cli
