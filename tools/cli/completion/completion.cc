#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/printing.h"
#include "conclave/cli/args/secrets.h"
#include "conclave/cli/args/settings.h"
#include "conclave/cli/args/spec.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/client/settings/variables.h"
#include "conclave/console/reading/status.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kAnswerFlag{"answer"};

// These scripts call this program for all completions. They pass the command line on standard
// input, because it may contain a password.
constexpr std::string_view kBashScript = R"(_conclave() {
  local rest program=${1/#\~/${HOME-}}
  type -P "$program" > /dev/null || program=conclave  # an alias
  COMPREPLY=()
  while IFS= read -r rest; do COMPREPLY+=("$2$rest"); done < <(
    printf %s "${COMP_LINE:0:COMP_POINT}" | "$program" completion bash --answer 2> /dev/null)
}
complete -o default -F _conclave conclave
)";

constexpr std::string_view kZshScript = R"(#compdef conclave
_conclave() {
  local line word
  local -a offers
  print -rn -- "${words[1,CURRENT-1]} ${compstate[quote]}$PREFIX" |
    ${~${(Q)words[1]}} completion zsh --answer 2> /dev/null | while IFS= read -r line; do
    word=${${line%%$'\t'*}//\\/\\\\}
    offers+=("${word//:/\\:}${${line#*$'\t'}:+:${line#*$'\t'}}")
  done
  _describe conclave offers || _files
}
if [[ $funcstack[1] == _conclave ]]; then _conclave "$@"; else compdef _conclave conclave; fi
)";

constexpr std::string_view kFishScript = R"(function __conclave_offers
    set -l program (commandline -opc)[1]
    printf %s (commandline -cp | string collect) | $program completion fish --answer 2>/dev/null |
        string match -e '' ; or __fish_complete_path (commandline -ct)
end
complete -c conclave -f -a '(__conclave_offers)'
)";

// How long a press of the Tab key may wait for the store.
constexpr std::chrono::milliseconds kCompletionTimeout{1500};

// A shell's line up to the cursor, without its quoting. Nothing in it is expanded.
struct TypedLine {
  std::vector<std::string> words;  // the complete words, without the program's name
  std::string begun;               // the word at the cursor
  bool is_in_quotes = false;
};

struct Completion {
  std::string word;
  std::string meaning{};
};

struct Completions {
  std::vector<Completion> completions;      // verbs or flags; not all of them fit the begun word
  const summary::Recipe* recipe = nullptr;  // set if the name of a lock or the like may follow
  std::string before_name{};                // "--service=", or a list's earlier items
  std::vector<std::string> global_flags{};  // the typed flags that say how to reach the store
  const Verb* silence_verb = nullptr;       // set if an operand of `silence` may follow
  std::vector<std::string> operands{};      // the operands of `silence` typed so far
};

enum class Shell : std::uint8_t { bash, zsh, fish };

// Finds the flag that `word` names. `word` is "--name", "--name=value" or "-n".
const Flag* typed_flag(std::span<const Flag> flags, std::string_view word) {
  const auto found = std::ranges::find_if(flags, [word](const Flag& flag) {
    return word.starts_with("--") ? word.substr(2, word.find('=') - 2) == flag.name
                                  : word.size() == 2 && word[1] == flag.letter;
  });
  return found == flags.end() ? nullptr : &*found;
}

// The result of parsing the complete words before the cursor.
struct LineSoFar {
  const Verb* verb = nullptr;
  std::string group{};  // "lease ", until the verb is known
  std::vector<std::string> operands{};
  const Flag* awaits_value = nullptr;
  bool is_in_command = false;
  std::vector<std::string> global_words{};

  const Flag* flag(std::string_view word) const {
    const Flag* const own = verb == nullptr ? nullptr : typed_flag(verb->flags, word);
    return own != nullptr ? own : typed_flag(global_flags(), word);
  }
};

LineSoFar read_so_far(const std::vector<std::string>& words, std::span<const Verb> verbs) {
  LineSoFar read;
  bool is_global = false;
  for (const std::string& word : words) {
    if (read.awaits_value != nullptr) {
      read.awaits_value = nullptr;
      if (is_global) read.global_words.push_back(word);
    } else if (word == "--") {
      read.is_in_command = true;
      break;
    } else if (word.starts_with('-')) {
      const Flag* const flag = read.flag(word);
      is_global = typed_flag(global_flags(), word) != nullptr;
      if (is_global) read.global_words.push_back(word);
      const bool has_value = word.contains('=');
      if (flag != nullptr && flag->kind != ValueKind::boolean && !has_value) {
        read.awaits_value = flag;
      }
    } else if (read.verb != nullptr) {
      read.operands.push_back(word);
    } else if (word != "help") {
      const auto found = std::ranges::find(verbs, read.group + word, &Verb::name);
      if (found != verbs.end()) read.verb = &*found;
      read.group.append(word).append(" ");
    }
  }
  return read;
}

