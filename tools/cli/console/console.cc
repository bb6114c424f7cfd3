#include <algorithm>
#include <atomic>
#include <functional>
#include <utility>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/input.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/status_flags.h"
#include "conclave/console/serving/page_text.h"
#include "conclave/console/serving/site.h"
#include "conclave/session/queue.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kReadOnlyFlag{"read-only"};
constexpr BooleanFlag kAllowActionsFlag{"allow-actions"};
constexpr ListFlag kOriginFlag{"origin"};
constexpr TextFlag kTitleFlag{"title"};
constexpr TextFlag kColorFlag{"color"};
constexpr ListFlag kShowKeysFlag{"show-keys", ValueKind::prefix};

// Quotes a word for copying from the page. Characters that a browser would alter are escaped.
std::string pastable_word(const std::string& word) {
  const bool is_plain =
      printable(console::page_text(word)) == word && invisible_character_in(word).empty();
  return is_plain ? shell_word(word) : bash_word(word);
}

// `connection` holds the flags with which this process connects to the store.
std::string console_command_line(const std::string& connection,
                                 const std::vector<std::string>& words, const std::string& user) {
  std::string line = "conclave";
  std::string operands;  // from "--" on
  for (const std::string& word : words) {
    // The shell would truncate the word at a NUL, and the command would act on another name.
    if (word.contains('\0')) return "# no command takes a name with a zero byte";
    (word == "--" || !operands.empty() ? operands : line).append(" ").append(pastable_word(word));
  }
  return line + connection + (user.empty() ? "" : " --user " + pastable_word(user)) + operands;
}

Result<console::AccessRules> console_access(const Arguments& arguments, const std::string& host) {
  console::AccessRules rules{
      .hosts = {host},
      .listens_on_loopback = is_loopback(host),
      .admits_network = arguments.get(kTrustNetworkFlag) || arguments.has(kTrustedCaFileFlag),
      .has_tls = arguments.has(kCertFileFlag),
      .read_only = arguments.get(kReadOnlyFlag),
      .allows_anonymous = arguments.get(kAllowActionsFlag)};
  if (!rules.listens_on_loopback) rules.hosts.push_back(HolderInfo::of_this_process("").host);
  for (const std::string& given : arguments.list(kOriginFlag)) {
    Result<std::string> origin = console::normal_origin(given);
    if (!origin) return usage_error("--origin: " + origin.error().message);
    rules.origins.push_back(*std::move(origin));
  }
  return rules;
}

struct ConsoleFlags {
  http::ServerOptions listener;
  console::SiteOptions site;
  bool is_quiet;
  std::vector<std::string> notices{};  // messages to print for the operator at startup
};

// Limits what visitors may browse if the console has a certificate, or if the operator asks for it.
void limit_browsing(const Arguments& arguments, ConsoleFlags& flags) {
  const bool has_certificate = !arguments.get(kCertFlag).empty();
  if (!has_certificate && !arguments.has(kShowKeysFlag)) return;
  std::vector<std::string> prefixes = arguments.list(kShowKeysFlag);
  std::string shown = "only Conclave's own keys";
  for (const std::string& prefix : prefixes) shown.append(", ").append(go_quoted(prefix));
  shown += "; --show-keys names further prefixes";
  if (std::ranges::count(prefixes, "*") > 0) {
    prefixes = {""};
    shown = "all keys and values";
  }
  flags.site.source.scope.browsable_prefixes = std::move(prefixes);
  if (has_certificate) {
    flags.notices.push_back("visitors who need no login use the certificate of --cert, and see " +
                            shown);
    flags.notices.emplace_back(
        "if authentication is on, the certificate lets no visitor in: each needs a user with a "
        "password. To add one: conclave user add NAME && conclave user grant-role NAME ROLE");
  }
}

