#include "conclave/runner/tasks/placeholder.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include "conclave/base/text/display.h"

namespace conclave::runner {
namespace {

using Words = std::span<const std::string>;

// Programs that run an argument as code. The names are without a version, such as the 3 of python3.
struct Interpreter {
  std::string_view names;       // each between blanks
  std::string_view code_flags;  // after one of these letters, the next operand is the code
  std::string_view with_value;  // the letters of flags that take the next word
  int leading_operands;         // such as the user of su
};
constexpr Interpreter kInterpreters[] = {
    {" sh ash bash csh dash fish ksh mksh rbash tcsh yash zsh ", "c", "oO", 0},
    {" su runuser flock ", "c", "EgGsw", 1},
    {" python ", "c", "WX", 0},
    {" perl ruby node ", "eE", "I", 0},
};
constexpr std::string_view kLongFlagsWithValue =
    " --rcfile --init-file --timeout --wait --conflict-exit-code --shell --group ";

const Interpreter* interpreter_named(std::string_view program) {
  program.remove_prefix(program.rfind('/') + 1);
  const std::string name =
      " " + std::string(program.substr(0, program.find_first_of("0123456789"))) + " ";
  const auto* const found = std::ranges::find_if(
      kInterpreters, [&](const Interpreter& each) { return each.names.find(name) != name.npos; });
  return found != std::end(kInterpreters) ? found : nullptr;
}

// Whether the placeholder is in the code that the interpreter runs, or in one of its own flags.
bool has_in_code(Words arguments, const Interpreter& interpreter, std::string_view placeholder) {
  bool has_code_flag = false;
  int operands = 0;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    const bool is_flag = word.starts_with('-') || word.starts_with('+');
    if ((is_flag || has_code_flag) && word.find(placeholder) != word.npos) return true;
    if (!is_flag) {
      if (has_code_flag || ++operands > interpreter.leading_operands) return false;
    } else if (word.starts_with("--")) {
      has_code_flag = has_code_flag || word == "--command" || word == "--eval";
      if (kLongFlagsWithValue.find(" " + word + " ") != word.npos) ++i;
    } else if (interpreter.names == " python " && word.starts_with("-m")) {
      return false;
    } else {
      has_code_flag = has_code_flag || word.find_first_of(interpreter.code_flags) != word.npos;
      if (interpreter.with_value.find(word.back()) != word.npos) ++i;
    }
  }
  return false;
}

bool any_has(Words words, std::string_view text) {
  return std::ranges::any_of(
      words, [text](const std::string& word) { return word.find(text) != word.npos; });
}

}  // namespace

void put_id(std::vector<std::string>& command, std::string_view placeholder, std::string_view id) {
  for (std::string& word : std::span(command).subspan(1)) {
    for (std::size_t at = 0; (at = word.find(placeholder, at)) != word.npos; at += id.size())
      word.replace(at, placeholder.size(), id);
  }
}

Result<void> check_placeholder(const std::vector<std::string>& command,
                               const std::string& placeholder) {
  const auto refusal = [](const std::string& text) {
    return Error{Errc::invalid_argument, printable(text)};
  };
  if (placeholder.empty()) return refusal("--placeholder must not be empty");
  const std::string word = placeholder == "{}" ? placeholder : shell_word(placeholder);
  if (!any_has(Words(command).subspan(1), placeholder))
    return refusal("no argument of COMMAND has the placeholder " + word);
  // The interpreter may follow another program, such as nice or env.
  for (std::size_t i = 0; i < command.size(); ++i) {
    const Interpreter* const interpreter = interpreter_named(command[i]);
    if (!interpreter || !has_in_code(Words(command).subspan(i + 1), *interpreter, placeholder))
      continue;
    return refusal(std::string(word)
                       .append(" is inside the code that ")
                       .append(command[i])
                       .append(" runs, where an id would become code; pass it as an argument, ")
                       .append("as in sh -c '… \"$1\"' sh ")
                       .append(word));
  }
  return {};
}

std::string warning_of_braces(const std::vector<std::string>& command,
                              const std::string& placeholder) {
  // Whoever reads the task's variables means something else by the braces, such as JSON.
  if (placeholder.empty() && any_has(command, "CONCLAVE_TASK_")) return {};
  if (placeholder.empty() && any_has(command, "{}"))
    return "warning: COMMAND gets {} as it is; to put the task's id there, add -I {}";
  for (const std::string_view other : {"{.}", "{/}", "{//}", "{/.}", "{#}", "{%}"}) {
    // In a shell, ${#} counts the arguments.
    if (other == placeholder || !any_has(command, other) ||
        any_has(command, "$" + std::string(other)))
      continue;
    return "warning: COMMAND gets " + std::string(other) +
           " as it is; only the text after -I is replaced, by the whole id";
  }
  return {};
}

}  // namespace conclave::runner