std::vector<Completion> verb_completions(std::span<const Verb> verbs, const std::string& group) {
  std::vector<Completion> completions;
  for (const Verb& verb : verbs) {
    if (!verb.name.starts_with(group)) continue;
    const std::string_view rest = verb.name.substr(group.size());
    const std::string_view word = rest.substr(0, rest.find(' '));
    if (std::ranges::contains(completions, word, &Completion::word)) continue;
    completions.push_back({std::string(word), std::string(word == rest ? verb.summary : verb.job)});
  }
  if (group.empty()) completions.push_back({"help", "say more about a command"});
  return completions;
}

std::vector<Completion> flag_completions(const Verb* verb) {
  std::vector<Completion> completions{{"--help", "say more about this command"}};
  for (const auto flags :
       {verb == nullptr ? std::span<const Flag>() : verb->flags, global_flags()}) {
    for (const Flag& flag : flags) {
      completions.push_back({"--" + std::string(flag.name), std::string(flag.help)});
    }
  }
  return completions;
}

// Escapes `rest` for bash. Returns nullopt inside quotes if the escape depends on the quote's kind.
std::optional<std::string> for_bash(std::string_view rest, bool is_in_quotes) {
  if (is_in_quotes) {
    if (rest.find_first_of("'\"\\$`!") != std::string_view::npos) return std::nullopt;
    return std::string(rest);
  }
  std::string out;
  for (const char letter : rest) {
    const auto byte = static_cast<unsigned char>(letter);
    const bool is_plain = byte >= 0x80 || std::isalnum(byte) != 0 ||
                          std::string_view("-_./+,@%").find(letter) != std::string_view::npos;
    if (!is_plain) out += '\\';
    out += letter;
  }
  return out;
}

TypedLine typed_line(std::string_view line) {
  TypedLine typed;
  char quote = 0;
  bool is_in_word = false;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const char letter = line[at];
    if (quote == 0 && std::isspace(static_cast<unsigned char>(letter)) != 0) {
      if (std::exchange(is_in_word, false)) typed.words.push_back(std::exchange(typed.begun, {}));
      continue;
    }
    if (letter == '\\' && quote != '\'') {
      ++at;
      if (at == line.size() || line[at] == '\n') continue;
      typed.begun += line[at];
    } else if (letter == quote) {
      quote = 0;
    } else if (quote == 0 && (letter == '\'' || letter == '"')) {
      quote = letter;
    } else {
      typed.begun += letter;
    }
    is_in_word = true;
  }
  if (!typed.words.empty()) typed.words.erase(typed.words.begin());
  typed.is_in_quotes = quote != 0;
  return typed;
}

Completions completions_of(const TypedLine& line, std::span<const Verb> verbs) {
  const LineSoFar read = read_so_far(line.words, verbs);
  Completions next{.completions = {}, .global_flags = read.global_words};
  if (read.is_in_command) return next;
  const Flag* flag = read.awaits_value;
  if (flag == nullptr && line.begun.starts_with('-')) {
    const std::size_t equals = line.begun.find('=');
    if (equals == std::string::npos) return {.completions = flag_completions(read.verb)};
    flag = read.flag(line.begun);
    if (flag == nullptr) return next;
    next.before_name = line.begun.substr(0, equals + 1);
  }
  if (flag != nullptr) {
    next.recipe = flag->recipe;
    if (const std::size_t comma = line.begun.rfind(','); comma != std::string::npos) {
      next.before_name = line.begun.substr(0, comma + 1);
    }
  } else if (read.verb == nullptr) {
    next.completions = verb_completions(verbs, read.group);
  } else if (read.verb->name.starts_with("silence ") && !read.verb->operands.empty()) {
    next.silence_verb = read.verb;
    next.operands = read.operands;
  } else if (read.operands.empty()) {
    next.recipe = read.verb->recipe;
    if (read.verb->name == "completion") next.completions = {{"bash"}, {"zsh"}, {"fish"}};
  }
  return next;
}

