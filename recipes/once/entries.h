#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/once/job.h"
#include "conclave/once/tick.h"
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
  std::string lock{};  // the name of the Mutex
  std::string runs{};  // "…/run/"

  std::string run(std::int64_t number) const;
  std::string asks(std::int64_t number) const;
};

std::string name_of(JobRun::State state);
std::string encode(const JobRun& run);
// Returns nullopt if the key is not a run's or its value is malformed. A run with no recorded end
// decodes as `running`; check its lock to learn whether it has died.
std::optional<JobRun> decode(const KeyValue& kv);

std::string encode(const LaterAsks& later);
// What cannot be read counts as 0.
LaterAsks decode_asks(std::string_view value);

// The newest run of a job, if it has had one, with its key.
struct Newest {
  std::optional<JobRun> run{};
  KeyValue stored{};
  LaterAsks later{};
  std::int64_t later_revision = 0;  // of their key; 0: there is none
};

// Builds a JobList from all keys of one or more jobs, and skips runs with malformed values.
// `now_ms` is the wall-clock time.
JobList job_list(const GetResult& read, std::int64_t now_ms);

}  // namespace conclave::once
