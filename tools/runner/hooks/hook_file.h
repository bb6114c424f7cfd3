#pragma once

#include <optional>
#include <string>

// These functions check early that a hook can start, so that a failover is not the first test.
namespace conclave::runner {

struct HookFile {
  std::string hook{};  // the hook's name, such as "on-demote"
  std::string path{};  // a path without a slash is looked up in PATH
};

// Returns the program that a command such as "./demote.sh now" runs, or nullopt if that is unclear.
std::optional<std::string> program_of(const std::string& line);

// Returns why the program cannot start, such as "has Windows line ends (CRLF)", or "" if it may.
std::string why_cannot_start(const std::string& program);
// Describes a byte order mark or CRLF line ends in a script that still starts, or returns "".
std::string why_may_misbehave(const std::string& path);
// Like why_cannot_start() and why_may_misbehave(), but reports a flaw only where the system's "No
// such file or directory" would mislead. That is the case for an executable file, for a file in the
// current directory that is named without "./", and for shell syntax or builtins.
std::string flaw_of_script(const std::string& program);

}  // namespace conclave::runner
