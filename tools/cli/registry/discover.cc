#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/format/text.h"
#include "conclave/cli/registry/registry_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/registry/following/missing_report.h"
#include "conclave/registry/following/outage_report.h"
#include "conclave/registry/summary.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;
using View = std::shared_ptr<const DirectoryView>;

struct DirectoryQuery {
  DirectoryOptions options{};  // without a service for `services`
  std::string format{};
  bool watches = false;

  Result<std::string> text_of(const DirectoryView& view, const DirectoryStatus& status,
                              const registry::MissingAddresses& missing = {}) const {
    Result<std::string> text = options.service.empty()
                                   ? services_text(format, view, status)
                                   : instances_text(format, options.service, view, status, missing);
    if (text && watches && format != "json") *text += "\n";
    return text;
  }
};

Result<DirectoryQuery> directory_query(const Arguments& arguments) {
  DirectoryQuery query{directory_options(arguments), arguments.get(kWriteOutFlag),
                       arguments.get(kWatchFlag)};
  if (!arguments.operands.empty()) {
    query.options.service = arguments.operands.front();
    if (query.options.service.empty()) {
      return usage_error("SERVICE must not be empty");
    }
    auto selector = selector_of(arguments);
    if (!selector) return selector.error();
    query.options.selector = *std::move(selector);
  }
  // Reports a wrong format before connecting to the store.
  if (const auto tried = query.text_of({0, {}, {}}, {}); !tried) return tried.error();
  return query;
}

// Prints the directory whenever it changes. Reports the start and end of an outage on stderr, and
// in JSON also with an extra line of output.
int follow(const Directory& directory, View seen, const DirectoryQuery& query,
           OutageReport outages) {
  std::string printed = query.text_of(*seen, directory.status()).value();
  for (;;) {
    const auto next = directory.next(seen, {}, BootClock::now() + 2s);
    const DirectoryStatus status = directory.status();
    const auto news = outages.update(BootClock::now(), status);
    if (news) say(*news);
    if (next) seen = *next;
    if (!next && !(news && query.format == "json")) continue;
    const std::string text = query.text_of(*seen, status).value();
    if (std::exchange(printed, text) == text) continue;
    if (const int failed = print(text); failed != 0) return failed;
  }
}

int run_discover(const Arguments& arguments) {
  const auto query = directory_query(arguments);
  if (!query) return fail(query.error());
  const DirectoryOptions& options = query->options;
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto directory =
      query->watches ? open_with_retries(*client, options, say) : Directory::open(*client, options);
  if (!directory) return fail(directory.error());
  const View view = directory->view();
  const DirectoryStatus status = directory->status();
  for (const std::string& problem : view->unreadable()) say(problem);
  const std::string& service = options.service;
  const bool shows_one_service = !service.empty() && !query->watches;
  registry::MissingAddresses missing;
  // Show missing instances only without a selector, because bridges do not report tags or zones.
  if (shows_one_service && status.live && options.selector == InstanceSelector()) {
    missing = registry::still_missing(registry::read_bridge_reports(*client).missing[service],
                                      *view->service(service));
  }
  if (shows_one_service && view->service(service)->instances().empty()) {
    return fail({Errc::not_found,
                 "no instance is registered for " + service +
                     printable(selector_text(options.selector)) +
                     (missing.empty() ? "" : ", except for " + registry::missing_text(missing))});
  }
  OutageReport outages;
  if (const auto news = outages.update(BootClock::now(), status)) say(*news);
  const int printed = print(query->text_of(*view, status, missing));
  if (printed != 0 || !query->watches) return printed;
  return follow(*directory, view, *query, outages);
}

constexpr Flag kWatchRow{kWatchFlag,
                         {.help = "keep running, and print the list again after each change"}};

constexpr Flag kServicesFlags[] = {kWatchRow, kCopyRow, kKeepMissingRow};

constexpr Flag kDiscoverFlags[] = {kSelectTagRow, kSelectMetaRow, kSelectZoneRow, kSelectVersionRow,
                                   kWatchRow,     kCopyRow,       kKeepMissingRow};

constexpr std::string_view kDiscoverDetails =
    "Prints the instances of SERVICE: id, address, status, weight, zone and version. If an "
    "instance's check fails, the reason follows. -w addr prints only the addresses of the "
    "instances that get requests. -w json also has the metadata and the tags. The exit status is 1 "
    "if SERVICE has no matching instance.\n"
    "\n"
    "With --watch, prints the instances again after each change, either as one line of JSON or "
    "followed by an empty line. While the cluster is unreachable, the last list stays valid, and "
    "stderr says from time to time how old it is. JSON output then has \"live\":false.\n"
    "\n"
    "If many instances vanish without draining, or a service loses its last, the cause may be a "
    "fault of the cluster. Adapters such as conclave dns then keep these stale instances in "
    "service for a minute. discover shows them as missing.";

constexpr Verb kDiscoverVerbs[] = {
    {.name = "discover",
     .operands = "SERVICE",
     .operand_kinds = {ValueKind::key_part},
     .summary = "print the instances of a service",
     .details = kDiscoverDetails,
     .example = "  conclave discover web\n"
                "  conclave discover web -w addr --tag canary --zone rack-1\n"
                "  conclave discover web --watch -w json --copy /var/lib/conclave-web",
     .flags = kDiscoverFlags,
     .recipe = &kServiceRecipe,
     .run = run_discover},
    {.name = "services",
     .summary = "list the services",
     .example = "  conclave services",
     .flags = kServicesFlags,
     .run = run_discover},
};

}  // namespace

extern constexpr VerbTable kDiscoverTable = kDiscoverVerbs;

}  // namespace conclave::cli
