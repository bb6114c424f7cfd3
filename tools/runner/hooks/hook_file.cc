#include "conclave/runner/hooks/hook_file.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string_view>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"

namespace conclave::runner {
namespace {

// Takes one word as the kernel parses a "#!" line, where a carriage return is not white space.
std::string take_word(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  const std::string_view word = text.substr(0, text.find_first_of(" \t"));
  text.remove_prefix(word.size());
  return std::string(word);
}

// Returns the program's full path, or "" if it is not in PATH.
std::string found_in_path(const std::string& program) {
  if (program.contains('/')) return program;
  const char* const set = ::secure_getenv("PATH");
  for (const std::string_view folder : split_at(
           set != nullptr ? set : "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
           ':')) {
    std::string path = std::string(folder.empty() ? "." : folder) + "/" + program;
    if (is_executable_file(path)) return path;
  }
  return {};
}

// Suggests what the user may have meant by a program that does not exist, or returns "".
std::string advice_for_missing(const std::string& program) {
  struct stat status {};
  if (::stat(program.c_str(), &status) == 0 && S_ISREG(status.st_mode)) {
    return "; did you mean " + printable(shell_word("./" + program)) + "?";
  }
  const bool is_shell =
      program.starts_with('~') || program.find_first_of(" \t\n=|&;<>$`(*") != program.npos;
  return is_shell ? "; to run a shell line, write -- sh -c 'LINE'" : "";
}

// Returns "" if the file is unreadable. A binary need not be readable, so this is not an error.
std::string first_line_of(const std::string& path) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  char bytes[256];
  const ssize_t size = ::read(file.get(), bytes, sizeof(bytes));
  std::string_view text(bytes, static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  return std::string(take_until(text, '\n'));
}

std::string why_interpreter_cannot_start(std::string_view line) {
  const bool has_crlf = line.ends_with('\r');
  std::string interpreter = take_word(line);
  if (interpreter.empty()) return {};
  bool is_found = is_executable_file(interpreter);
  if (is_found && interpreter.ends_with("/env")) {
    interpreter = take_word(line);
    // If `env` is given options or variables, we cannot tell which program it will run.
    if (interpreter.empty() || interpreter[0] == '-' || interpreter.contains('=')) return {};
    is_found = is_executable_file(found_in_path(interpreter));
  }
  // Perl and Python accept a carriage return after their options, but a shell does not.
  if (has_crlf && (interpreter.ends_with('\r') || interpreter.ends_with("sh"))) {
    return "has Windows line ends (CRLF)";
  }
  return is_found ? "" : "needs the interpreter " + printable(interpreter) + ", which is missing";
}

}  // namespace

bool is_executable_file(const std::string& path) {
  struct stat status {};
  return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode) &&
         ::access(path.c_str(), X_OK) == 0;
}

std::optional<std::string> program_of(const std::string& line) {
  std::string_view rest = trimmed(line);
  if (rest.find_first_of(";&|\n") != rest.npos) return std::nullopt;
  std::string word = take_word(rest);
  if (word == "exec") word = take_word(rest);
  if (word.find_first_of("$`'\"\\=<>(){}[]*?~#!") != word.npos) return std::nullopt;
  // A word without a dot or a slash may be a shell builtin.
  if (word == "." || word.find_first_of("./") == word.npos) return std::nullopt;
  return word;
}

std::string why_cannot_start(const std::string& program) {
  const std::string path = found_in_path(program);
  if (path.empty()) return "is not in PATH" + advice_for_missing(program);
  if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT)
    return "does not exist" + advice_for_missing(program);
  if (!is_executable_file(path)) return "is not an executable file";
  const std::string line = first_line_of(path);
  return line.starts_with("#!") ? why_interpreter_cannot_start(std::string_view(line).substr(2))
                                : "";
}

// If a file does not begin with "#!", the shell runs it as a shell script.
std::string why_may_misbehave(const std::string& path) {
  const std::string line = first_line_of(path);
  if (line.starts_with("\xef\xbb\xbf")) return "begins with a byte order mark, so /bin/sh runs it";
  const bool is_shell_text = !line.starts_with("#!") && !line.contains('\0');
  return is_shell_text && line.ends_with('\r')
             ? "has Windows line ends (CRLF), which the shell takes for a part of each line"
             : "";
}

std::string flaw_of_script(const std::string& program) {
  const std::string path = found_in_path(program);
  if (::access(path.c_str(), F_OK) != 0 && !advice_for_missing(program).empty())
    return why_cannot_start(program);
  if (!is_executable_file(path)) return {};
  const std::string why = why_cannot_start(path);
  return why.empty() ? why_may_misbehave(path) : why;
}

}  // namespace conclave::runner
