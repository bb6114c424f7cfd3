#include "conclave/base/metrics.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(MetricsTextTest, ValuesFollowTheirMetric) {
  MetricsText text;
  text.gauge("a", "First.", 1.5);
  text.begin("b_total", "counter", "Second.");
  text.add({{"x", "1"}, {"y", "a\"b\\c\nd"}}, 12345678901);
  EXPECT_EQ(text.take(),
            "# HELP a First.\n# TYPE a gauge\na 1.5\n"
            "# HELP b_total Second.\n# TYPE b_total counter\n"
            "b_total{x=\"1\",y=\"a\\\"b\\\\c\\nd\"} 12345678901\n");
}

TEST(MetricsTextTest, AHistogramCountsWhatWasNoLonger) {
  DurationHistogram histogram;
  for (const int taken_ms : {1, 3, 3, 100'000}) histogram.add(std::chrono::milliseconds(taken_ms));
  MetricsText text;
  text.histogram("t", "Times.", histogram);
  const std::string all = text.take();
  for (const char* line : {"t_bucket{le=\"0.001\"} 1\n", "t_bucket{le=\"0.002\"} 1\n",
                           "t_bucket{le=\"0.004\"} 3\n", "t_bucket{le=\"8.192\"} 3\n",
                           "t_bucket{le=\"+Inf\"} 4\n", "t_sum 100.007\n", "t_count 4\n"}) {
    EXPECT_NE(all.find(line), std::string::npos) << line << all;
  }
}

TEST(MetricsTextTest, AHistogramMayHaveLabelsAndItsOwnSteps) {
  DurationHistogram histogram(std::chrono::microseconds(100));
  histogram.add(std::chrono::microseconds(150));
  EXPECT_EQ(histogram.count(), 1U);
  MetricsText text;
  text.begin("t", "histogram", "Times.");
  text.add({{"To", "a"}}, histogram);
  const std::string all = text.take();
  for (const char* line :
       {"t_bucket{To=\"a\",le=\"0.0001\"} 0\n", "t_bucket{To=\"a\",le=\"0.0002\"} 1\n",
        "t_sum{To=\"a\"} 0.00015\n", "t_count{To=\"a\"} 1\n"}) {
    EXPECT_NE(all.find(line), std::string::npos) << line << all;
  }
}

TEST(MetricsText, ANameThatContradictsItsTypeHasNone) {
  MetricsText text;
  text.gauge("a_total", "A.", 1);
  text.counter("b", "B.", 2);
  EXPECT_EQ(text.take(),
            "# HELP a_total A.\n# TYPE a_total untyped\na_total 1\n"
            "# HELP b B.\n# TYPE b untyped\nb 2\n");
}

}  // namespace
}  // namespace conclave
