#include "conclave/runner/tasks/placeholder.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include "conclave/base/text/display.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::runner {
namespace {

using Words = std::span<const std::string>;

// A program that runs an argument as code. Its names omit a minor version, like the .15 in
// python3.15.
struct Interpreter {
  std::string_view names;       // the program's names, each with a space on both sides
  std::string_view code_flags;  // after one of these letters, the next operand is the code
  std::string_view with_value;  // the letters of flags that take the next word
  int leading_operands;         // operands that precede the code, such as su's user
};
constexpr Interpreter kInterpreters[] = {
    {" sh ash bash csh dash fish ksh ksh93 mksh rbash tcsh yash zsh ", "c", "oO", 0},
    {" su runuser flock ", "c", "EgGsw", 1},
    {" python python2 python3 ", "c", "WX", 0},
    {" perl perl5 ruby ruby2 ruby3 node ", "eE", "I", 0},
    {" ssh ", "", "BbcDEeFIiJLlmOoPpQRSWw", 1},  // ssh runs code without a flag.
};
constexpr std::string_view kLongFlagsWithValue =
    " --rcfile --init-file --timeout --wait --conflict-exit-code --shell --group ";

// Any word may name an interpreter, as a wrapper such as nice may precede it. A trailing number, as
// in node1, is often not a version. So it is treated as a version only in the first word, in the
// name of an installed program, and in the names that the table lists.
const Interpreter* interpreter_at(Words command, std::size_t index) {
  const std::string& word = command[index];
  const std::string base = word.substr(word.rfind('/') + 1);
  std::size_t end = base.find_first_of("0123456789");
  if (index > 0 && end != base.npos && !why_cannot_start(word).empty()) end = base.find('.', end);
  const std::string name = " " + base.substr(0, end) + " ";
  const auto* const found = std::ranges::find_if(
      kInterpreters, [&](const Interpreter& each) { return each.names.contains(name); });
  return found != std::end(kInterpreters) ? found : nullptr;
}

// Whether the placeholder is in the code that the interpreter runs, or in one of its own flags.
bool has_in_code(Words arguments, const Interpreter& interpreter, std::string_view placeholder) {
  bool has_code_flag = false;
  int operands = 0;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const bool is_flag = word.starts_with('-') || word.starts_with('+');
    if ((is_flag || has_code_flag) && word.contains(placeholder)) return true;
    if (!is_flag) {
      if (has_code_flag || ++operands > interpreter.leading_operands) return false;
    } else if (word.starts_with("--")) {
      has_code_flag = has_code_flag || word == "--command" || word == "--eval";
      if (kLongFlagsWithValue.find(" " + word + " ") != word.npos) ++i;
    } else if (interpreter.names.contains(" python ") && word.starts_with("-m")) {
      return false;
    } else {
      has_code_flag = has_code_flag || word.find_first_of(interpreter.code_flags) != word.npos;
      if (interpreter.with_value.contains(word.back())) ++i;
    }
  }
  return false;
}

bool any_has(Words words, std::string_view text) {
  return std::ranges::any_of(words,
                             [text](const std::string& word) { return word.contains(text); });
}

// ssh gives all words after the host to a shell, and also the values of its options named …Command.
bool has_in_remote_code(Words arguments, const Interpreter& ssh, std::string_view placeholder) {
  for (std::size_t i = 0, operands = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const bool is_flag = word.starts_with('-');
    if (!is_flag && ++operands > 1) return any_has(arguments.subspan(i), placeholder);
    if (is_flag && word.find_first_of(ssh.with_value) == word.size() - 1) ++i;
    if (is_flag && i < arguments.size() && any_has(arguments.subspan(i, 1), placeholder) &&
        any_has(arguments.subspan(i, 1), "ommand"))
      return true;
  }
  return false;
}

// Returns a placeholder of xargs or GNU parallel that COMMAND has, other than `own`, or "".
std::string unreplaced_braces(Words command, std::string_view own) {
  for (const char* const text : {"{}", "{.}", "{/}", "{//}", "{/.}", "{#}", "{%}"}) {
    // In a shell, ${#} counts the arguments.
    if (text != own && any_has(command, text) && !any_has(command, std::string("$") + text))
      return text;
  }
  return {};
}

}  // namespace

void put_id(std::vector<std::string>& command, std::string_view placeholder, std::string_view id) {
  for (std::string& word : std::span(command).subspan(1)) {
    for (std::size_t at = 0; (at = word.find(placeholder, at)) != word.npos; at += id.size())
      word.replace(at, placeholder.size(), id);
  }
}

bool id_becomes_flag(const std::vector<std::string>& command, std::string_view placeholder,
                     std::string_view id) {
  if (placeholder.empty() || !id.starts_with('-')) return false;
  bool has_shell = false;
  for (std::size_t i = 1; i < command.size(); ++i) {
    const std::string& word = command[i];
    has_shell = has_shell || interpreter_at(command, i - 1) == &kInterpreters[0];
    // An earlier "--" may belong to a wrapper, such as `conclave lock NAME --`.
    if (word.starts_with(placeholder)) return command[i - 1] != "--";
    if (has_shell && word.starts_with('-') && !word.starts_with("--") && word.contains('c')) break;
  }
  return false;
}

Result<void> check_placeholder(const std::vector<std::string>& command,
                               const std::optional<std::string>& placeholder) {
  const auto refusal = [](const std::string& text) {
    return Error{Errc::invalid_argument, printable(text)};
  };
  const std::string braces = unreplaced_braces(command, placeholder.value_or(""));
  // If COMMAND uses CONCLAVE_TASK_*, its braces probably mean something else, such as JSON.
  if (!placeholder && (braces.empty() || any_has(command, "CONCLAVE_TASK_"))) return {};
  // Only -I @ID@ declares that braces are plain text. Otherwise they may be a mistake.
  const bool keeps_braces = placeholder == "@ID@" && !braces.empty();
  if (!placeholder || (!keeps_braces && !braces.empty() && braces != "{}")) {
    return refusal("nothing replaces " + braces +
                   " in COMMAND; for the task's id, write {} and add -I {}; to keep the braces, "
                   "give -I @ID@");
  }
  if (placeholder->empty()) return refusal("--placeholder must not be empty");
  const std::string word = placeholder == "{}" ? *placeholder : shell_word(*placeholder);
  if (!keeps_braces && !any_has(Words(command).subspan(1), *placeholder))
    return refusal("no argument of COMMAND has the placeholder " + word);
  // The interpreter may follow another program, such as nice or env.
  for (std::size_t i = 0; i < command.size(); ++i) {
    const Interpreter* const interpreter = interpreter_at(command, i);
    const bool is_remote = interpreter && interpreter->code_flags.empty();
    if (is_remote && any_has(Words(command).first(i), "rsync")) continue;  // as in rsync -e ssh
    const auto has_in = is_remote ? has_in_remote_code : has_in_code;
    if (!interpreter || !has_in(Words(command).subspan(i + 1), *interpreter, *placeholder))
      continue;
    return refusal(std::string(word)
                       .append(" is inside the code that ")
                       .append(command[i])
                       .append(" runs, where an id would become code; pass it as an argument, ")
                       .append(is_remote ? "quoted as in bash -c 'ssh HOST … \"${1@Q}\"' bash "
                                         : "as in sh -c '… \"$1\"' sh ")
                       .append(word));
  }
  return {};
}

}  // namespace conclave::runner