// Returns one line per matching completion. bash inserts the line verbatim, so it gets the escaped
// rest of the word. zsh and fish do their own quoting, and get the word, a tab and a description.
std::string answer_for(Shell shell, const TypedLine& line,
                       const std::vector<Completion>& completions) {
  std::string out;
  for (const Completion& completion : completions) {
    // Skip unprintable names, because line ends or escape sequences would corrupt the terminal.
    if (!completion.word.starts_with(line.begun) || printable(completion.word) != completion.word)
      continue;
    if (shell != Shell::bash) {
      out.append(completion.word).append("\t").append(completion.meaning).append("\n");
    } else if (const auto rest =
                   for_bash(completion.word.substr(line.begun.size()), line.is_in_quotes)) {
      out.append(*rest).append("\n");
    }
  }
  return out;
}

// Connects with the flags on the line that is being completed. Never prompts for a password.
Result<Client> connect_as_typed(const Arguments& own, std::vector<std::string> words) {
  words.emplace_back("version");
  const auto variables = connection_variables(own);
  auto typed = parse_with_settings(words, all_verbs(), [&](const std::string& name) {
    const auto found =
        std::ranges::find(variables, name, [](const auto& one) { return one.first; });
    return found == variables.end() ? client::process_variable(name) : std::optional(found->second);
  });
  if (!typed) return typed.error();
  if (auto read = typed->read_password_files(read_password_file); !read) return read.error();
  if (typed->has(kUserFlag) && !typed->has(kPasswordFlag) &&
      typed->get(kUserFlag).find(':') == std::string::npos) {
    return usage_error("--user has no password");
  }
  return connect(*typed);
}

// Completes the next operand of `silence`, from the problems that match the operands so far.
Result<std::vector<std::string>> next_problem_words(Client client, const Completions& next) {
  const auto ids = console::read_problem_ids(
      std::move(client), next.silence_verb->name != "silence add", kCompletionTimeout);
  if (!ids) return ids.error();
  std::vector<std::string> found;
  for (const console::ProblemId& id : *ids) {
    const std::vector<std::string> words = id.words();
    const auto [typed, word] = std::ranges::mismatch(next.operands, words);
    if (typed != next.operands.end() || word == words.end()) continue;
    if (found.empty() || found.back() != *word) found.push_back(*word);
  }
  return found;
}

int answer_shell(const Arguments& arguments, Shell shell) {
  const auto text = all_of_standard_input();
  if (!text) return fail(text.error());
  const TypedLine line = typed_line(*text);
  Completions next = completions_of(line, all_verbs());
  if (next.recipe != nullptr || next.silence_verb != nullptr) {
    auto client = connect_as_typed(arguments, next.global_flags);
    if (!client) return fail(client.error());
    const auto names =
        next.recipe == nullptr
            ? next_problem_words(*std::move(client), next)
            : console::read_item_names(*std::move(client), *next.recipe, kCompletionTimeout);
    if (!names && names.error().code == Errc::timed_out) std::_Exit(fail(names.error()));
    if (!names) return fail(names.error());
    for (const std::string& name : *names) next.completions.push_back({next.before_name + name});
  }
  return print(answer_for(shell, line, next.completions));
}

int run_completion(const Arguments& arguments) {
  const std::string& name = arguments.operands[0];
  const std::optional<Shell> shell = enumerator_named<Shell>(name);
  if (!shell) return fail(usage_error("SHELL is bash, zsh or fish, not " + name));
  if (arguments.get(kAnswerFlag)) return answer_shell(arguments, *shell);
  return print(std::string(shell == Shell::bash  ? kBashScript
                           : shell == Shell::zsh ? kZshScript
                                                 : kFishScript));
}

constexpr Flag kCompletionFlags[] = {
    {kAnswerFlag,
     {.help = "used by the completion script: read a command line from standard input, and print "
              "its completions"}},
};

constexpr Verb kCompletionRows[] = {
    {.name = "completion",
     .operands = "SHELL",
     .summary = "print the script by which bash, zsh or fish completes command lines",
     .details =
         "The Tab key then offers commands, flags and, from the store, the names of locks,\n"
         "elections, jobs, semaphores, queues, rollouts and services. The package installs these "
         "scripts.",
     .example = "  conclave completion bash",
     .flags = kCompletionFlags,
     .run = run_completion},
};

}  // namespace

extern constexpr VerbTable kCompletionTable = kCompletionRows;

}  // namespace conclave::cli
