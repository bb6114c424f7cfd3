#pragma once

#include <stop_token>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/outage_report.h"

namespace conclave::cli {

// The directory options for which all these verbs have flags.
inline DirectoryOptions directory_options(const Arguments& arguments) {
  DirectoryOptions options;
  options.open_timeout = arguments.duration("command-timeout");
  if (arguments.has("copy")) options.copy = arguments.text("copy");
  return options;
}

inline Result<Directory> open_patiently(Store& store, DirectoryOptions options,
                                        const std::stop_token& stop) {
  return conclave::open_patiently(store, std::move(options), say, stop);
}

struct AbsenceWatch : OutageWatch {
  explicit AbsenceWatch(const Directory& directory) : OutageWatch(directory, say) {}
};
using StoreAbsence = OutageReport;

}  // namespace conclave::cli