Result<ConsoleFlags> console_flags(const Arguments& arguments) {
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  Result<console::AccessRules> access = console_access(arguments, listener->url.host);
  if (!access) return access.error();
  const Result<console::InformerOptions> source = informer_options(arguments);
  if (!source) return source.error();
  const std::string color = arguments.get(kColorFlag);
  const bool is_color = color.size() == 7 && color.front() == '#' &&
                        color.find_first_not_of("0123456789abcdefABCDEF", 1) == std::string::npos;
  if (arguments.has(kColorFlag) && !is_color) {
    return usage_error("--color is not of the form '#d9480f'");
  }
  std::string connection;
  for (const TextFlag flag : {kEndpointsFlag, kNamespaceFlag, kCacertFlag, kCertFlag, kKeyFlag}) {
    if (!arguments.has(flag)) continue;
    connection.append(" " + dashed(flag)).append(" " + pastable_word(arguments.get(flag)));
  }
  if (arguments.get(kBareNamespaceFlag)) connection += " " + dashed(kBareNamespaceFlag);
  ConsoleFlags flags{*std::move(listener),
                     {.access = *std::move(access),
                      .source = *source,
                      .title = arguments.get(kTitleFlag),
                      .color = color,
                      .command_line = std::bind_front(console_command_line, connection),
                      .log = [inform = operator_log(arguments).inform](
                                 const std::string& line) { inform(printable(line)); }},
                     arguments.get(kQuietFlag)};
  if (arguments.has(kUserFlag))
    flags.notices.emplace_back("--user has no effect here: each visitor logs in");
  limit_browsing(arguments, flags);
  return flags;
}

int run_console(const Arguments& arguments) {
  Result<ConsoleFlags> flags = console_flags(arguments);
  if (!flags) return fail(flags.error());
  std::atomic<bool> knows_revocations = !arguments.has(kTrustedCaFileFlag);
  flags->site.knows_revocations = [&knows_revocations] { return knows_revocations.load(); };
  const auto serve = [&flags](Client& client, const std::stop_token& stop) {
    int status = 0;
    const auto announce = [&](const Url& url) {
      if (flags->is_quiet) return true;
      for (const std::string& notice : flags->notices) say(notice);
      status = print(advertised_url(url).text() + "/\n");
      return status == 0;
    };
    flags->site.store = client.options();
    const Result<void> served = console::serve(flags->listener, flags->site, stop, announce);
    return served ? status : fail(served.error());
  };
  return run_serving(arguments, serve, flags->listener, "", &knows_revocations);
}

constexpr Flag kConsoleFlags[] = {
    listen_row("127.0.0.1:2390"),
    {kReadOnlyFlag,
     {.help = "let visitors look, but not change anything", .excludes = "allow-actions"}},
    {kTrustNetworkFlag,
     {.help = "let other machines log in without TLS, or look if the cluster has no login; also "
              "CONCLAVE_TRUST_NETWORK=true",
      .has_variable = true}},
    {kAllowActionsFlag,
     {.help = "let visitors act without a login, even if --listen is not a loopback address"}},
    {kOriginFlag,
     {.help = "the console's public URL, such as https://ops.example; needed behind a proxy or "
              "with a DNS name"}},
    {kTitleFlag, {.help = "the cluster's name, shown on every page"}},
    {kColorFlag, {.help = "a colour that marks this cluster's pages, such as '#d9480f'"}},
    kExpectElectionsRow,
    kExpectServicesRow,
    kPrefixesRow,
    {kShowKeysFlag,
     {.help = "with --cert, more prefixes that visitors may browse without a login; '*' means all "
              "keys"}},
    kCertFileRow,
    kKeyFileRow,
    kTrustedCaFileRow,
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kConsoleDetails =
    "Serves a live web page, and prints its address. The page shows the details behind conclave "
    "status, and lets you browse the keys.\n"
    "\n"
    "The page also offers actions, such as breaking a lock. Each action asks for confirmation, "
    "and is logged on stderr. An action is refused if the state that you saw has changed "
    "meanwhile.\n"
    "\n"
    "If the cluster has authentication enabled, visitors log in as its users and have those users' "
    "permissions. Each visitor needs a password, even if the console has a certificate. A visitor "
    "on another machine can log in only if you give --cert-file or --trust-network. Without "
    "authentication, the console serves only its own machine, unless you give --trust-network or "
    "--trusted-ca-file. Visitors can then act only if --listen is a loopback address or you give "
    "--allow-actions.\n"
    "\n"
    "If the console connects with a client certificate (--cert), visitors without a login see "
    "only Conclave's own keys and the prefixes in --show-keys.\n"
    "\n"
    "Prometheus can scrape the state of elections, rollouts and the other recipes from "
    "/metrics. If authentication is enabled, give Prometheus a user in basic_auth.";

constexpr Verb kConsoleRows[] = {
    {.name = "console",
     .summary = "serve a page for the browser that shows what is going on",
     .details = kConsoleDetails,
     .example = "  conclave console\n"
                "  conclave console --listen 127.0.0.1:8080 --title production --read-only",
     .flags = kConsoleFlags,
     .run = run_console},
};

}  // namespace

extern constexpr VerbTable kConsoleTable = kConsoleRows;

}  // namespace conclave::cli
