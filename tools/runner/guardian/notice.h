#pragma once

#include <string>
#include <string_view>

namespace conclave {

// These functions write to stderr from a process that must keep running even if nobody reads it, as
// when a pipe is full or ^S has stopped the terminal. They drop what they cannot write in time.

// Writes `line` if stderr becomes writable within a second. It can still block if another process
// fills the pipe first, so a guardian must use tell_in_passing() instead. Any thread may call it.
void try_to_tell(std::string_view line);

// Like try_to_tell(), but prefixes the text with "conclave: ".
void remark(const std::string& text);
// Registers a callback that can add an explanation to each later remark(). An empty result adds
// nothing. Call this before any thread starts.
void explain_remarks_with(std::string (*explain)(const std::string& remark));

// Writes `line`, and returns within 20 ms. The process must be single-threaded, must block SIGALRM,
// and must not use that signal for anything else.
void tell_in_passing(std::string_view line);

}  // namespace conclave
