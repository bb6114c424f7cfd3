#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/informer.h"

namespace conclave::console {

// The blocking reads behind `conclave status` and shell completion.

// Reads the whole model once. If the store is unreachable, the model contains that error and
// whatever the members reported. The call itself fails only with permission_denied.
Result<std::unique_ptr<Model>> read_status(Client& client, const InformerOptions& options);

// Calls `format` five times a second, and passes its result to `show` unless it is empty. Returns
// on a stop request, or when `show` returns false. Fails with permission_denied without a login.
Result<void> watch_status(Client& client, const InformerOptions& options,
                          const std::stop_token& stop,
                          const std::function<std::string(const Model&)>& format,
                          const std::function<bool(const std::string&)>& show);

// Returns the names of the recipe's items that the user may read, or the error of a failed read.
Result<std::vector<std::string>> read_visible_names(Client& client, const summary::Recipe& recipe);

// Like read_visible_names(), but fails with timed_out after `timeout`. The reads then continue in a
// thread that cannot be stopped, so the process must exit with std::_Exit().
Result<std::vector<std::string>> read_item_names(Client client, const summary::Recipe& recipe,
                                                 Duration timeout);
// Returns the problems that can be silenced or, if `of_silences` is true, those that are silenced.
// `timeout` works as in read_item_names().
Result<std::vector<ProblemId>> read_problem_ids(Client client, bool of_silences, Duration timeout);

}  // namespace conclave::console
