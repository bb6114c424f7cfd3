#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/informer.h"

namespace conclave::console {

// What the command reads from the store for `conclave status` and for shell completion. All block.

// Reads everything once. If the store does not answer, the model has that error and what the
// members have said. Errors: permission_denied.
Result<std::unique_ptr<Model>> read_status(Client& client, const InformerOptions& options);

// Calls `format` with the current model five times a second, and `show` with each text that is not
// empty, until a stop is requested or `show` returns false. Errors: permission_denied.
Result<void> watch_status(Client& client, const InformerOptions& options,
                          const std::stop_token& stop,
                          const std::function<std::string(const Model&)>& format,
                          const std::function<bool(const std::string&)>& show);

// The names of those of a recipe's items that the user may read. Errors: those of a read.
Result<std::vector<std::string>> read_visible_names(Client& client, const summary::Recipe& recipe);

// The same within a time. After timed_out, the reads go on in a thread that cannot be
// stopped, so the process must end with std::_Exit(). Errors: also those of a read.
Result<std::vector<std::string>> read_item_names(Client client, const summary::Recipe& recipe,
                                                 Duration timeout);
// In the same way, the problems that can be silenced, or with `of_silences` those that are.
Result<std::vector<ProblemId>> read_problem_ids(Client client, bool of_silences, Duration timeout);

}  // namespace conclave::console
