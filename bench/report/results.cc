#include "conclave/bench/report/results.h"

#include <algorithm>

namespace conclave::bench {

void Results::add(std::size_t server, const Row& row) {
  for (const Metric& metric : row.metrics) {
    auto found = std::ranges::find_if(series_, [&](const Series& series) {
      return series.row == row.id && series.metric == metric.name;
    });
    if (found == series_.end()) {
      series_.push_back({row.id, row.title, metric.name, metric.unit, metric.better,
                         metric.is_context, std::vector<std::vector<double>>(servers_)});
      found = std::prev(series_.end());
    }
    found->values.at(server).push_back(metric.value);
  }
}

std::vector<Line> condense(const Results& results) {
  std::vector<Line> lines;
  for (const Series& series : results.series()) {
    Line line;
    line.series = &series;
    for (const std::vector<double>& values : series.values) {
      line.spreads.push_back(spread_of(values));
    }
    const double ours = line.spreads.front().median;
    for (std::size_t other = 1; other < line.spreads.size(); ++other) {
      line.ratios.push_back(
          series.is_context ? 0
                            : bench::times_better(ours, line.spreads[other].median, series.better));
    }
    line.floor = find_floor(series.row, series.metric);
    if (line.floor != nullptr && !series.values.front().empty()) {
      line.verdict = judge(*line.floor, ours, line.ratios.empty() ? 0 : line.ratios.front());
    }
    lines.push_back(std::move(line));
  }
  return lines;
}

std::vector<std::string> all_failures(const Results& results) {
  std::vector<std::string> failures = results.failures();
  for (const Line& line : condense(results)) {
    if (line.verdict != Verdict::missed || !line.floor->is_binding) continue;
    failures.push_back(line.series->row + ": " + line.series->metric + " is " +
                       readable(line.spreads.front().median) + ", and must be " +
                       text_of(*line.floor));
  }
  return failures;
}

}  // namespace conclave::bench
