#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace conclave::cli {

// One line on standard error that shows how far a long pass over a file has come. Nothing is shown
// unless that is a terminal, so logs and mails from cron stay clean.
class ProgressBar {
 public:
  ProgressBar();

  // Cheap enough for every page. `total_bytes` is 0 if unknown.
  void show(std::string_view step, std::uint64_t bytes, std::uint64_t total_bytes);
  // Takes the line off, before something else is printed.
  void clear();

 private:
  const bool is_terminal_;
  std::string step_;  // empty: no line is shown
  std::chrono::steady_clock::time_point drawn_;
};

}  // namespace conclave::cli
