#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/text/text.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/registry/registry_text.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/following/missing_report.h"
#include "conclave/registry/following/outage_report.h"
#include "conclave/registry/host_override.h"
#include "conclave/registry/registry.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;
using View = std::shared_ptr<const DirectoryView>;

// The flags of `discover` and `services`.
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
  DirectoryQuery query{directory_options(arguments), arguments.text("write-out"),
                       arguments.is_set("watch")};
  if (!arguments.operands.empty()) {
    query.options.service = arguments.operands.front();
    if (query.options.service.empty()) {
      return Error{Errc::invalid_argument, "SERVICE must not be empty"};
    }
    auto selector = selector_of(arguments);
    if (!selector) return selector.error();
    query.options.selector = *std::move(selector);
  }
  // Reports a wrong format before connecting to the store.
  if (const auto tried = query.text_of({0, {}, {}}, {}); !tried) return tried.error();
  return query;
}

// Prints the directory each time its text changes, and says on stderr when the store cannot be
// reached and when it can again. In JSON, the latter is also printed as a line.
int follow(const Directory& directory, View seen, const DirectoryQuery& query,
           OutageReport outages) {
  std::string printed = query.text_of(*seen, directory.status()).value();
  for (;;) {
    const auto next = directory.next(seen, {}, BootClock::now() + 2s);
    const DirectoryStatus status = directory.status();
    const auto news = outages.look(BootClock::now(), status);
    if (news) say(*news);
    if (next) seen = *next;
    if (!next && !(news && query.format == "json")) continue;
    const std::string text = query.text_of(*seen, status).value();
    if (std::exchange(printed, text) == text) continue;
    if (const int failed = print(text); failed != 0) return failed;
  }
}

// The flags of `override`.
struct OverrideRequest {
  std::optional<std::string> host{};  // nullopt: one instance, which the next two fields name
  std::string service{};
  std::string id{};
  std::optional<InstanceOverride> decided{};  // nullopt: --clear
};

Result<OverrideRequest> override_request(const Arguments& arguments) {
  const bool has_host = arguments.has("host");
  if (arguments.operands.size() != (has_host ? 0U : 2U)) {
    return Error{Errc::invalid_argument, "override takes SERVICE and ID, or else --host"};
  }
  const bool has_decision = arguments.has("status") || arguments.has("weight");
  const bool clears = arguments.is_set("clear");
  if (clears ? has_decision : !has_decision && !has_host) {
    return Error{Errc::invalid_argument, "override takes --status or --weight, or else --clear"};
  }
  OverrideRequest request;
  if (has_host) {
    request.host = trimmed(arguments.text("host"));
  } else {
    request.service = arguments.operands.at(0);
    request.id = arguments.operands.at(1);
  }
  if (clears) return request;
  InstanceOverride decided{.reason = arguments.text("reason")};
  if (!has_decision) decided.status = InstanceStatus::draining;
  if (arguments.has("status")) {
    const auto status = parse_status(arguments.text("status"));
    if (!status) return status.error();
    decided.status = *status;
  }
  if (arguments.has("weight")) decided.weight = arguments.number("weight");
  request.decided = decided;
  return request;
}

int override_host(Client& client, const std::string& host,
                  const std::optional<InstanceOverride>& decided) {
  const auto names = decided ? decide_host(client, host, *decided) : undecide_host(client, host);
  if (!names) {
    Error error = names.error();
    if (machine::is_transient(error.code)) error.message += "; some may have changed: run it again";
    return fail(error);
  }
  const auto leaders = leaders_at(client, host);
  if (!leaders) return fail(leaders.error());
  for (const InstanceName& name : *leaders) {
    if (!decided) break;
    say(printable(name.service) + " still gets requests here, because this machine leads its " +
        "election; to move them, use conclave elect NAME --hand-over");
  }
  if (names->empty() && leaders->empty()) {
    return fail({Errc::not_found, decided ? "no instance has an address at " + host
                                          : "nothing was decided about " + host});
  }
  std::string lines;
  for (const InstanceName& name : *names) {
    lines.append(printable(name.service)).append(" ").append(printable(name.id)).append("\n");
  }
  return print(lines);
}

}  // namespace

int run_discover(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto query = directory_query(arguments);
  if (!query) return fail(query.error());
  const DirectoryOptions& options = query->options;
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto directory =
      query->watches ? open_patiently(*client, options, say) : Directory::open(*client, options);
  if (!directory) return fail(with_needed_rights(arguments, directory.error()));
  const View view = directory->view();
  const DirectoryStatus status = directory->status();
  for (const std::string& problem : view->unreadable()) say(problem);
  const std::string& service = options.service;
  const bool shows_one_service = !service.empty() && !query->watches;
  registry::MissingAddresses missing;
  // The bridges list no tags or zones, by which a selector could choose.
  if (shows_one_service && status.live && options.selector == InstanceSelector()) {
    missing =
        registry::still_missing(registry::read_missing(*client)[service], *view->service(service));
  }
  if (shows_one_service && view->service(service)->instances().empty()) {
    return fail({Errc::not_found,
                 "nobody offers " + service + printable(selector_text(options.selector)) +
                     (missing.empty() ? "" : ", except for " + registry::missing_text(missing))});
  }
  OutageReport outages;
  if (const auto news = outages.look(BootClock::now(), status)) say(*news);
  const int printed = print(query->text_of(*view, status, missing));
  if (printed != 0 || !query->watches) return printed;
  return follow(*directory, view, *query, outages);
}

int run_override(const Invocation& invocation) {
  const auto request = override_request(invocation.arguments);
  if (!request) return fail(request.error());
  const auto& [host, service, id, decided] = *request;
  auto client = connect(invocation.arguments);
  if (!client) return fail(client.error());
  if (host) return override_host(*client, *host, decided);
  if (!decided) {
    const Result<void> done = Registry::undecide(*client, service, id);
    return done ? 0 : fail(done.error());
  }
  const Result<bool> done = Registry::decide(*client, service, id, *decided);
  if (!done) return fail(done.error());
  if (!*done) say(service + " has no instance " + id + " now; this counts once it has");
  return 0;
}

}  // namespace conclave::cli
