#include "conclave/reference/markdown.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/cli/args/help.h"
#include "conclave/cli/args/line_wrap.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/conclaved/flag_list.h"

namespace conclave::reference {
namespace {

constexpr std::string_view kGenerated =
    "<!-- Written by `make docs` from the tables behind --help. Change those, not this page. -->\n";

// For a sentence or a table's cell: none of its characters is taken for markup.
std::string plain(std::string_view text) {
  std::string out;
  for (const char letter : text) {
    if (std::string_view("\\`*_<[|$").find(letter) != std::string_view::npos) out += '\\';
    out += letter;
  }
  return out;
}

// For a table's cell.
std::string code(std::string_view text) {
  if (text.empty()) return {};
  std::string out = "`";
  for (const char letter : text) out += letter == '|' ? "\\|" : std::string(1, letter);
  return out + '`';
}

std::string block(std::string_view text) {
  return "\n```text\n" + std::string(text) + (text.ends_with('\n') ? "" : "\n") + "```\n";
}

std::string table_row(const std::vector<std::string>& cells) {
  return "| " + joined(cells, " | ") + " |\n";
}

constexpr std::string_view kFlagsHead = "\n| Flag | Default | Meaning |\n|---|---|---|\n";

std::string flag_table(std::span<const cli::Flag> flags) {
  if (flags.empty()) return {};
  std::string out(kFlagsHead);
  for (const cli::Flag& flag : flags) {
    out += table_row({code(cli::flag_form(flag)), code(flag.fallback), plain(flag.help)});
  }
  return out;
}

std::string anchor_of(std::string_view heading) {
  std::string anchor(heading);
  std::ranges::replace(anchor, ' ', '-');
  return anchor;
}

// Flags that it shares with an earlier verb, such as those of health checks, are explained there.
std::string flags_of(const cli::Verb& verb, std::span<const cli::Verb> earlier) {
  constexpr std::size_t kSharedMin = 3;
  std::vector<cli::Flag> own(verb.flags.begin(), verb.flags.end());
  std::string references;
  for (const cli::Verb& other : earlier) {
    const auto is_shared = [&](const cli::Flag& flag) {
      return std::ranges::any_of(other.flags, [&](const cli::Flag& one) {
        return one.name == flag.name && one.help == flag.help && one.fallback == flag.fallback;
      });
    };
    std::vector<std::string> names;
    for (const cli::Flag& flag : own) {
      if (is_shared(flag)) names.push_back(code(std::string("--").append(flag.name)));
    }
    if (names.size() < kSharedMin) continue;
    std::erase_if(own, is_shared);
    references.append("\nThese flags work as for [")
        .append(other.name)
        .append("](#")
        .append(anchor_of(other.name));
    references.append("): ").append(joined(names, ", ")).append(".\n");
  }
  return flag_table(own) + references;
}

// `earlier`: the verbs before it, one of which may have the same details.
std::string verb_section(const cli::Verb& verb, std::span<const cli::Verb> earlier) {
  std::string out = "\n### " + std::string(verb.name) + "\n\n`" + cli::usage_of(verb) +
                    "`: " + plain(verb.summary) + ".\n";
  const auto alike = std::ranges::find(earlier, verb.details, &cli::Verb::details);
  std::string text;
  if (alike == earlier.end()) {
    text = cli::wrapped_prose(verb.details);
  } else if (!verb.details.empty()) {
    out += "See also `" + std::string(alike->name) + "`.\n";
  }
  if (!text.empty()) text += "\n";
  return out + block(text + cli::wrapped_commands(verb.example)) + flags_of(verb, earlier);
}

// One line for each job, with a link to the first verb of each first word.
std::string index_of(std::span<const cli::Verb> verbs) {
  std::string out;
  std::string_view job;
  std::string_view word;
  for (const cli::Verb& verb : verbs) {
    const std::string_view first = verb.name.substr(0, verb.name.find(' '));
    if (std::exchange(word, first) == first) continue;
    const bool begins_job = std::exchange(job, verb.job) != verb.job;
    out.append(begins_job ? "\n- " : "").append(begins_job ? job : "");
    out.append(begins_job ? ": [" : ", [").append(first);
    out.append("](#").append(anchor_of(verb.name)).append(")");
  }
  return out + "\n";
}

// Flags that follow each other with the same reason share a row.
std::string idle_table(bool refused) {
  std::string out = "\n| Flags | Why |\n|---|---|\n";
  std::vector<std::string> names;
  std::string_view why;
  for (const server::IdleFlag& flag : server::idle_flags()) {
    if (flag.is_refused != refused) continue;
    if (flag.why != why && !names.empty()) {
      out += table_row({joined(std::exchange(names, {}), ", "), plain(why)});
    }
    why = flag.why;
    names.push_back(code(std::string("--") + flag.name));
  }
  return out + table_row({joined(names, ", "), plain(why)});
}

}  // namespace

std::string commands_page() {
  const std::span<const cli::Verb> verbs = cli::all_verbs();
  std::string out = "# Commands of `conclave`\n\n";
  out += kGenerated;
  out += index_of(verbs);
  out +=
      "\n## Every command\n\nYou can also set each of these flags by an environment variable, such "
      "as\n`CONCLAVE_ENDPOINTS`.\n";
  out += flag_table(cli::global_flags());
  out += "\nThese are the exit statuses. COMMAND is your program, which you name after `--`.\n";
  out += block(cli::exit_status_help(true));
  for (std::size_t i = 0; i < verbs.size(); ++i) {
    if (i == 0 || verbs[i].job != verbs[i - 1].job) {
      out.append("\n## ").append(verbs[i].job).append("\n");
    }
    out += verb_section(verbs[i], verbs.first(i));
  }
  return out;
}

std::string server_flags_page() {
  std::string out = "# Flags of `conclaved`\n\n";
  out += kGenerated;
  out +=
      "\nURLS are separated by commas, a TIME is written as `10m` or `500ms`, and a BOOL flag may\n"
      "stand without a value.\n";
  for (const server::FlagGroup& group : server::flag_groups()) {
    out.append("\n## ").append(group.title).append("\n").append(kFlagsHead);
    for (const server::Flag& flag : group.flags) {
      const std::string form =
          std::string("--").append(flag.name).append(" ").append(flag.argument);
      out += table_row({code(form), code(flag.fallback), plain(flag.help)});
    }
  }
  out += "\n## Flags of etcd without effect\n\nThey are accepted, and the log names them.\n";
  out += idle_table(/*refused=*/false);
  out += "\n## Flags of etcd that are refused\n\nWith a value, they end the start with status 2.\n";
  return out + idle_table(/*refused=*/true);
}

}  // namespace conclave::reference
