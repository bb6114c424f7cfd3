#pragma once

#include <span>
#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Overwrites the passwords in the words of the command line, since every user of the machine can
// see these in the list of processes. `arguments` must have been parsed before, and must name a
// verb; they keep the passwords.
void hide_passwords(const Arguments& arguments, std::span<char* const> words);

// The bytes of a file of 64 KiB at most; "-" is standard input. If the file cannot be opened, its
// copy is taken, should there be one (password_copy.h). Errors: io, with the path.
Result<std::string> read_password_file(const std::string& path);

// Puts the password into a file that exists only in this process's memory, and returns a path below
// /proc by which processes of the same user can read it until this one ends. Empty if that fails.
std::string keep_password_in_memory(const std::string& password);

}  // namespace conclave::cli
