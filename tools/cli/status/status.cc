#include "conclave/console/reading/status.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/overloaded.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/status/silence_text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/status_flags.h"
#include "conclave/client/settings/variables.h"
#include "conclave/console/reading/model.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/session/wall_clock.h"

namespace conclave::cli {
namespace {

using console::Finding;
using console::MemberState;
using console::Model;
using console::Section;

constexpr BooleanFlag kAllFlag{"all"};

// The exit status that monitoring plugins use for "critical".
constexpr int kNeedsAttention = 2;
constexpr std::size_t kLinesWithoutTerminal = 40;
constexpr std::size_t kNameColumnMax = 28;

struct StatusFlags {
  console::InformerOptions source;
  bool watches;
  bool shows_all;
  bool is_json;
  bool redraws;  // with --watch, each status replaces the one before it on the screen
  bool has_colour;
  std::string key_namespace;
};

Result<StatusFlags> status_flags(const Arguments& arguments) {
  const Result<bool> json = wants_json(arguments, "status");
  if (!json) return json.error();
  Result<console::InformerOptions> source = informer_options(arguments);
  if (!source) return source.error();
  const bool takes_escapes = !*json && output_takes_escapes();
  return StatusFlags{
      .source = *std::move(source),
      .watches = arguments.get(kWatchFlag),
      .shows_all = arguments.get(kAllFlag),
      .is_json = *json,
      .redraws = takes_escapes,
      .has_colour = takes_escapes && client::process_variable("NO_COLOR").value_or("").empty(),
      .key_namespace = arguments.get(kNamespaceFlag)};
}

// A heading, and a name with a text in each row.
struct StatusPart {
  std::string heading;
  std::vector<std::pair<std::string, std::string>> rows{};
  std::size_t shown = 0;
  bool is_alarming = false;      // the heading tells of a problem
  std::size_t problem_rows = 0;  // how many rows have a problem; they come first
};

std::string for_how_long(std::int64_t since_ms, std::int64_t now_ms) {
  return since_ms == 0 ? "" : ", " + age_text(std::chrono::milliseconds(now_ms - since_ms));
}

std::string if_any(std::int64_t count, std::string_view what) {
  return count == 0 ? "" : formatted(", {} {}", count, what);
}

std::string row_text(const MemberState& member) {
  if (member.split) return "has other data" + (member.address.empty() ? "" : ", " + member.address);
  std::string text(name_of(member.role));
  if (member.role >= MemberState::Role::unreachable) return text + ", " + member.address;
  text += ", " + human_size(static_cast<std::uint64_t>(member.size_bytes));
  if (member.quota_bytes > 0) {
    text += " of " + human_size(static_cast<std::uint64_t>(member.quota_bytes));
  }
  return text + if_any(static_cast<std::int64_t>(member.lag), "behind") + ", " + member.address;
}

std::string row_text(const summary::Summary& item, std::int64_t now_ms) {
  const Overloaded to_text{
      [](const std::string& text) { return text; },
      [](const summary::Name& name) { return name_text(name.text); },
      [](const summary::Count& count) { return if_any(count.number, count.what); },
      [](const Contender& contender) { return contender_text(contender); },
      [now_ms](const summary::Age& age) { return for_how_long(age.since_ms, now_ms); },
      [now_ms](const summary::Expiry& expiry) -> std::string {
        if (expiry.at_ms == 0) return "";
        return ", expires in " + age_text(std::chrono::milliseconds(expiry.at_ms - now_ms));
      }};
  std::string text;
  for (const summary::Phrase& phrase : item.line) text += std::visit(to_text, phrase);
  return text;
}

StatusPart cluster_part(const Model& model, std::int64_t now_ms, bool has_prefixes) {
  const auto& members = model.cache.state().cluster.members;
  const bool is_unhealthy = std::ranges::any_of(model.cache.findings(), [](const Finding& one) {
    return one.is_problem && one.section == Section::cluster;
  });
  StatusPart part{is_unhealthy ? "Cluster: NOT HEALTHY" : "Cluster: healthy"};
  if (!is_unhealthy && model.cache.state().cluster.is_partly_unknown()) {
    part.heading = members.empty() ? "Cluster: available; its members are unknown"
                                   : "Cluster: available; the health of its members is unknown "
                                     "without the role root";
  }
  const auto away = std::ranges::count(members, MemberState::Role::unreachable, &MemberState::role);
  if (!is_unhealthy && away > 0) part.heading = "Cluster: available; a member is away as planned";
  if (model.error()) {
    part.heading = "Cluster: NOT AVAILABLE";
    if (model.is_loaded) {
      part.heading +=
          for_how_long(model.cache.state().error_since_ms, now_ms) + "; this is its last state";
    }
  } else if (has_prefixes) {
    part.heading += "; only the keys of --prefixes are read";
  } else if (!model.permissions.reads_everything()) {
    part.heading += "; this user may read only some keys";
  }
  part.is_alarming = is_unhealthy || model.error();
  part.rows.reserve(members.size());
  for (const MemberState& one : members) part.rows.emplace_back(one.name, row_text(one));
  return part;
}

StatusPart attention_part(const Model& model, std::int64_t now_ms) {
  const std::vector<Finding>& findings = model.cache.findings();
  const auto problems = std::ranges::count(findings, true, &Finding::is_problem);
  StatusPart part{problems == 0 ? "Nothing needs attention"
                                : formatted("Needs attention: {}", problems)};
  if (problems == 0 && model.permissions.reads.empty()) {
    part.heading = "Whether anything needs attention is unknown, because this user may read no key";
  } else if (problems == 0 && model.permissions.reads != model.permissions.scope) {
    part.heading += " among the keys that this user may read";
  }
  part.is_alarming = problems > 0;
  part.problem_rows = static_cast<std::size_t>(problems);
  part.rows.reserve(findings.size());
  for (const Finding& finding : findings) {
    std::string detail = for_how_long(finding.since_ms, now_ms);
    if (finding.silence) detail += " (" + silence_text(*finding.silence) + ")";
    if (!finding.not_silenced.empty())
      detail += " (its silence does not cover " + finding.not_silenced + ")";
    part.rows.emplace_back((finding.is_problem ? "! " : "  ") + subject_of(finding),
                           with_detail(finding.text, detail));
  }
  return part;
}

// Returns a command that silences the first problem which this user may silence, or "".
std::string silence_hint(const Model& model, const console::Names& expected) {
  std::vector<console::ProblemId> ids;
  for (const Finding& one : model.cache.findings()) {
    if (one.is_problem && can_be_silenced(one) && model.permissions.may_change(one.id().key()))
      ids.push_back(one.id());
  }
  if (ids.empty() || model.error()) return "";
  const console::ProblemId& id = ids.front();
  std::string flag;
  const bool is_service = id.section == Section::services;
  if (std::ranges::count(is_service ? expected.services : expected.elections, id.name) > 0) {
    flag = formatted("{}={} ", dashed(is_service ? kExpectServicesFlag : kExpectElectionsFlag),
                     shell_word(printable(id.name)));
  }
  return std::string(ids.size() == 1 ? "To accept it" : "To accept one, for example") + ": " +
         advised_command("silence add", {}, {{"--duration", "7d"}, {"--reason", "TEXT"}}) + " " +
         flag + problem_text(id);
}

std::string count_text(std::size_t items, const std::string& why_incomplete) {
  if (why_incomplete.empty()) return items == 0 ? "none" : std::to_string(items);
  return (items == 0 ? "" : formatted("{}; any others are ", items)) + "unknown, because " +
         why_incomplete;
}

StatusPart section_part(const Model& model, Section section, std::int64_t now_ms) {
  const console::Items& items = model.cache.state()[section];
  StatusPart part{std::string(name_of(section)) + ": " +
                  count_text(items.size(), model.cache.why_incomplete(section))};
  part.heading.front() = static_cast<char>(part.heading.front() - 'a' + 'A');
  part.rows.reserve(items.size());
  std::set<std::string_view> troubled;
  for (const Finding& finding : model.cache.findings()) {
    if (finding.is_problem && finding.section == section) troubled.insert(finding.name);
  }
  for (const bool with_problem : {true, false}) {
    for (const auto& [name, item] : items) {
      if (troubled.contains(name) != with_problem) continue;
      part.rows.emplace_back(name, row_text(item, now_ms));
      if (with_problem) ++part.problem_rows;
    }
  }
  return part;
}

// Distributes the screen's `lines` among the parts. The problems, at the top of parts[1], are
// served first. Other lines are given out round-robin, with twice as many for members and notes.
void share_lines(std::vector<StatusPart>& parts, std::size_t problems, std::size_t lines) {
  constexpr std::size_t kLeastHeadings = 3;
  std::size_t used = 0;
  if (parts.size() > 1) {
    used = parts[1].shown =
        std::min(problems, std::max(lines, kLeastHeadings + 1) - kLeastHeadings);
    if (used + parts.size() > lines) {
      parts.erase(parts.begin() + 2, parts.end());
      parts.push_back({"Locks, services and the rest are shown with --all"});
    }
  }
  used += parts.size();
  for (bool gave = true; gave;) {
    gave = false;
    for (std::size_t turn = 0; turn < parts.size() + 2 && used < lines; ++turn) {
      StatusPart& part = parts[turn % parts.size()];
      if (part.shown == part.rows.size()) continue;
      ++part.shown;
      ++used;
      gave = true;
    }
  }
}

// Formats the text of `conclave status` in at most max(`lines`, 4) lines. 0 means no limit.
std::string status_text(const StatusFlags& flags, const Model& model, std::int64_t now_ms,
                        std::size_t lines) {
  const bool has_prefixes = !flags.source.scope.prefixes.empty();
  std::vector<StatusPart> parts{cluster_part(model, now_ms, has_prefixes)};
  if (!flags.key_namespace.empty()) parts.front().heading += "; namespace " + flags.key_namespace;
  // Show the findings even if the store cannot be read, because the members may report the cause.
  if (model.is_loaded || model.error()) parts.push_back(attention_part(model, now_ms));
  if (model.is_loaded) {
    if (std::string hint = silence_hint(model, flags.source.expected); !hint.empty())
      parts.push_back({std::move(hint)});
    for (const console::RecipeSection& each : console::kRecipes) {
      parts.push_back(section_part(model, each.section, now_ms));
    }
  }
  share_lines(parts, static_cast<std::size_t>(model.cache.problems()),
              lines == 0 ? SIZE_MAX : lines);
  std::size_t width = 0;
  for (StatusPart& part : parts) {
    if (part.shown < part.rows.size()) {
      part.heading += formatted(" ({} more with --all)", part.rows.size() - part.shown);
    }
    part.rows.resize(part.shown);
    for (auto& [name, text] : part.rows) {
      name = name_text(name);
      if (width_of(name) <= kNameColumnMax) width = std::max(width, width_of(name));
    }
  }
  std::string out;
  const auto add_line = [&](const std::string& line, bool is_problem) {
    out.append(is_problem && flags.has_colour ? "\x1b[31m" + line + "\x1b[0m" : line);
    out.push_back('\n');
  };
  for (const StatusPart& part : parts) {
    add_line(part.heading, part.is_alarming);
    for (std::size_t row = 0; row < part.rows.size(); ++row) {
      const auto& [name, text] = part.rows[row];
      std::string line = "  " + name;
      line.append(2 + width - std::min(width, width_of(name)), ' ').append(printable(text));
      add_line(line, row < part.problem_rows);
    }
  }
  return out;
}

Json status_of_member(const console::MemberState& member) {
  Json out = Json::object().add("name", member.name).add("id", hex(member.id));
  out.add("address", member.address).add("role", name_of(member.role));
  out.add("version", member.version).add("lag", member.lag).add("size_bytes", member.size_bytes);
  return std::move(out).add("quota_bytes", member.quota_bytes);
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

// Formats the status as one line of JSON. It has timestamps instead of ages, so that the line
// changes only when the state does.
std::string status_json(const StatusFlags& flags, const console::Model& model) {
  const console::StoreState& now = model.cache.state();
  Json out = Json::object().add("available", !now.error);
  if (!flags.key_namespace.empty()) out.add("namespace", flags.key_namespace);
  if (now.error) out.add("error", now.error->message);
  out.add("problems", model.cache.problems());
  out.add("members", Json::array(now.cluster.members, status_of_member));
  out.add("attention", Json::array(model.cache.findings(), finding_json));
  if (!model.is_loaded) return out.line();
  out.add("sees_all_keys", model.permissions.reads_everything());
  Json unknown = Json::object();
  for (const auto& [section, recipe] : console::kRecipes) {
    out.add(recipe.plural, Json::array(now[section], status_of_item));
    const std::string why = model.cache.why_incomplete(section);
    if (!why.empty()) unknown.add(recipe.plural, why);
  }
  return out.add("unknown", unknown).line();
}

std::string status_output(const StatusFlags& flags, const console::Model& model,
                          std::int64_t now_ms) {
  if (flags.is_json) return status_json(flags, model);
  const std::size_t rows = terminal_rows().value_or(0);
  const std::size_t lines = rows > 2 ? rows - 2 : kLinesWithoutTerminal;
  return status_text(flags, model, now_ms, flags.shows_all ? 0 : lines);
}

int print_status_changes(const StatusFlags& flags, Client& client, const std::stop_token& stop) {
  std::string shown;
  const auto format = [&](const console::Model& model) -> std::string {
    // Compare with the time set to 0, so that a mere change of ages updates only a terminal.
    const std::int64_t now_ms = session::wall_clock_ms();
    std::string text = status_output(flags, model, flags.redraws ? now_ms : 0);
    if (text == shown) return "";
    shown = std::move(text);
    // Turn line wrapping off, so that the top of the status stays on the screen.
    if (flags.redraws) return "\x1b[H\x1b[J\x1b[?7l" + shown + "\x1b[?7h";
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
  // A user who may read no key would miss every problem, so do not report success.
  return model.cache.problems() == 0 && !model.permissions.reads.empty() ? 0 : kNeedsAttention;
}

constexpr Flag kOverallStatusFlags[] = {
    {kWatchFlag, {.help = "keep running, and show the status again whenever it changes"}},
    {kAllFlag, {.help = "list everything, not only what fits on the screen"}},
    kExpectElectionsRow,
    kExpectServicesRow,
    kPrefixesRow,
};

constexpr std::string_view kOverallStatusDetails =
    "Shows the cluster's members, the problems that need attention, and the locks, elections, "
    "semaphores, rollouts, jobs, task queues and services that you may read. If the screen is too "
    "small for "
    "everything, the problems come first.\n"
    "\n"
    "A problem is marked with !, and makes the command exit with status 2. These count as "
    "problems:\n"
    "  - a member that is unreachable, cut off, stalled or nearly full\n"
    "  - endpoints that are in different clusters\n"
    "  - a member that lacks a revocation, or a CA file that holds a private key\n"
    "  - an alarm, a certificate that expires soon, or an etcd that nobody compacts\n"
    "  - an election without a leader, or with fewer current copies than --copies\n"
    "  - a candidate that is unhealthy, out of sync, or has data and is not running\n"
    "  - a frozen semaphore\n"
    "  - a rollout that failures have stopped, or that --keep-up blocks\n"
    "  - a holder, host, recheck or job that is overdue or has failed\n"
    "  - a host of a rollout that has stopped asking\n"
    "  - a queue with failed tasks, or with waiting tasks and no worker\n"
    "  - a service in which no instance can take requests\n"
    "  - an instance that has vanished without draining\n"
    "  - an instance or a candidate that a rollout has left drained\n"
    "\n"
    "A state that an operator asked for, such as a paused rollout, is only a note. So is a member "
    "that is unreachable while a rollout reboots its machine, and a problem that an operator has "
    "accepted with conclave silence add. Whatever you may not read is shown as unknown, with the "
    "permission that you lack. If you may read no key at all, the command exits with status 2. A "
    "note names the other namespaces that are in use, whose problems "
    "do not count.\n"
    "\n"
    "An election without candidates is not listed, and neither is a service without instances. "
    "If one disappeared recently, status shows a note, because you may have shut it down on "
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

extern constexpr VerbTable kStatusTable = kOverallStatusRows;

}  // namespace conclave::cli
