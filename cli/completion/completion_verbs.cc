#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "conclave/cli/args/secrets.h"
#include "conclave/cli/completion/typed_line.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/console/reading/status.h"

namespace conclave::cli {
namespace {

// The scripts know no verb and no flag: they ask this program. The line goes by standard input,
// since it may have a password.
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

// Nobody waits longer for the Tab key.
constexpr std::chrono::milliseconds kCompletionTimeout{1500};

// A client for the store that the typed line means. It never asks for a password.
Result<Client> connect_as_typed(const Arguments& own, std::vector<std::string> words) {
  words.emplace_back("version");
  const auto variables = connection_variables(own);
  auto typed = parse_arguments(words, all_verbs(), [&](const std::string& name) {
    const auto found =
        std::ranges::find(variables, name, [](const auto& one) { return one.first; });
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  });
  if (!typed) return typed.error();
  if (auto read = typed->read_password_files(read_password_file); !read) return read.error();
  if (typed->has("user") && !typed->has("password") &&
      typed->text("user").find(':') == std::string::npos) {
    return usage_error("--user has no password");
  }
  return connect(*typed);
}

int answer_shell(const Arguments& arguments, Shell shell) {
  const auto text = all_of_standard_input();
  if (!text) return fail(text.error());
  const TypedLine line = typed_line(*text);
  Completions next = completions_of(line, all_verbs());
  if (next.recipe != nullptr) {
    auto client = connect_as_typed(arguments, next.global_flags);
    if (!client) return fail(client.error());
    const auto names =
        console::read_item_names(*std::move(client), *next.recipe, kCompletionTimeout);
    if (!names && names.error().code == Errc::timed_out) std::_Exit(fail(names.error()));
    if (!names) return fail(names.error());
    for (const std::string& name : *names) next.completions.push_back({next.before_name + name});
  }
  return print(answer_for(shell, line, next.completions));
}

int run_completion(const Arguments& arguments) {
  const std::string& name = arguments.operands[0];
  const std::optional<Shell> shell = shell_named(name);
  if (!shell) return fail(usage_error("SHELL is bash, zsh or fish, not " + name));
  if (arguments.is_set("answer")) return answer_shell(arguments, *shell);
  return print(std::string(shell == Shell::bash  ? kBashScript
                           : shell == Shell::zsh ? kZshScript
                                                 : kFishScript));
}

constexpr Flag kCompletionFlags[] = {
    {.name = "answer",
     .help =
         "used by the completion script: read a command line from standard input, and print its "
         "completions"},
};

constexpr Verb kCompletionRows[] = {
    {.name = "completion",
     .operands = "SHELL",
     .summary = "print the script by which bash, zsh or fish completes command lines",
     .details = "The Tab key then offers commands, flags and, from the store, the names of locks,\n"
                "elections, jobs, semaphores, rollouts and services. The package installs these "
                "scripts.",
     .example = "  conclave completion bash",
     .flags = kCompletionFlags,
     .run = run_completion},
};

}  // namespace

std::span<const Verb> completion_verbs() {
  return kCompletionRows;
}

}  // namespace conclave::cli
