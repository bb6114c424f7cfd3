#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/session/fence.h"
#include "conclave/session/queue.h"

namespace conclave {

// A run of a job, as the store remembers it.
struct JobRun {
  enum class State : std::uint8_t {
    running,
    succeeded,
    failed,
    died,  // it lost its lock before it recorded how it ended
  };
  std::int64_t number = 0;   // counts the runs of the job, from 1
  std::int64_t tick_ms = 0;  // when the first machine asked at its tick, in milliseconds since 1970
  // The tick's nominal time, which identifies it: at least one period after the previous tick's.
  std::int64_t regular_ms = 0;
  std::int64_t attempt = 1;  // counts the runs at this tick
  State state = State::running;
  int status = 0;                        // as given to ActiveRun::finish()
  std::chrono::milliseconds duration{};  // while running: our wall clock minus its start time
  HolderInfo info{};                     // who runs it; since_ms: when it began
  Guard lock{};                          // guards the lock that the run holds
  // The later ticks at which machines asked while this run lasted, and the time of the last one.
  std::int64_t left_out = 0;
  std::int64_t left_out_ms = 0;
  std::int64_t every_ms = 0;     // the period; 0: a release before 0.5 has written the run
  std::string terminated{};      // as given to ActiveRun::note_terminated()
  std::string command_digest{};  // as in OnceOptions; empty: not known
};

// The state of a tick for a machine that asks whether to run the job.
enum class TickState : std::uint8_t {
  due,        // no run at this tick has succeeded, and none is under way
  under_way,  // another machine runs it
  left_out,   // another machine still runs it for an earlier tick
  done,
  given_up,  // as many runs as OnceOptions::attempts allows have failed or died
};

// A job and its last runs, the newest first.
struct Job {
  std::string name{};
  std::vector<JobRun> runs{};
};

// Jobs at one revision, by name.
struct JobList {
  std::int64_t revision = 0;
  std::vector<Job> jobs{};
};

}  // namespace conclave
