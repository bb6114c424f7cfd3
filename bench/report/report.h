#pragma once

#include <string>
#include <vector>

#include "conclave/bench/parameters.h"
#include "conclave/bench/report/results.h"

namespace conclave::bench {

// The conditions of a run, printed above its figures, so that others can judge and repeat them.
struct Preface {
  Machine machine;
  std::string warning;
  std::vector<std::string> servers;   // names, ours first
  std::vector<std::string> programs;  // their paths
  std::int64_t repetitions = 0;
  std::string started;  // UTC
  Parameters parameters{};
};

std::string table_text(const Preface& preface, const Results& results);
std::string markdown(const Preface& preface, const Results& results);
// The value of every repetition.
std::string csv(const Preface& preface, const Results& results);
std::string json(const Preface& preface, const Results& results);
// Bars of the ratios, with the floors marked.
std::string plot_svg(const Preface& preface, const Results& results);

}  // namespace conclave::bench
