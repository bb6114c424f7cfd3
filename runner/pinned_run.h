#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/runner/run_end.h"
#include "conclave/semaphore/entries.h"

namespace conclave::runner {

// What a machine knows of a permit that is pinned to it: enough to put it back into a store that
// has lost it.
struct PinnedRun {
  std::string name{};  // of the semaphore
  // Until the permit has been seen in the store, it has only `id` and `pin`.
  semaphore::Holder holder{};
  std::string limit{};                // the value of the limit's key, as last seen
  std::optional<RunResult> result{};  // the run has ended, and the store may not know yet
  std::string endpoints{};            // of the store, separated by commas

  std::string encode() const;
  // nullopt: the text has another form.
  static std::optional<PinnedRun> decode(std::string_view text);
};

}  // namespace conclave::runner
