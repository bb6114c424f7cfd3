#include "conclave/cli/tasks/batch_progress.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/cli/format/progress_bar.h"
#include "conclave/tasks/summary.h"

namespace conclave::cli {
namespace {

std::string duration_text(Duration length) {
  return age_text(std::chrono::ceil<std::chrono::seconds>(length));
}

}  // namespace

std::optional<Duration> BatchEstimate::time_left(const TaskQueueStatus& status, Instant now) {
  const TaskQueueStatus before = std::exchange(last_, status);
  if (!began_at_ || status.paused || !status.has_worker()) {
    began_at_ = now;
    ended_ = 0;
    return std::nullopt;
  }
  const std::int64_t ended =
      status.finished && before.finished
          ? *status.finished - *before.finished + status.failed - before.failed
          : before.unfinished() - status.unfinished();
  ended_ += std::max<std::int64_t>(ended, 0);
  if (ended_ == 0) return std::nullopt;
  const std::chrono::duration<double> each = (now - *began_at_) / ended_;
  constexpr std::chrono::duration<double> kLongest = std::chrono::years(100);
  return std::chrono::duration_cast<Duration>(std::min(each * status.unfinished(), kLongest));
}

std::string progress_line(const TaskQueueStatus& status, std::optional<Duration> left,
                          std::size_t columns) {
  const std::int64_t done = status.finished.value_or(0);
  const Progress progress{done, status.failed, status.running,
                          done + status.failed + status.unfinished()};
  std::string text =
      status.finished ? formatted("{} of {} done", done, progress.total)
                      : formatted("done: unknown, {} waiting", TaskQueueRecord{status}.waiting());
  text += formatted(", {} running, {} failed", status.running, status.failed);
  if (status.retrying > 0) text += formatted(", {} retrying", status.retrying);
  // Show no estimate if only retries remain, because their delays make the rate meaningless.
  if (left && status.waiting + status.running > 0)
    text += ", about " + duration_text(*left) + " left";
  return status.finished ? progress.line(text, columns) : text;
}

std::string batch_summary(const TaskQueueStatus& status, Duration waited) {
  return formatted("{} finished, {} failed, after a wait of {}",
                   status.finished ? std::to_string(*status.finished) : "an unknown number",
                   status.failed, duration_text(waited));
}

}  // namespace conclave::cli
