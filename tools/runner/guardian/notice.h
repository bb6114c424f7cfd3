#pragma once

#include <string>
#include <string_view>

namespace conclave {

// Lines on standard error from a process that must go on although nobody reads them: a pipe may be
// full, a terminal stopped by ^S. Both functions drop what they cannot write in time.

// Waits up to a second for room. It may still block if another process takes that room first, so it
// is for the keeper, whose command the guardian ends in any case. Threads: any.
void try_to_tell(std::string_view line);

// try_to_tell() with the program's name before the text.
void remark(const std::string& text);
// After each later remark(), prints what `explain` returns for it, unless that is empty.
// Call it before any thread starts.
void explain_remarks_with(std::string (*explain)(const std::string& remark));

// Returns within 20 ms. Only for a process with one thread that blocks SIGALRM and has no other use
// for it.
void tell_in_passing(std::string_view line);

}  // namespace conclave
