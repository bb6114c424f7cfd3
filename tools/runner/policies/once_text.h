#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "conclave/once/once.h"

namespace conclave::runner {

// "120 ms", "12 s", "3 min 40 s", "2 h 5 min"
std::string length_text(std::chrono::milliseconds length);
// In the local time zone.
std::string time_text(std::int64_t since_1970_ms);
// Says why the job does not run here: "report is done: web-3:4711 (report.sh) ran it in 12 s".
std::string not_here_text(const std::string& name, const TickAnswer& answer);
// The error for a start whose name stands for another command.
std::string other_job_text(const std::string& name);
// If the run replaces a later regular one, says which; "" if it is on time.
std::string early_text(const std::string& name, const JobRun& run);

}  // namespace conclave::runner
