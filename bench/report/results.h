#pragma once

#include <string>
#include <vector>

#include "conclave/bench/machine.h"
#include "conclave/bench/report/floors.h"
#include "conclave/bench/report/statistics.h"
#include "conclave/bench/workload.h"

namespace conclave::bench {

// The values of all repetitions: one series for each metric of each row, in the order of their
// first appearance.
struct Series {
  std::string row;
  std::string title;
  std::string metric;
  std::string unit;
  Better better = Better::higher;
  bool is_context = false;
  std::vector<std::vector<double>> values;  // by server, then by repetition
};

class Results {
 public:
  explicit Results(std::size_t servers) : servers_(servers) {}

  void add(std::size_t server, const Row& row);
  // `text`: which workload failed on which server, and why. It is printed with the tables.
  void add_failure(std::string text) { failures_.push_back(std::move(text)); }

  const std::vector<Series>& series() const { return series_; }
  const std::vector<std::string>& failures() const { return failures_; }

 private:
  std::size_t servers_;
  std::vector<Series> series_;
  std::vector<std::string> failures_;
};

// A line of the tables: the summary of one series.
struct Line {
  const Series* series = nullptr;
  std::vector<Spread> spreads;  // by server
  std::vector<double> ratios;  // times better than each of the others; 0 if they cannot be compared
  const Floor* floor = nullptr;  // checked against the first of the other servers
  Verdict verdict = Verdict::none;
};

std::vector<Line> condense(const Results& results);

// Why the run fails: the workloads that have failed, and the binding floors that are missed.
std::vector<std::string> all_failures(const Results& results);

}  // namespace conclave::bench
