#include "conclave/cli/args/help.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/args/help_outline.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/line_wrap.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {
namespace {

constexpr Flag kGlobal[] = {
    {kEndpointsFlag,
     {.fallback = "127.0.0.1:2379", .help = "addresses of the members, separated by commas"}},
    {kNamespaceFlag, {.help = "prefix that is put before all keys, such as /team-a/"}},
    {kBareNamespaceFlag,
     {.help = "accept a --namespace such as /app, although it contains the keys of /app2/ too"}},
    {kAutoSyncIntervalFlag,
     {.fallback = "0s",
      .help = "endpoint auto-sync: how often to ask the cluster for its members, which are used if "
              "--endpoints fail; 0 means never"}},
    {kCommandTimeoutFlag, {.fallback = "5s", .help = "how long one request may take"}},
    {kDialTimeoutFlag, {.fallback = "2s", .help = "how long connecting to one address may take"}},
    {kWriteOutFlag,
     {.letter = 'w',
      .fallback = "simple",
      .help = "output format: simple, json, fields, table or protobuf"}},
    {kHexFlag, {.help = "print keys and values in hexadecimal"}},
    {kCacertFlag, {.help = "PEM file of the CA that signed the server's certificate"}},
    {kCertFlag, {.help = "PEM file of the client's certificate"}},
    {kKeyFlag, {.help = "PEM file of the client's private key"}},
    {kUserFlag, {.help = "user to log in as: NAME or NAME:PASSWORD"}},
    {kPasswordFlag, {.help = "password of --user"}},
    {kPasswordFileFlag,
     {.help = "file whose first line is the password of --user; - is standard input"}},
};

std::string flag_lines(std::span<const Flag> flags) {
  constexpr std::size_t column = 30;
  std::string lines;
  for (const Flag& flag : flags) {
    std::string line = (flag.letter == 0 ? "      " : "  ") + flag_form(flag);
    line.resize(std::max(line.size() + 2, column), ' ');
    std::string help(flag.help);
    if (!flag.fallback.empty()) help.append(" (default: ").append(flag.fallback).append(")");
    lines += wrapped_words(line, help, column);
  }
  return lines;
}

std::string verb_lines(std::span<const Verb> verbs, std::string_view group) {
  constexpr std::size_t column = 26;
  std::string lines;
  std::string_view job;
  for (const Verb& verb : verbs) {
    const bool wanted = group.empty() || verb.name.starts_with(std::string(group) + " ");
    if (!wanted) continue;
    if (group.empty() && verb.job != job) lines.append("\n").append(verb.job).append(":\n");
    job = verb.job;
    std::string line = "  " + std::string(verb.name);
    line.resize(std::max(line.size() + 2, column), ' ');
    lines += wrapped_words(line, verb.summary, column);
  }
  return lines;
}

// A row is a flag, or a verb of a group.
template <class Row>
std::string_view last_word_of(const Row& row) {
  return row.name.substr(row.name.rfind(' ') + 1);
}

template <class Row>
std::vector<Row> rows_named(std::span<const Row> rows, std::string_view names) {
  std::vector<Row> named;
  for (const std::string_view name : items_of(names, ' ')) {
    const auto found = std::ranges::find(rows, name, last_word_of<Row>);
    CONCLAVE_CHECK(found != rows.end(), name);
    named.push_back(*found);
  }
  return named;
}

template <class Row>
std::vector<Row> rows_of(std::span<const Row> rows, const HelpOutline& outline,
                         const HelpOutline::Section& section) {
  if (!section.names.empty()) return rows_named(rows, section.names);
  std::vector<Row> rest(rows.begin(), rows.end());
  for (const HelpOutline::Section& other : outline.sections) {
    std::erase_if(rest, [&](const Row& row) {
      return std::ranges::count(items_of(other.names, ' '), last_word_of(row)) > 0;
    });
  }
  return rest;
}

std::string first_examples(const Verb& verb, int count) {
  std::size_t end = 0;
  while (count-- > 0 && end != std::string_view::npos)
    end = verb.example.find("\n  conclave ", end + 1);
  return wrapped_commands(verb.example.substr(0, end));
}

std::string heading_of(const Verb& verb) {
  return wrapped_words("conclave " + std::string(verb.name) + ": ", verb.summary, 2) + "\n" +
         wrapped_words("Usage: ", usage_of(verb), 9);
}

std::string main_group_help(std::span<const Verb> all, const HelpOutline& outline, bool is_short) {
  const std::string group(outline.command);
  std::vector<Verb> verbs;
  std::ranges::copy_if(all, std::back_inserter(verbs),
                       [&](const Verb& verb) { return verb.name.starts_with(group + " "); });
  const std::string program = "conclave " + group;
  std::string text = wrapped_words(program + ": ", outline.summary, 2);
  text += "\nUsage: " + program + " COMMAND [ARGUMENTS] [FLAGS]\n\nExamples:\n";
  text += first_examples(verbs.at(0), 1) + first_examples(verbs.at(1), 1);
  if (is_short) {
    text += "\nMain commands:\n" + verb_lines(rows_named<Verb>(verbs, outline.common), group);
    return text + "\n" + program + " --help lists all commands, and says where each runs.\n";
  }
  for (const HelpOutline::Section& section : outline.sections) {
    text.append("\n").append(section.title).append(":\n") +=
        verb_lines(rows_of<Verb>(verbs, outline, section), group);
  }
  return formatted("{}\n{} COMMAND --help explains one command.\n", text, program);
}

std::string global_flag_lines() {
  return "\nFlags of every command (or variables, such as CONCLAVE_ENDPOINTS):\n" +
         flag_lines(global_flags()) +
         "\nWrite a TIME as 500ms, 10s, 1h30m or 7d. A number alone means seconds.\n";
}

}  // namespace

