#include "conclave/reference/man_pages.h"

#include <span>
#include <string_view>
#include <utility>

#include "conclave/cli/args/help.h"
#include "conclave/cli/args/line_wrap.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/conclaved/flag_list.h"

namespace conclave::reference {
namespace {

// Whole lines of which roff takes nothing for a request, and changes nothing that one may paste.
std::string roff(std::string_view text) {
  constexpr std::pair<std::string_view, std::string_view> kEscapes[] = {
      {"\\", "\\e"},  {"-", "\\-"},   {"'", "\\(aq"}, {"`", "\\(ga"},
      {"^", "\\(ha"}, {"~", "\\(ti"}, {"…", "..."},   {"\"", "\\(dq"}};
  std::string out;
  while (!text.empty()) {
    if (text.front() == '.' && (out.empty() || out.back() == '\n')) out += "\\&";
    std::pair<std::string_view, std::string_view> step(text.substr(0, 1), text.substr(0, 1));
    for (const auto& escape : kEscapes) {
      if (text.starts_with(escape.first)) step = escape;
    }
    if (step.second == "..." && (out.empty() || out.back() == '\n')) out += "\\&";
    out += step.second;
    text.remove_prefix(step.first.size());
  }
  return out.ends_with('\n') ? out : out + '\n';
}

std::string unfilled(std::string_view text) {
  return ".PP\n.nf\n" + roff(text) + ".fi\n";
}

std::string man_head(const std::string& name, std::string_view section, std::string_view summary) {
  return ".TH " + name + " " + std::string(section) +
         " \"\" \"Conclave " CONCLAVE_VERSION "\" Conclave\n.ad l\n.nh\n.SH NAME\n" +
         roff(name + " - " + std::string(summary));
}

std::string man_item(std::string_view term, std::string_view help, std::string_view fallback = {}) {
  std::string text(help);
  if (!fallback.empty()) text.append(" (").append(fallback).append(")");
  return ".TP\n.B " + roff(term) + roff(text);
}

std::string man_flags(std::span<const cli::Flag> flags) {
  std::string out;
  for (const cli::Flag& flag : flags)
    out += man_item(cli::flag_form(flag), flag.help, flag.fallback);
  return out;
}

std::string man_verb(const cli::Verb& verb) {
  std::string out = ".SH " + roff(cli::usage_of(verb)) + roff(verb.summary);
  if (!verb.details.empty()) out += unfilled(cli::wrapped_prose(verb.details));
  if (!verb.flags.empty()) out += ".SS Flags\n" + man_flags(verb.flags);
  return out + ".SS Example\n" + unfilled(cli::wrapped_commands(verb.example));
}

std::string see_also(std::string_view pages) {
  return ".SH SEE ALSO\n" + roff(std::string(pages) + ", and /usr/share/doc/conclave/README.md");
}

std::string command_page() {
  std::string out = man_head("conclave", "1", "locks, elections, rollouts and service discovery");
  out += ".SH SYNOPSIS\n.B conclave\nCOMMAND [ARGUMENTS] [FLAGS]\n.SH COMMANDS\n";
  out += roff("Each has a page by its first word, such as conclave-lock(1).");
  std::string_view job;
  for (const cli::Verb& verb : cli::all_verbs()) {
    if (std::exchange(job, verb.job) != verb.job) out.append(".SS ").append(roff(job));
    out += man_item(verb.name, verb.summary);
  }
  out += ".SH FLAGS OF EVERY COMMAND\nEach is also a variable, as in CONCLAVE_ENDPOINTS.\n";
  out += man_flags(cli::global_flags());
  return out + ".SH EXIT STATUS\n" + unfilled(cli::exit_status_help(true)) +
         see_also("conclaved(8)");
}

std::string server_page() {
  std::string out = man_head("conclaved", "8", "a replicated store that speaks the etcd v3 API");
  out += ".SH SYNOPSIS\n.B conclaved\n[FLAGS]\n.SH DESCRIPTION\n";
  out += roff(
      "Each flag is also a variable, as in CONCLAVE_DATA_DIR or ETCD_DATA_DIR. The service "
      "conclaved.service takes these from /etc/default/conclaved.");
  for (const server::FlagGroup& group : server::flag_groups()) {
    out.append(".SS ").append(roff(group.title));
    for (const server::Flag& flag : group.flags) {
      out += man_item(std::string("--").append(flag.name).append(" ").append(flag.argument),
                      flag.help, flag.fallback);
    }
  }
  return out + see_also("conclave(1)");
}

}  // namespace

std::map<std::string, std::string> man_pages() {
  std::map<std::string, std::string> pages;
  for (const cli::Verb& verb : cli::all_verbs()) {
    const std::string_view word = verb.name.substr(0, verb.name.find(' '));
    const std::string name = "conclave-" + std::string(word);
    std::string& page = pages[std::string("man1/").append(name).append(".1")];
    if (page.empty()) page = man_head(name, "1", word == verb.name ? verb.summary : verb.job);
    page += man_verb(verb);
  }
  for (auto& [path, page] : pages) page += see_also("conclave(1), for the flags of every command");
  pages["man1/conclave.1"] = command_page();
  pages["man8/conclaved.8"] = server_page();
  return pages;
}

}  // namespace conclave::reference
