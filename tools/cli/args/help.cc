#include "conclave/cli/args/help.h"

#include <algorithm>

#include "conclave/cli/args/line_wrap.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/exit_status.h"

namespace conclave::cli {
namespace {

constexpr Flag kGlobal[] = {
    {.name = "endpoints",
     .kind = ValueKind::addresses,
     .fallback = "127.0.0.1:2379",
     .help = "addresses of the members, separated by commas"},
    {.name = "command-timeout",
     .kind = ValueKind::duration,
     .fallback = "5s",
     .help = "how long one request may take"},
    {.name = "dial-timeout",
     .kind = ValueKind::duration,
     .fallback = "2s",
     .help = "how long connecting to one address may take"},
    {.name = "write-out",
     .letter = 'w',
     .kind = ValueKind::word,
     .fallback = "simple",
     .help = "output format: simple, json, fields, table or protobuf"},
    {.name = "hex", .help = "print keys and values in hexadecimal"},
    {.name = "cacert",
     .kind = ValueKind::path,
     .help = "PEM file of the CA that signed the server's certificate"},
    {.name = "cert", .kind = ValueKind::path, .help = "PEM file of the client's certificate"},
    {.name = "key", .kind = ValueKind::path, .help = "PEM file of the client's private key"},
    {.name = "user", .kind = ValueKind::login, .help = "user to log in as: NAME or NAME:PASSWORD"},
    {.name = "password", .kind = ValueKind::password, .help = "password of --user"},
    {.name = "password-file",
     .kind = ValueKind::path,
     .help = "file whose first line is the password of --user; - is standard input"},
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

std::string global_flag_lines() {
  return "\nFlags of every command (or variables, such as CONCLAVE_ENDPOINTS):\n" +
         flag_lines(global_flags()) +
         "\nWrite a TIME as 500ms, 10s, 1h30m or 7d. A number alone means seconds.\n";
}

}  // namespace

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
  return "conclave: locks, leader election, fleet upgrades and service discovery\n"
         "\n"
         "Usage: conclave COMMAND [ARGUMENTS] [FLAGS]\n"
         "\n"
         "Main commands:\n"
         "  lock       run a command while holding a lock\n"
         "  elect      keep one leader among several servers, and fail over when it dies\n"
         "  rollout    upgrade or reboot a fleet, a few hosts at a time\n"
         "  semaphore  run a command on at most N machines at once\n"
         "  once       run a cron job on only one of several machines\n"
         "  register   run a service, and publish its address while it is healthy\n"
         "  discover   print the addresses of a service\n"
         "  render     keep a gateway's configuration file up to date\n"
         "  status     show what needs attention; console shows it in a browser\n"
         "  setup      make a cluster with TLS, and give machines access to it\n"
         "\n"
         "Example: conclave lock deploy -- ./deploy.sh\n"
         "\n"
         "conclave connects to 127.0.0.1:2379, unless you give --endpoints or set\n"
         "CONCLAVE_ENDPOINTS. The server is conclaved, or any etcd v3 cluster.\n"
         "\n"
         "conclave help COMMAND  explains one command\n"
         "conclave help all      lists all " +
         std::to_string(verbs.size()) + " commands, common flags and exit statuses\n";
}

std::string help_text(std::span<const Verb> verbs, std::string_view group) {
  const bool all = group == kAllCommands;
  const std::string program = all ? "conclave" : "conclave " + std::string(group);
  std::string text = "Usage: " + program + " COMMAND [ARGUMENTS] [FLAGS]\n";
  if (all) {
    text += verb_lines(verbs, {}) + global_flag_lines();
    text += "\nExit status:\n" + exit_status_help(true);
  } else {
    text += "\nCommands:\n" + verb_lines(verbs, group);
  }
  return text + "\n" + program + " COMMAND --help explains one command.\n";
}

std::string help_text(const Verb& verb) {
  std::string text = wrapped_words("conclave " + std::string(verb.name) + ": ", verb.summary, 2);
  text += "\n" + wrapped_words("Usage: ", usage_of(verb), 9);
  if (!verb.details.empty()) text += "\n" + wrapped_prose(verb.details);
  if (!verb.flags.empty()) text += "\nFlags:\n" + flag_lines(verb.flags);
  text += global_flag_lines();
  text += "\nExit status:\n" + exit_status_help(verb.holds_turn);
  return text + "\nExample:\n" + wrapped_commands(verb.example);
}

}  // namespace conclave::cli
