#include "conclave/cli/cluster/progress_bar.h"

#include <algorithm>
#include <cstdio>

#include <unistd.h>

#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

constexpr std::chrono::milliseconds kRedrawInterval{100};
constexpr std::uint64_t kBarColumns = 25;
constexpr char kEraseLine[] = "\r\033[K";

}  // namespace

ProgressBar::ProgressBar() : is_terminal_(::isatty(STDERR_FILENO) == 1) {}

void ProgressBar::show(std::string_view step, std::uint64_t bytes, std::uint64_t total_bytes) {
  if (!is_terminal_) return;
  const auto now = std::chrono::steady_clock::now();
  if (step == step_ && now - drawn_ < kRedrawInterval) return;
  step_ = step;
  drawn_ = now;
  std::string line = kEraseLine + step_ + " ";
  if (total_bytes == 0) {
    line += human_size(bytes);
  } else {
    const std::uint64_t percent = std::min(bytes, total_bytes) * 100 / total_bytes;
    const std::uint64_t filled = percent * kBarColumns / 100;
    line += "[" + std::string(filled, '#') + std::string(kBarColumns - filled, ' ') + "] " +
            std::to_string(percent) + "% of " + human_size(total_bytes);
  }
  std::fputs(line.c_str(), stderr);
}

void ProgressBar::clear() {
  if (!step_.empty()) std::fputs(kEraseLine, stderr);
  step_.clear();
}

}  // namespace conclave::cli
