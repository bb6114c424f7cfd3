#pragma once

#include <string>
#include <vector>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// etcdctl's variables, such as ETCDCTL_ENDPOINTS, are not read: a script that
// has them set for another cluster must not take its locks there. But who expects them to count
// should learn why the store cannot be reached.
//
// Returns a sentence that names them; empty if none is set to something else than what is used.
std::string unread_variables(const Arguments& arguments, const Environment& environment);

// A warning if the settings file has a namespace that this command, or its COMMAND, unexpectedly
// does not share. The two would take different locks under one name.
std::vector<std::string> namespace_warnings(const Arguments& arguments,
                                            const Environment& environment);

// Warnings for a command that will use the default address although the environment seems to name a
// cluster. A server at the default address would grant locks that this cluster knows nothing of.
// For a command that has endpoints, it returns namespace_warnings().
std::vector<std::string> default_address_warnings(const Arguments& arguments,
                                                  const Environment& environment);

}  // namespace conclave::cli
