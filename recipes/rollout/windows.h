#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::rollout {

// The times at which a plan admits hosts; plan.h has the syntax. Times are milliseconds since 1970.
// parse() reads the files of the time zones; everything else is pure.
class Windows {
 public:
  // `local_zone` names the zone that "local" stands for; if it is empty, that is this machine's.
  // Errors: invalid_argument, naming the window, the blackout or the zone.
  static Result<Windows> parse(const std::vector<std::string>& windows,
                               const std::vector<std::string>& blackouts,
                               std::string_view local_zone = {});
  // Warnings for the operator: one for each way in which a valid window or blackout could be
  // misunderstood. Each says how the text is read.
  static std::vector<std::string> warnings(const std::vector<std::string>& windows,
                                           const std::vector<std::string>& blackouts);
  // Also refuses a window that never opens from `now_ms` on.
  static Result<void> check(const std::vector<std::string>& windows,
                            const std::vector<std::string>& blackouts, std::int64_t now_ms);
  // Splits a list at semicolons, and at those commas that do not stand between days.
  static std::vector<std::string> split(std::string_view list);

  struct Span {
    bool open = true;
    // When that changes. 0: it stays open for more than a week, or closed for more than two years.
    std::int64_t until_ms = 0;
  };
  Span at(std::int64_t time_ms) const;
  // Whether at() may differ from one host to another, since a zone is "local".
  bool is_local() const;
  // "Tue 2026-12-29 02:00 CET", in the zone of the first window.
  std::string text(std::int64_t time_ms) const;

 private:
  struct Calendar;
  explicit Windows(std::shared_ptr<const Calendar> calendar) : calendar_(std::move(calendar)) {}

  std::shared_ptr<const Calendar> calendar_;
};

}  // namespace conclave::rollout
