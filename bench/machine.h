#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include <sys/types.h>

namespace conclave::bench {

struct Machine {
  std::string processor;
  int cores = 0;
  std::string kernel;
  double memory_gib = 0;
  double load_1m = 0;  // processes that wanted to run in the last minute, before we began
  std::string filesystem;
  double sync_us = 0;
};

// `directory` is where the servers will keep their data.
Machine describe_machine(const std::filesystem::path& directory);

// The median time of a small write and its fdatasync(), to a file in `directory`; 0 if it
// cannot be written.
double measure_sync_us(const std::filesystem::path& directory);

// Returns a sentence on why measurements would be unreliable now; "" if there is no known reason.
std::string machine_warning(const Machine& machine);

// To be called before a measurement: writes all cached data of the machine to its disks, so that
// this does not happen meanwhile, and gives running processes a little time to end. Blocks for 0.5
// to 10 s.
void settle_machine();

// Memory of a process; all zero if it has ended.
struct Memory {
  double resident_mib = 0;
  double anonymous_mib = 0;  // without mapped files, which the kernel can drop at any time
};
Memory memory_of(pid_t pid);

// Processor time since the start: of a process with all its threads, also those that have ended,
// and of the whole machine.
double process_cpu_seconds(pid_t pid);
double own_cpu_seconds();
double machine_cpu_seconds();

struct Usage {
  double seconds = 0;
  double server_cpu_seconds = 0;  // of all members
  double client_cpu_seconds = 0;
  double others_cpu_seconds = 0;  // of the kernel and all other processes
};

// Measures from its construction until stop().
class UsageMeter {
 public:
  // `servers`: their processes, which must run until stop().
  explicit UsageMeter(std::vector<pid_t> servers);
  Usage stop() const;

 private:
  double servers_cpu_seconds() const;

  std::vector<pid_t> servers_;
  std::int64_t start_ns_;
  double servers_start_;
  double client_start_;
  double machine_start_;
};

}  // namespace conclave::bench
