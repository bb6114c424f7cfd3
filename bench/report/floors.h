#pragma once

#include <span>
#include <string>

namespace conclave::bench {

// A promise about this server's speed, checked against the medians of a row.
struct Floor {
  enum class Kind {
    times_better,   // than the newest etcd, at least
    ours_at_most,   // regardless of etcd
    ours_at_least,  // for a ratio that the workload has worked out itself
  };

  const char* row;  // if it ends in '/', all rows that begin so
  const char* metric;
  Kind kind;
  double bound;
  bool is_binding = false;  // a miss fails the run
};

std::span<const Floor> all_floors();

enum class Verdict { none, met, missed };

// The floor of a metric, if it has one. `ratio` is how many times better than the newest etcd it
// is; 0 if etcd was not run, and then the floor is neither met nor missed.
const Floor* find_floor(const std::string& row, const std::string& metric);
Verdict judge(const Floor& floor, double ours, double ratio);
// ">= 1.5x", "<= 2"
std::string text_of(const Floor& floor);

}  // namespace conclave::bench
