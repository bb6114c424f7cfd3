#pragma once

#include <string>

#include "conclave/once/job.h"
#include "conclave/once/once.h"

namespace conclave::cli {

// Says why the job does not run here: "report is done: web-3:4711 (report.sh) ran it in 12 s".
std::string not_here_text(const std::string& name, const TickAnswer& answer);
// If the run replaces a later regular one, says which; "" if it is on time.
std::string early_text(const std::string& name, const JobRun& run);
// A line for each job and one for each of its runs. `name`: the job that was asked for, or empty.
std::string jobs_text(const std::string& name, const JobList& list);
std::string jobs_json(const JobList& list);

}  // namespace conclave::cli
