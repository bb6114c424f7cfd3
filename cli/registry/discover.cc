#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "conclave/base/text/text.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/registry/followed_directory.h"
#include "conclave/cli/registry/selector_flags.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/registry/host_override.h"
#include "conclave/registry/registry.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;
using View = std::shared_ptr<const DirectoryView>;
using MakeText = std::function<Result<std::string>(const DirectoryView&, const DirectoryStatus&)>;

// Prints the directory each time its text changes, and says on stderr when the store cannot be
// reached and when it can again. In JSON, the latter is also printed as a line.
int follow(const Directory& directory, View seen, const MakeText& make_text, StoreAbsence absence,
           bool in_json) {
  std::string printed = make_text(*seen, directory.status()).value();
  for (;;) {
    const auto next = directory.next(seen, {}, BootClock::now() + 2s);
    const DirectoryStatus status = directory.status();
    const auto news = absence.look(BootClock::now(), status);
    if (news) say(*news);
    if (next) seen = *next;
    if (!next && !(news && in_json)) continue;
    const std::string text = make_text(*seen, status).value();
    if (std::exchange(printed, text) == text) continue;
    if (const int failed = print(text); failed != 0) return failed;
  }
}

int show(const Arguments& arguments, const std::string& service, const MakeText& make_plain) {
  const bool watches = arguments.is_set("watch");
  const bool in_json = arguments.text("write-out") == "json";
  const MakeText make_text = [&](const DirectoryView& view, const DirectoryStatus& status) {
    Result<std::string> text = make_plain(view, status);
    if (text && watches && !in_json) *text += "\n";
    return text;
  };
  // Reports a wrong format before connecting to the store.
  if (const auto tried = make_text({0, {}, {}}, {}); !tried) return fail(tried.error());
  DirectoryOptions options = directory_options(arguments);
  options.service = service;
  if (!service.empty()) {
    auto selector = selector_of(arguments);
    if (!selector) return fail(selector.error());
    options.selector = std::move(*selector);
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto directory =
      watches ? open_patiently(*client, options) : Directory::open(*client, options);
  if (!directory) return fail(with_needed_rights(arguments, directory.error()));
  const View view = directory->view();
  const DirectoryStatus status = directory->status();
  for (const std::string& problem : view->unreadable()) say(problem);
  if (!service.empty() && !watches && view->service(service)->instances().empty()) {
    return fail(
        {Errc::not_found, "nobody offers " + service + printable(selector_text(options.selector))});
  }
  StoreAbsence absence;
  if (const auto news = absence.look(BootClock::now(), status)) say(*news);
  const int printed = print(make_text(*view, status));
  if (printed != 0 || !watches) return printed;
  return follow(*directory, view, make_text, absence, in_json);
}

int override_host(Client& client, const std::string& host, const InstanceOverride* decided) {
  const auto names =
      decided != nullptr ? decide_host(client, host, *decided) : undecide_host(client, host);
  if (!names) {
    Error error = names.error();
    if (machine::is_transient(error.code)) error.message += "; some may have changed: run it again";
    return fail(error);
  }
  if (names->empty()) {
    return fail({Errc::not_found, decided != nullptr ? "no instance has an address at " + host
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
  const std::string& service = arguments.operands.at(0);
  if (service.empty()) return fail({Errc::invalid_argument, "SERVICE must not be empty"});
  const std::string format = arguments.text("write-out");
  return show(arguments, service, [&](const DirectoryView& view, const DirectoryStatus& status) {
    return instances_text(format, service, view, status);
  });
}

int run_services(const Invocation& invocation) {
  const std::string format = invocation.arguments.text("write-out");
  return show(invocation.arguments, "",
              [&](const DirectoryView& view, const DirectoryStatus& status) {
                return services_text(format, view, status);
              });
}

int run_override(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const bool has_host = arguments.has("host");
  if (arguments.operands.size() != (has_host ? 0U : 2U)) {
    return fail({Errc::invalid_argument, "override takes SERVICE and ID, or else --host"});
  }
  const bool has_decision = arguments.has("status") || arguments.has("weight");
  const bool decides = has_decision || (has_host && !arguments.is_set("clear"));
  if (arguments.is_set("clear") == decides) {
    return fail({Errc::invalid_argument, "override takes --status or --weight, or else --clear"});
  }
  InstanceOverride decided{.reason = arguments.text("reason")};
  if (!has_decision) decided.status = InstanceStatus::draining;
  if (arguments.has("status")) {
    const auto status = parse_status(arguments.text("status"));
    if (!status) return fail(status.error());
    decided.status = *status;
  }
  if (arguments.has("weight")) decided.weight = arguments.number("weight");
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (has_host) {
    return override_host(*client, std::string(trimmed(arguments.text("host"))),
                         decides ? &decided : nullptr);
  }
  const std::string& service = arguments.operands.at(0);
  const std::string& id = arguments.operands.at(1);
  if (!decides) {
    const Result<void> done = Registry::undecide(*client, service, id);
    return done ? 0 : fail(done.error());
  }
  const Result<bool> done = Registry::decide(*client, service, id, decided);
  if (!done) return fail(done.error());
  if (!*done) say(service + " has no instance " + id + " now; this counts once it has");
  return 0;
}

}  // namespace conclave::cli
