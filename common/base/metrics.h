#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace conclave {

// A histogram of durations. Thread-safe.
class DurationHistogram {
 public:
  using Bound = std::chrono::steady_clock::duration;

  // The upper bounds of the buckets double: by default from 1 ms to 8 s.
  explicit DurationHistogram(Bound first_step = std::chrono::milliseconds(1),
                             std::size_t steps = 14);
  // The bounds that Prometheus's libraries have by default, from 5 ms to 10 s.
  struct UsualBounds {};
  explicit DurationHistogram(UsualBounds);

  void add(std::chrono::steady_clock::duration taken);
  std::uint64_t count() const;

 private:
  friend class MetricsText;
  static constexpr std::size_t kStepsMax = 16;

  std::array<Bound, kStepsMax> bounds_{};
  std::size_t steps_ = 0;
  std::array<std::atomic<std::uint64_t>, kStepsMax + 1> counts_{};  // at steps_: longer than all
  std::atomic<std::int64_t> sum_ns_{0};
};

// Writes metrics in the text format of Prometheus. All values of one metric come together.
//
//   MetricsText text;
//   text.gauge("conclave_leases", "Leases that exist.", 12);
//   text.begin("grpc_server_started_total", "counter", "Calls that came.");
//   text.add({{"grpc_method", "Put"}}, 5);
class MetricsText {
 public:
  using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

  void gauge(std::string_view name, std::string_view help, auto value) {
    begin(name, "gauge", help);
    add({}, static_cast<double>(value));
  }
  void counter(std::string_view name, std::string_view help, auto value) {
    begin(name, "counter", help);
    add({}, static_cast<double>(value));
  }
  void histogram(std::string_view name, std::string_view help, const DurationHistogram& histogram) {
    begin(name, "histogram", help);
    add({}, histogram);
  }

  void begin(std::string_view name, std::string_view kind, std::string_view help);
  // A value of the metric that was begun last.
  void add(Labels labels, double value) { add("", labels, value); }
  void add(Labels labels, const DurationHistogram& histogram);

  std::string take() { return std::move(text_); }

 private:
  // `step`: the upper bound of a histogram bucket, written as the label "le".
  void add(std::string_view ending, Labels labels, double value, const std::string& step = {});

  std::string text_;
  std::string name_;
};

}  // namespace conclave
