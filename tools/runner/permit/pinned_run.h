#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/runner/permit/permit_files.h"
#include "conclave/runner/run_end.h"
#include "conclave/semaphore/entries.h"

namespace conclave::runner {

// A host's record of a semaphore's permit that is pinned to it. It has all that is needed to write
// the permit back to a store that has lost it.
struct PinnedRun {
  std::string name{};  // of the semaphore
  // Until the permit has been seen in the store, it has only `id` and `pin`.
  semaphore::Holder holder{};
  std::string limit{};                // the value of the limit's key, as last seen
  std::optional<RunResult> result{};  // the run has ended, and the store may not know yet
  std::string endpoints{};            // of the store, separated by commas

  PermitFiles files(Disk& disk) const;
  // The saved run with this one's name, id and machine id, and with one of its endpoints or,
  // failing that, with its token. Errors: io; corrupt: a file that may be that run is damaged.
  Result<std::optional<PinnedRun>> find_on(Disk& disk) const;

  std::string encode() const;
  // nullopt: the text is damaged.
  static std::optional<PinnedRun> decode(std::string_view text);
};

}  // namespace conclave::runner
