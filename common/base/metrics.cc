#include "conclave/base/metrics.h"

#include <absl/strings/str_replace.h>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/utf8.h"

namespace conclave {
namespace {

double seconds(std::chrono::steady_clock::duration duration) {
  return std::chrono::duration<double>(duration).count();
}

// Escapes backslashes, quotes and newlines for a label value.
std::string escaped(std::string_view value) {
  return absl::StrReplaceAll(as_utf8(value), {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
}

}  // namespace

DurationHistogram::DurationHistogram(Bound first_step, std::size_t steps) {
  CONCLAVE_CHECK(steps <= kStepsMax, "a histogram with too many buckets");
  for (Bound bound = first_step; steps_ < steps; bound *= 2) bounds_[steps_++] = bound;
}

DurationHistogram::DurationHistogram(UsualBounds) {
  for (const int bound_ms : {5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000}) {
    bounds_[steps_++] = std::chrono::milliseconds(bound_ms);
  }
}

void DurationHistogram::add(std::chrono::steady_clock::duration taken) {
  std::size_t step = 0;
  while (step < steps_ && taken > bounds_[step]) ++step;
  counts_[step].fetch_add(1, std::memory_order_relaxed);
  sum_ns_.fetch_add(std::chrono::nanoseconds(taken).count(), std::memory_order_relaxed);
}

std::uint64_t DurationHistogram::count() const {
  std::uint64_t all = 0;
  for (const auto& count : counts_) all += count.load(std::memory_order_relaxed);
  return all;
}

void MetricsText::add(Labels labels, const DurationHistogram& histogram) {
  std::uint64_t count = 0;
  for (std::size_t step = 0; step < histogram.steps_; ++step) {
    count += histogram.counts_[step].load(std::memory_order_relaxed);
    // Other exporters write a bound as 0.0001, too, and queries compare it as text.
    const std::string bound = formatted("{:g}", seconds(histogram.bounds_[step]));
    add("_bucket", labels, static_cast<double>(count), bound);
  }
  count += histogram.counts_[histogram.steps_].load(std::memory_order_relaxed);
  add("_bucket", labels, static_cast<double>(count), "+Inf");
  add("_sum", labels, seconds(std::chrono::nanoseconds(histogram.sum_ns_.load())));
  add("_count", labels, static_cast<double>(count));
}

void MetricsText::begin(std::string_view name, std::string_view kind, std::string_view help) {
  name_ = name;
  // Prometheus wants "_total" on counters and nowhere else. Some of etcd's names break that rule;
  // without a type they pass its checks, and queries work all the same.
  if ((kind == "counter") != name.ends_with("_total")) kind = "untyped";
  text_.append("# HELP ").append(name).append(" ").append(help).append("\n");
  text_.append("# TYPE ").append(name).append(" ").append(kind).append("\n");
}

void MetricsText::add(std::string_view ending, Labels labels, double value,
                      const std::string& step) {
  text_.append(name_).append(ending);
  char separator = '{';
  const auto add_label = [&](std::string_view label, std::string_view content) {
    text_ += std::exchange(separator, ',');
    text_.append(label).append("=\"").append(escaped(content)).append("\"");
  };
  for (const auto& [label, content] : labels) add_label(label, content);
  if (!step.empty()) add_label("le", step);
  if (separator == ',') text_ += '}';
  text_ += formatted(" {}\n", value);
}

}  // namespace conclave
