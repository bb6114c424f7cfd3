#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/once/job.h"
#include "conclave/once/tick.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_roots.h"
#include "conclave/store/types.h"

namespace conclave::once {

// The keys of a job and their values. KEYS.md describes each key.
//
// No key begins with "NAME/", so a job does not interfere with a lock that has the same name.

inline constexpr std::int64_t kKeptRuns = 20;

struct Keys {
  explicit Keys(std::string_view name);

  std::string root{};
  std::string lock{};     // the name of the Mutex
  std::string runs{};     // "…/run/"
  std::string skipped{};  // "…/skipped/"

  std::string run(std::int64_t number) const;
  std::string asks(std::int64_t number) const;
  // The prefix of the hosts' keys in the tick whose first run has that number.
  std::string starts(std::int64_t number) const;
};

std::string name_of(JobRun::State state);
std::string encode(const JobRun& run);
// Returns nullopt if the key is not a run's or its value is malformed. A run with no recorded end
// decodes as `running`; check its lock to learn whether it has died.
std::optional<JobRun> decode(const KeyValue& kv);

// A machine began no run, because of a run that had another period.
struct SkippedStart {
  HolderInfo info{};  // since_ms: when it asked
  std::int64_t every_ms = 0;
  std::int64_t run_every_ms = 0;
  std::int64_t run_number = 0;

  void describe(session::FieldCodec& codec);
};
std::string encode(const SkippedStart& start);
// A number that cannot be read counts as 0.
SkippedStart decode_skipped(std::string_view value);
// Whether `run` is known to have another period than `every_ms`.
inline bool has_other_period(const JobRun& run, std::int64_t every_ms) {
  return run.every_ms != 0 && run.every_ms != every_ms;
}
// Says what has happened and what to do, to follow the job's name.
std::string skipped_text(const SkippedStart& start);

// The newest run of a job, if it has had one, with its key.
struct Newest {
  std::optional<JobRun> run{};
  KeyValue stored{};
  LaterAsks later{};
  std::int64_t later_revision = 0;  // of their key; 0: there is none
  LeaseId holder_lease = 0;         // of the run's lock, once that was found held
};

// Builds a JobList from all keys of one or more jobs, and skips runs with malformed values.
// `now_ms` is the wall-clock time.
JobList job_list(const GetResult& read, std::int64_t now_ms);

}  // namespace conclave::once
