#pragma once

#include <optional>
#include <string>

// Finds out ahead of time whether a hook could start, so that a failover is not the first to try.
namespace conclave::runner {

struct HookFile {
  std::string hook{};  // "on-demote"
  std::string path{};  // without a slash, it is looked up in PATH
};

// The program that a shell line such as "./demote.sh now" runs. nullopt if only a shell can tell.
std::optional<std::string> program_of(const std::string& line);

// Why the program certainly cannot start, as "has Windows line ends (CRLF)". Empty: it may start.
std::string why_cannot_start(const std::string& program);
// What a Windows editor has done to a script that starts all the same. Empty: nothing.
std::string why_may_misbehave(const std::string& path);
// Either of the two, but only where the system's "No such file or directory" would mislead: for an
// executable file, for a file of this folder that lacks its "./", and for a shell's own words.
std::string flaw_of_script(const std::string& program);

}  // namespace conclave::runner
