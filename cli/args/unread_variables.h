#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// etcdctl's variables for reaching a store, such as ETCDCTL_ENDPOINTS, are not read: a script that
// has them set for another cluster must not take its locks there. But who expects them to count
// should learn why the store cannot be reached.
struct UnreadVariables {
  std::string sentence{};  // empty: none is set to something else than what is used
  std::vector<std::string> endpoints{};

  // Whether the message tells of trouble with reaching the store.
  bool may_explain(std::string_view message) const;
};

UnreadVariables unread_variables(const Arguments& arguments, const Environment& environment);

}  // namespace conclave::cli
