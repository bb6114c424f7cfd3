#pragma once

#include <optional>
#include <string>

// These functions check in advance that a hook can start, so that no failover finds a broken hook.
namespace conclave::runner {

struct HookFile {
  std::string hook{};  // the hook's name, such as "on-demote"
  std::string path{};  // the hook's program, which is looked up in PATH if it has no slash
};

bool is_executable_file(const std::string& path);
// Returns the program that a command such as "./demote.sh now" runs, or nullopt if that is unclear.
std::optional<std::string> program_of(const std::string& line);

// Returns why `program` cannot start, such as "has Windows line ends (CRLF)", or else "".
std::string why_cannot_start(const std::string& program);
// Describes a byte order mark or CRLF line ends in a script that still starts, or returns "".
std::string why_may_misbehave(const std::string& path);
// Explains what is wrong with `program` where the system's "No such file or directory" would
// mislead. It covers a flawed executable file, a file in the current directory that is named
// without "./", and shell syntax. Returns "" in all other cases.
std::string flaw_of_script(const std::string& program);

}  // namespace conclave::runner