std::string exit_status_help(bool holding, bool reporting) {
  std::string text =
      "    0  success\n"
      "    1  the cluster refused the request, or something failed on this machine\n";
  if (reporting) text += "    2  status has found something that needs attention\n";
  const bool all = holding && reporting;
  if (all) text += "   75  rollout run was postponed by COMMAND or by --only-if\n";
  if (all) text += "  119  tasks work --until-empty has found failed tasks in the queue\n";
  if (holding) {
    text +=
        "  120  the lock, leadership or permit was not acquired within --timeout\n"
        "  121  the lock, leadership or permit was lost, and COMMAND was terminated\n";
  }
  text +=
      "  122  the cluster is unreachable or busy, or the request's outcome is unknown\n"
      "  123  the command line is wrong\n";
  if (!holding) return text;
  text += "  124  COMMAND or its last processes ran for too long, and were terminated\n";
  if (all) text += "  125  tasks work has reached --exit-after-failures\n";
  return text +
         "  126  COMMAND cannot be executed\n"
         "  127  COMMAND was not found\n"
         "  Otherwise conclave exits with COMMAND's own status or signal. If COMMAND\n"
         "  itself exits with 120 to 123, conclave says so on stderr.\n";
}

std::string flag_form(const Flag& flag) {
  std::string form = flag.letter == 0 ? "--" : std::string("-") + flag.letter + ", --";
  form += flag.name;
  if (flag.kind == ValueKind::boolean) return form;
  if (flag.kind == ValueKind::number) return form + " N";
  return form + (flag.kind == ValueKind::duration ? " TIME" : " TEXT");
}

std::string usage_of(const Verb& verb) {
  std::string text = "conclave " + std::string(verb.name);
  if (!verb.operands.empty()) text += " " + std::string(verb.operands);
  return text + (verb.takes_command ? " [FLAGS] [-- COMMAND…]" : " [FLAGS]");
}

std::span<const Flag> global_flags() {
  return kGlobal;
}

// This text has to fit on a screen of 24 lines, together with the shell's next prompt.
std::string help_text(std::span<const Verb> verbs) {
  return formatted(
      "conclave: locks, leader election, fleet upgrades and service discovery\n\nUsage: conclave "
      "COMMAND [ARGUMENTS] [FLAGS]\n\nMain commands:\n  lock       run a command while holding a "
      "lock\n  elect      keep one leader among several servers, and fail over when it dies\n  "
      "rollout    upgrade or reboot a fleet, a few hosts at a time\n  semaphore  run a command on "
      "at most N machines at once\n  once       run a cron job on only one of several machines\n  "
      "tasks      work through a queue of tasks on several machines\n  register   run a service, "
      "and publish its address while it is healthy\n  discover   print the addresses of a "
      "service\n  render     keep a gateway's configuration file up to date\n  status     show "
      "what needs attention; console shows it in a browser\n  setup      make a cluster with TLS, "
      "and give machines access to it\n\nExample: conclave lock deploy -- ./deploy.sh\nName your "
      "conclaved or etcd with --endpoints or CONCLAVE_ENDPOINTS. The default\nis the cluster that "
      "conclave setup has configured, or else 127.0.0.1:2379.\n\nconclave COMMAND -h    introduces "
      "one command, and --help explains all of it\nconclave help all      lists all {} commands, "
      "common flags and exit statuses\n",
      verbs.size());
}

std::string help_text(std::span<const Verb> verbs, std::string_view group) {
  if (const HelpOutline* outline = outline_of(group); outline && !outline->summary.empty())
    return main_group_help(verbs, *outline, false);
  const bool all = group == kAllCommands;
  const std::string program = all ? "conclave" : "conclave " + std::string(group);
  std::string text = "Usage: " + program + " COMMAND [ARGUMENTS] [FLAGS]\n";
  if (all) {
    text += verb_lines(verbs, {}) + global_flag_lines();
    text += "\nExit status:\n" + exit_status_help(true);
  } else {
    text += "\nCommands:\n" + verb_lines(verbs, group);
  }
  return formatted("{}\n{} COMMAND --help explains one command.\n", text, program);
}

std::string help_text(const Verb& verb) {
  std::string text = heading_of(verb) + "\nExamples:\n" + wrapped_commands(verb.example);
  if (!verb.details.empty()) text += "\n" + wrapped_prose(verb.details);
  if (const HelpOutline* outline = outline_of(verb.name); outline && !outline->sections.empty()) {
    for (const HelpOutline::Section& section : outline->sections) {
      text.append("\n").append(section.title).append(":\n") +=
          flag_lines(rows_of(verb.flags, *outline, section));
    }
  } else if (!verb.flags.empty()) {
    text += "\nFlags:\n" + flag_lines(verb.flags);
  }
  return formatted("{}{}\nExit status:\n{}", text, global_flag_lines(),
                   exit_status_help(verb.holds_turn, verb.name == "status"));
}

std::string short_help_text(std::span<const Verb> verbs, std::string_view command) {
  const HelpOutline* const outline = outline_of(command);
  const auto verb = std::ranges::find(verbs, command, &Verb::name);
  if (verb == verbs.end())
    return outline ? main_group_help(verbs, *outline, true) : help_text(verbs, command);
  if (outline == nullptr) return help_text(*verb);
  std::vector<Flag> flags = rows_named(verb->flags, outline->common);
  // The short help omits the details, which follow the first semicolon.
  for (Flag& flag : flags) flag.help = flag.help.substr(0, flag.help.find(';'));
  return formatted("{}\nExamples:\n{}\nMain flags (--help explains all):\n{}", heading_of(*verb),
                   first_examples(*verb, 2), flag_lines(flags));
}

}  // namespace conclave::cli
