#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/random.h"

namespace conclave::sim {

// Windows, and when they are open, written out so that the check shares no code with the recipe.
struct RolloutCalendar {
  std::chrono::milliseconds start;  // of the run, since Thursday, 1970-01-01 UTC
  std::string open;                 // '+' or '-' for each minute; the last lasts
  std::vector<std::string> windows{};
  std::vector<std::string> blackouts{};

  bool is_open(std::int64_t time_ms) const {
    const auto minute = static_cast<std::size_t>((time_ms - start.count()) / 60'000);
    return open.at(std::min(minute, open.size() - 1)) == '+';
  }
};

inline RolloutCalendar draw_calendar(Random& random) {
  using namespace std::chrono_literals;
  const auto new_york = [](const std::string& times) {
    return "last Sun " + times + " America/New_York";
  };
  switch (random.below(10)) {
    case 0:
      return {23h + 59min, "++-+", {"Thu 23:00-00:01", "Fri 00:02-05:00"}};
    case 1:  // Friday's night has not begun
      return {23h + 58min, "+--+", {"Thu 20:00-23:59", "Fri 23:00-00:01", "first Fri 00:01-05:00"}};
    case 2:
      return {23h + 58min, "--++", {"daily 23:00-05:00"}, {"1970-01-01"}};
    case 3:  // April 26: 03:00 follows 01:59
      return {115 * 24h + 6h + 58min,
              "+--+",
              {new_york("01:00-01:59"), new_york("02:00-03:00"), new_york("03:01-08:00")}};
    case 4:  // October 25: 01:00 follows 01:59
      return {297 * 24h + 5h + 58min, "+--+", {new_york("01:01-01:59"), new_york("02:00-08:00")}};
    default:
      return {2h, "+"};
  }
}

}  // namespace conclave::sim
