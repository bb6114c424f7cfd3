#pragma once

#include <string>

#include "conclave/once/job.h"

namespace conclave::cli {

// A line for each job and one for each of its runs. `name`: the job that was asked for, or empty.
std::string jobs_text(const std::string& name, const JobList& list);
std::string jobs_json(const JobList& list);

}  // namespace conclave::cli
