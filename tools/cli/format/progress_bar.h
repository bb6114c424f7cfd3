#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

namespace conclave::cli {

struct Progress {
  static constexpr std::int64_t kWidth = 40;

  std::int64_t done = 0;
  std::int64_t failed = 0;
  std::int64_t running = 0;
  std::int64_t total = 1;  // the number of items; at least 1, and at least done + failed + running

  // Returns a bar such as "[####!>>....] ", where # is done, ! is failed and > is running.
  std::string bar(std::int64_t width = kWidth) const {
    std::string marks;
    std::int64_t sum = 0;
    for (const auto& [count, mark] :
         {std::pair(done, '#'), std::pair(failed, '!'), std::pair(running, '>')}) {
      sum += count;
      marks.resize(static_cast<std::size_t>(sum * width / total), mark);
    }
    marks.resize(static_cast<std::size_t>(width), '.');
    return "[" + marks + "] ";
  }

  // Returns the bar followed by `text`. The bar is shortened or omitted to fit into `columns`.
  std::string line(const std::string& text, std::size_t columns) const {
    constexpr std::int64_t kNarrowest = 5;
    const std::int64_t room =
        static_cast<std::int64_t>(columns) - std::ssize(text) - std::ssize(bar(0));
    return room < kNarrowest ? text : bar(std::min(room, kWidth)) + text;
  }
};

}  // namespace conclave::cli
