#pragma once

#include <span>
#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Overwrites the passwords in argv, because every user of the host can see them in the process
// list. `arguments` must be the parsed `words`, and must name a verb. It keeps its own copies.
void hide_passwords(const Arguments& arguments, std::span<char* const> words);

// Reads a file of up to 64 KiB; "-" is standard input. If the file cannot be opened, this falls
// back to the copy in shared memory (password_copy.h). Errors: io, with the path.
Result<std::string> read_password_file(const std::string& path);

// Puts the password into a file that exists only in this process's memory, and returns a path below
// /proc by which processes of the same user can read it until this one ends. Empty if that fails.
std::string keep_password_in_memory(const std::string& password);

}  // namespace conclave::cli
