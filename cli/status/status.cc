#include "conclave/console/reading/status.h"

#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/overloaded.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/status/status_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/status_flags.h"
#include "conclave/session/wall_clock.h"

namespace conclave::cli {
namespace {

// As monitoring plugins say "critical".
constexpr int kNeedsAttention = 2;
constexpr std::size_t kLinesWithoutTerminal = 40;

struct StatusFlags {
  console::InformerOptions source;
  bool watches;
  bool shows_all;
  bool is_json;
};

Result<StatusFlags> status_flags(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "status");
  if (!json) return json.error();
  Result<console::InformerOptions> source = informer_options(arguments);
  if (!source) return source.error();
  return StatusFlags{*std::move(source), arguments.is_set("watch"), arguments.is_set("all"), *json};
}

Json status_of_member(const console::MemberState& member) {
  Json out = Json::object().add("name", member.name).add("id", hex(member.id));
  out.add("address", member.address).add("role", name_of(member.role));
  out.add("version", member.version).add("lag", member.lag).add("size_bytes", member.size_bytes);
  return std::move(out).add("quota_bytes", member.quota_bytes);
}

Json status_of_finding(const console::Finding& finding) {
  Json out = Json::object().add("problem", finding.is_problem);
  out.add("section", name_of(finding.section)).add("name", finding.name).add("kind", finding.kind);
  return std::move(out).add("text", finding.text).add("since_ms", finding.since_ms);
}

Json with_fields(Json out, const std::vector<summary::Field>& fields) {
  const Overloaded to_json{[](std::monostate) { return Json(); },
                           [](const summary::Field::Objects& objects) {
                             return Json::array(objects, [](const auto& one) {
                               return with_fields(Json::object(), one);
                             });
                           },
                           [](const auto& value) { return Json(value); }};
  for (const summary::Field& field : fields) out.add(field.name, std::visit(to_json, field.value));
  return out;
}

Json status_of_item(const console::Items::value_type& item) {
  return with_fields(Json::object().add("name", item.first), item.second.fields);
}

// The status as one line of JSON. It has times and no ages, so it stays the same while nothing
// happens.
std::string status_json(const console::Model& model) {
  const console::StoreState& now = model.cache.state();
  Json out = Json::object().add("available", !now.error);
  if (now.error) out.add("error", now.error->message);
  out.add("problems", model.cache.problems());
  out.add("members", Json::array(now.cluster.members, status_of_member));
  out.add("attention", Json::array(model.cache.findings(), status_of_finding));
  if (!model.is_loaded) return out.line();
  out.add("sees_all_keys", model.rights.reads_everything());
  for (const auto& [section, recipe] : console::kRecipes) {
    out.add(recipe.plural, Json::array(now[section], status_of_item));
  }
  return out.line();
}

std::string status_output(const StatusFlags& flags, const console::Model& model,
                          std::int64_t now_ms) {
  if (flags.is_json) return status_json(model);
  const std::size_t rows = terminal_rows().value_or(0);
  const std::size_t lines = rows > 2 ? rows - 2 : kLinesWithoutTerminal;
  return status_text(model, now_ms, flags.shows_all ? 0 : lines,
                     !flags.source.scope.prefixes.empty());
}

int print_status_changes(const StatusFlags& flags, Client& client, const std::stop_token& stop) {
  const bool redraws = !flags.is_json && terminal_rows().has_value();
  std::string shown;
  const auto format = [&](const console::Model& model) -> std::string {
    // Ages count as a change only on a terminal. At the time 0 they are all the same.
    const std::int64_t now_ms = session::wall_clock_ms();
    std::string text = status_output(flags, model, redraws ? now_ms : 0);
    if (text == shown) return "";
    shown = std::move(text);
    // Long lines are cut, so that the top stays on the screen.
    if (redraws) return "\x1b[H\x1b[J\x1b[?7l" + shown + "\x1b[?7h";
    return status_output(flags, model, now_ms);
  };
  int status = 0;
  const auto show = [&status](const std::string& text) {
    status = print(text);
    return status == 0;
  };
  const Result<void> watched = console::watch_status(client, flags.source, stop, format, show);
  return watched ? status : fail(watched.error());
}

int run_status(const Arguments& arguments) {
  const Result<StatusFlags> flags = status_flags(arguments);
  if (!flags) return fail(flags.error());
  if (flags->watches) return run_serving(arguments, std::bind_front(print_status_changes, *flags));
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto read = console::read_status(*client, flags->source);
  if (!read) return fail(read.error());
  const console::Model& model = **read;
  const int status = print(status_output(*flags, model, session::wall_clock_ms()));
  if (status != 0) return status;
  if (const auto& error = model.error()) return fail(of_store(*error));
  return model.cache.problems() == 0 ? 0 : kNeedsAttention;
}

constexpr Flag kOverallStatusFlags[] = {
    {.name = "watch", .help = "keep running, and show the status again whenever it changes"},
    {.name = "all", .help = "list everything, not only what fits on the screen"},
    kExpectElectionsFlag,
    kExpectServicesFlag,
    kPrefixesFlag,
};

constexpr std::string_view kOverallStatusDetails =
    "Shows the cluster's members, the problems that need attention, and the locks, elections, "
    "semaphores, rollouts, jobs and services that you may read. If the screen is too small for "
    "everything, the problems come first.\n"
    "\n"
    "A problem is marked with !, and makes the command exit with status 2. These count as "
    "problems:\n"
    "  - a member that is unreachable, stalled or nearly full\n"
    "  - an alarm, or a member's certificate that expires soon\n"
    "  - an election without a leader, or with a candidate that fails to follow\n"
    "  - a frozen semaphore, or a rollout that failures have stopped\n"
    "  - a holder, host or job that is overdue or has failed\n"
    "  - a service in which no instance can take requests\n"
    "\n"
    "A state that an operator asked for, such as a paused rollout, is only a notice.\n"
    "\n"
    "An election without candidates has no keys, and neither has a service without instances. "
    "If one disappeared recently, status shows a notice, because you may have shut it down on "
    "purpose. To make its absence a problem, name it in --expect-elections or "
    "--expect-services.";

constexpr Verb kOverallStatusRows[] = {
    {.name = "status",
     .summary = "show on one screen what is going on, and what needs attention",
     .details = kOverallStatusDetails,
     .example = "  conclave status\n"
                "  conclave status --expect-services web,db -w json",
     .flags = kOverallStatusFlags,
     .run = run_status},
};

}  // namespace

std::span<const Verb> status_verbs() {
  return kOverallStatusRows;
}

}  // namespace conclave::cli
