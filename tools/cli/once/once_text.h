#pragma once

#include <string>

#include "conclave/once/job.h"

namespace conclave::cli {

// Formats one line per job and one per run. `name` is the requested job, or empty for all jobs.
std::string jobs_text(const std::string& name, const JobList& list);
std::string jobs_json(const JobList& list);

}  // namespace conclave::cli
