#pragma once

#include <string>

#include "conclave/base/result.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/following/missing_report.h"

namespace conclave::cli {

// The texts that `conclave discover` and `conclave services` print. Pure functions.

// Every line of these texts, the last one included, ends with "\n".

// `format`: simple, table, json, or addr, which prints only the addresses of the instances that get
// requests. `missing`: instances that `view` lacks, but that bridges still hand out.
Result<std::string> instances_text(const std::string& format, const std::string& service,
                                   const DirectoryView& view, const DirectoryStatus& status,
                                   const registry::MissingAddresses& missing = {});
// `format`: simple, table or json.
Result<std::string> services_text(const std::string& format, const DirectoryView& view,
                                  const DirectoryStatus& status);

}  // namespace conclave::cli
