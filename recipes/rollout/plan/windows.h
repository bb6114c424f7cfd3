#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::rollout {

// A plan's maintenance windows and blackouts; plan.h has the syntax. Times are milliseconds since
// 1970. Parsing reads the tzdata files, while the methods of a parsed object do no I/O.
class Windows {
 public:
  // `local_zone` is the time zone that "local" means. If it is empty, this host's zone is used.
  // Fails with invalid_argument, naming the faulty window, blackout or zone.
  static Result<Windows> parse(const std::vector<std::string>& windows,
                               const std::vector<std::string>& blackouts,
                               std::string_view local_zone = {});
  // Returns a warning for each valid window or blackout that probably covers other hours than the
  // operator meant, such as a window that lacks a time zone or seems to use a 12-hour clock.
  static std::vector<std::string> warnings(const std::vector<std::string>& windows,
                                           const std::vector<std::string>& blackouts);
  // Fails if parse() would fail, or if a window never opens after `now_ms`.
  static Result<void> check(const std::vector<std::string>& windows,
                            const std::vector<std::string>& blackouts, std::int64_t now_ms);
  // Splits a list of windows at semicolons and commas, except for commas between days ("Sat,Sun").
  static std::vector<std::string> split(std::string_view list);

  struct Span {
    bool open = true;
    // When `open` next changes, or 0 if that is far away: over a week if the maintenance window is
    // open, and over two years if it is closed.
    std::int64_t until_ms = 0;
  };
  Span at(std::int64_t time_ms) const;
  // Whether a window or blackout uses the zone "local", so that at() may differ between hosts.
  bool is_local() const;
  // Formats a time in the first maintenance window's time zone, as in "Tue 2026-12-29 02:00 CET".
  std::string text(std::int64_t time_ms) const;

 private:
  struct Calendar;
  explicit Windows(std::shared_ptr<const Calendar> calendar) : calendar_(std::move(calendar)) {}

  std::shared_ptr<const Calendar> calendar_;
};

}  // namespace conclave::rollout
