#include "conclave/runner/health/hook_report.h"

#include <algorithm>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/utf8.h"

namespace conclave::runner {
namespace {

constexpr std::size_t kReportLineBytesMax = 1024;
// Use a high descriptor, because scripts use the low numbers for their own redirections.
constexpr int kLowestReportFd = 60;

void add_if_new(std::vector<std::string>& texts, const std::string& text, std::size_t size_max) {
  if (text.empty() || texts.size() >= size_max) return;
  if (!std::ranges::contains(texts, text)) texts.push_back(text);
}

// Returns the smaller number of copies, which all writes have. 0 means "not reported".
std::int64_t fewer_copies(std::int64_t one, std::int64_t other) {
  return one == 0 || other == 0 ? std::max(one, other) : std::min(one, other);
}

}  // namespace

bool HookReport::add_line(std::string_view line) {
  line = trimmed(line);
  const std::string_view word = take_until(line, ' ');
  const std::string text = printable(as_utf8(trimmed(line).substr(0, kTextBytesMax)));
  if (word == "error") {
    error = text;
  } else if (word == "warning") {
    add_if_new(warnings, text, kWarningsMax);
  } else if (word == "leader-unreachable") {
    cannot_reach_leader = true;
  } else if (word == "progress") {
    has_progress = true;
  } else if (word == "last-resort") {
    is_last_resort = true;
  } else if (word == "acknowledgers") {
    acknowledgers = std::max(parse_integer<int>(text).value_or(0), 0);
  } else if (word == "copies") {
    // An unreadable number counts as 1, which is the leader's own copy.
    copies = fewer_copies(copies, std::max(parse_integer<int>(text).value_or(1), 1));
  } else if (word == "crashed") {
    has_crashed = true;
  } else if (word == "watch-pid") {
    watched_pid = std::max(parse_integer<pid_t>(text).value_or(0), 0);
  } else if (word == "fact") {
    add_if_new(facts, text, kFactsMax);
  } else if (word == "acts-as") {
    acts_as = text;
  } else if (word == "position-unit") {
    position_unit = text;
  } else if (word == "replay-lag") {
    replay_lag = std::max<std::int64_t>(parse_integer<std::int64_t>(text).value_or(0), 0);
  } else if (word == "former-history") {
    add_if_new(former_histories, text, kFormerHistoriesMax);
  } else if (word == "history") {
    history = text;
  } else if (word == "own-history") {
    is_own_history = true;
  } else {
    return false;
  }
  return true;
}

void HookReport::add(const HookReport& other) {
  for (const std::string& text : other.warnings) add_if_new(warnings, text, kWarningsMax);
  for (const std::string& text : other.facts) add_if_new(facts, text, kFactsMax);
  if (acts_as.empty()) acts_as = other.acts_as;
  if (position_unit.empty()) position_unit = other.position_unit;
  cannot_reach_leader = cannot_reach_leader || other.cannot_reach_leader;
  has_progress = has_progress || other.has_progress;
  is_last_resort = is_last_resort || other.is_last_resort;
  acknowledgers = std::max(acknowledgers, other.acknowledgers);
  copies = fewer_copies(copies, other.copies);
  has_crashed = has_crashed || other.has_crashed;
}

std::string HookReport::lines() const {
  std::string text = "error " + error + "\n";
  for (const std::string& warning : warnings) text += "warning " + warning + "\n";
  return cannot_reach_leader ? text + "leader-unreachable\n" : text;
}

std::vector<std::string> LineBuffer::add(std::string_view bytes) {
  std::vector<std::string> lines;
  while (!bytes.empty()) {
    const bool is_whole = bytes.contains('\n');
    partial_ += take_until(bytes, '\n').substr(0, kReportLineBytesMax - partial_.size());
    if (is_whole) lines.push_back(take_rest());
  }
  return lines;
}

ReportFile::ReportFile() {
  const UniqueFd made(::memfd_create("report", MFD_CLOEXEC));
  file_ = UniqueFd(::fcntl(made.get(), F_DUPFD, kLowestReportFd));
  const std::string path = "/dev/fd/" + std::to_string(file_.get());
  if (::access(path.c_str(), W_OK) == 0) path_ = path;
}

void ReportFile::stop_passing_on() const {
  ::fcntl(file_.get(), F_SETFD, FD_CLOEXEC);
}

ReportFile::Environment ReportFile::named_in(Environment environment) const {
  environment.emplace_back("CONCLAVE_REPORT", path_);
  return environment;
}

bool ReportFile::has_new_progress() {
  read_new_lines();
  return std::exchange(report_.has_progress, false);
}

HookReport ReportFile::take() {
  read_new_lines();
  report_.add_line(buffer_.take_rest());
  if (offset_ != 0 && ::ftruncate(file_.get(), 0) == 0) offset_ = 0;
  return std::exchange(report_, {});
}

void ReportFile::read_new_lines() {
  // Limit the bytes that are read, so that a verbose hook cannot make the guardian miss a deadline.
  constexpr off_t kBacklogBytesMax = 65536;
  struct stat status {};
  if (::fstat(file_.get(), &status) != 0) return;
  const off_t end = status.st_size;
  const decltype(written_at_) written_at(status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
  const bool is_written = std::exchange(written_at_, written_at) != written_at;
  // Start over if the hook overwrote the file with > instead of >>, even with the same lines.
  if (end < offset_ || (end == offset_ && is_written)) {
    offset_ = 0;
    buffer_.take_rest();
  }
  offset_ = std::max(offset_, end - kBacklogBytesMax);
  if (end <= offset_) return;
  std::string bytes(static_cast<std::size_t>(end - offset_), '\0');
  const ssize_t size = ::pread(file_.get(), bytes.data(), bytes.size(), offset_);
  if (size <= 0) return;
  offset_ += size;
  bytes.resize(static_cast<std::size_t>(size));
  for (const std::string& line : buffer_.add(bytes)) report_.add_line(line);
}

}  // namespace conclave::runner
