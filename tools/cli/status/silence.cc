#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include <pwd.h>
#include <unistd.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/status/silence_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/status_flags.h"
#include "conclave/console/acting/silencing.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/reading/status.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kSilenceDurationFlag{"duration", ValueKind::word};
constexpr TextFlag kSilenceReasonFlag{"reason"};

// Parses TYPE NAME KIND into a problem's id. Missing operands are left empty.
Result<console::ProblemId> problem_named(std::vector<std::string> operands) {
  if (operands.empty()) return console::ProblemId();
  operands.resize(3);
  if (const auto section = console::section_named(operands[0]))
    return console::ProblemId{*section, operands[1], operands[2]};
  if (operands[0] == "cluster" || operands[0] == "member")
    return Error{Errc::refused, "problems of the cluster and its members cannot be silenced"};
  return usage_error("TYPE is election, semaphore, rollout, job, queue or service, not " +
                     printable(operands[0]));
}

// Lists the problems that the user could have meant: the named item's, or else all problems.
std::string problem_choices(const console::Model& model, const console::ProblemId& typed) {
  constexpr std::size_t kChoicesMax = 20;
  std::vector<std::string> all;
  std::vector<std::string> silenced;  // listed last, so that they do not displace the others
  std::vector<std::string> of_item;
  for (const auto& [id, subjects] : console::problems_in(model.cache.findings())) {
    (model.cache.state().silences.contains(id) ? silenced : all).push_back(problem_text(id));
    if (id.section == typed.section && id.name == typed.name) of_item.push_back(problem_text(id));
  }
  all.append_range(silenced);
  if (all.size() > kChoicesMax) {
    all.resize(kChoicesMax);
    all.emplace_back("…");
  }
  if (!all.empty()) return "choose from: " + joined(of_item.empty() ? all : of_item, ", ");
  return "conclave status with the same user and flags shows no problem that can be silenced";
}

// Returns USER@HOST. USER is the login in the cluster, or else the local user name.
std::string silence_author(const Client& client) {
  std::string user = console::user_name_of(client);
  if (user.empty()) {
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, 16384> texts{};
    ::getpwuid_r(::geteuid(), &entry, texts.data(), texts.size(), &found);
    user = found == nullptr ? std::to_string(::geteuid()) : entry.pw_name;
  }
  return user + "@" + HolderInfo::of_this_process("").host;
}

std::string silence_line(const console::ProblemId& id, const console::Silence& silence) {
  std::vector<std::string> subjects = silence.subjects;
  std::erase(subjects, "");
  const std::string about = subjects.empty() ? "" : " (" + printable(joined(subjects, ", ")) + ")";
  return formatted("{}{} is {}\n", problem_text(id), about, silence_text(silence));
}

Result<std::string> silence_problem(const Arguments& arguments) {
  const Result<console::ProblemId> id = problem_named(arguments.operands);
  if (!id) return id.error();
  const bool is_named = arguments.operands.size() == 3;
  const auto duration = console::silence_duration(arguments.get(kSilenceDurationFlag));
  if (is_named && !duration) return usage_error("--duration: " + duration.error().message);
  const std::string reason = arguments.get(kSilenceReasonFlag);
  if (auto good = session::check_part("--reason", reason); is_named && !good) return good.error();
  const Result<console::InformerOptions> source = informer_options(arguments);
  if (!source) return source.error();
  auto client = connect(arguments);
  if (!client) return client.error();
  const auto read = console::read_status(*client, *source);
  if (!read) return read.error();
  const console::Model& model = **read;
  if (const auto& error = model.error()) return of_store(*error);
  if (!is_named) return usage_error("give TYPE, NAME and KIND; " + problem_choices(model, *id));
  const auto added = console::add_silence(*client, model.cache.findings(), *id,
                                          {silence_author(*client), reason}, *duration);
  if (!added && added.error().code == Errc::not_found) {
    return Error{Errc::not_found, formatted("there is no problem {} that can be silenced; {}",
                                            problem_text(*id), problem_choices(model, *id))};
  }
  if (!added) return added.error();
  return silence_line(*id, *added);
}

Result<std::string> list_silences(const Arguments& arguments) {
  const Result<bool> is_json = wants_json(arguments, "silence list");
  if (!is_json) return is_json.error();
  auto client = connect(arguments);
  if (!client) return client.error();
  const std::string root(roots::kSilences);
  const auto read = console::read_status(*client, {.scope = {{root}}});
  if (!read) return read.error();
  const console::Model& model = **read;
  if (const auto& error = model.error()) return of_store(*error);
  if (const console::Visibility& seen = model.cache.keys().visibility; !seen.shows(root)) {
    if (seen.reads.empty())
      return Error{Errc::permission_denied, seen.why_hidden(root), ErrorReason::missing_right};
    say("there may be further silences, because " + seen.why_hidden(root));
  }
  std::string text;
  Json all = Json::array();
  for (const auto& [id, silence] : model.cache.state().silences) {
    text += silence_line(id, silence);
    Json one = Json::object().add("section", name_of(id.section)).add("name", id.name);
    one.add("kind", id.kind).add("subjects", Json::array(silence.subjects));
    all.push(with_silence(one, silence));
  }
  return *is_json ? Json::object().add("silences", all).line() : text;
}

int run_silence_expire(const Arguments& arguments) {
  const Result<console::ProblemId> id = problem_named(arguments.operands);
  if (!id) return fail(id.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Result<void> done = console::expire_silence(*client, *id);
  return done ? 0 : fail(done.error());
}

constexpr Flag kSilenceAddFlags[] = {
    {kSilenceDurationFlag, {.help = "how long the silence lasts, from 1s to 365d (required)"}},
    {kSilenceReasonFlag, {.help = "why the problem is accepted, for others to see (required)"}},
    kExpectElectionsRow,
    kExpectServicesRow,
    kPrefixesRow,
};

constexpr Verb kSilenceRows[] = {
    {.name = "silence add",
     .operands = "[TYPE] [NAME] [KIND]",
     .summary = "accept one problem of conclave status for a limited time",
     .details =
         "The problem becomes a note, and no longer counts for the exit status of conclave status "
         "or for the shipped alerts. TYPE is election, semaphore, rollout, job, queue or service. "
         "KIND is "
         "the problem's fixed word, such as frozen. If you leave operands out, the command names "
         "the problems that you can choose from.\n"
         "\n"
         "The problem must exist now. If it shows only with --expect-elections or "
         "--expect-services, give that flag here too. The problem counts again if it gets worse, "
         "or if "
         "it has another origin, such as another host. "
         "Repeat the command to replace the silence. Problems of the cluster and its members "
         "cannot be silenced.",
     .example = "  conclave silence add semaphore backups frozen --duration 7d --reason disks",
     .flags = kSilenceAddFlags,
     .run = [](const Arguments& arguments) { return print(silence_problem(arguments)); }},
    {.name = "silence list",
     .summary = "list the silences, with who added them, why and until when",
     .example = "  conclave silence list",
     .run = [](const Arguments& arguments) { return print(list_silences(arguments)); }},
    {.name = "silence expire",
     .operands = "TYPE NAME KIND",
     .summary = "end a silence early, so that its problem counts again",
     .example = "  conclave silence expire semaphore backups frozen",
     .run = run_silence_expire},
};

}  // namespace

extern constexpr VerbTable kSilenceTable = kSilenceRows;

}  // namespace conclave::cli
