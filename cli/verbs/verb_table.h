#pragma once

#include <span>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// Each folder of verbs has a table of such rows, which a function of its own returns, as in
// lock/lock_verbs.cc. verb_table.cc lists these functions, by job.
struct VerbRow {
  Verb verb;
  int (*run)(const Invocation&);
};

// In the order of --help.
std::span<const Verb> all_verbs();

// Carries out what the arguments ask for and returns the exit status.
int run_verb(const Invocation& invocation);

}  // namespace conclave::cli
