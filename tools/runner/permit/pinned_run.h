#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/runner/permit/permit_files.h"
#include "conclave/runner/run_end.h"
#include "conclave/semaphore/entries.h"

namespace conclave::runner {

// A host's local record of a semaphore permit that is pinned to the host. The record has everything
// that is needed to write the permit back to a store that has lost it.
struct PinnedRun {
  std::string name{};  // the semaphore's name
  // Only `id` and `pin` are set until the permit has been read from the store.
  semaphore::Holder holder{};
  std::string limit{};                // the semaphore's encoded limit, as last read
  std::optional<RunResult> result{};  // how the run ended, which the store may not know yet
  std::string endpoints{};            // the cluster's endpoints, separated by commas

  PermitFiles files(Disk& disk) const;
  // Finds the saved run that has this run's name, id and machine id, and that also shares an
  // endpoint or the pin's token with this run. Errors: io, or corrupt if a file is damaged.
  Result<std::optional<PinnedRun>> find_on(Disk& disk) const;

  std::string encode() const;
  static std::optional<PinnedRun> decode(std::string_view text);
};

}  // namespace conclave::runner
