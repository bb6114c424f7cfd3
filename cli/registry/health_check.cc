#include "conclave/cli/registry/health_check.h"

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <utility>

#include <sys/wait.h>

#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/repeated_command.h"

namespace conclave::cli {
namespace {

constexpr std::int64_t kInARowMax = 1000;

Result<int> in_a_row(const Arguments& arguments, const char* flag) {
  const std::int64_t value = arguments.number(flag);
  if (value >= 1 && value <= kInARowMax) return static_cast<int>(value);
  return Error{Errc::invalid_argument, "--" + std::string(flag) + " is a number from 1 to 1000"};
}

// Requests a stop after a time, unless it is destroyed before.
class Alarm {
 public:
  Alarm(std::stop_source& source, std::chrono::milliseconds after)
      : thread_([&source, after](const std::stop_token& stop) {
          std::mutex mutex;
          std::condition_variable_any never;
          std::unique_lock lock(mutex);
          never.wait_for(lock, stop, after, [] { return false; });
          if (!stop.stop_requested()) source.request_stop();
        }) {}

 private:
  std::jthread thread_;
};

}  // namespace

Result<std::optional<HealthCheck>> HealthCheck::prepare(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  HealthCheck check;
  const Result<int> rise = in_a_row(arguments, "rise");
  if (!rise) return rise.error();
  const Result<int> fall = in_a_row(arguments, "fall");
  if (!fall) return fall.error();
  check.rise_ = *rise;
  check.fall_ = *fall;
  check.interval_ = arguments.duration("check-interval");
  check.timeout_ = arguments.duration("check-timeout");
  if (check.interval_.count() < 10 || check.timeout_.count() < 10) {
    return Error{Errc::invalid_argument, "--check-interval and --check-timeout are at least 10ms"};
  }
  if (!arguments.has("check")) return std::optional<HealthCheck>();
  const std::string what = arguments.text("check");
  if (what.starts_with("http://") || what.starts_with("tcp://")) {
    auto target = ProbeTarget::parse(what);
    if (!target) return Error{Errc::invalid_argument, "--check: " + target.error().message};
    check.target_ = std::move(*target);
    return std::optional(std::move(check));
  }
  if (what.empty() || what.starts_with("https://")) {
    return Error{Errc::invalid_argument,
                 "--check takes http://HOST:PORT/PATH, tcp://HOST:PORT or a shell line, such as "
                 "'curl -sf https://localhost/'"};
  }
  auto line =
      GuardedCommand::prepare({"/bin/sh", "-c", what}, {.repeated = true}, invocation.command_line);
  if (!line) return line.error();
  check.line_.emplace(std::move(*line));
  return std::optional(std::move(check));
}

std::jthread HealthCheck::start(Tell tell) {
  return std::jthread(
      [this, tell = std::move(tell)](const std::stop_token& stop) { run(tell, stop); });
}

void HealthCheck::run(const Tell& tell, const std::stop_token& stop) {
  HealthCount count(rise_, fall_);
  std::mutex mutex;
  std::condition_variable_any never;
  while (!stop.stop_requested()) {
    const Result<void> result = check(stop);
    if (stop.stop_requested()) return;
    if (count.add(result.has_value())) {
      tell(count.state(), result ? std::string() : result.error().message);
    }
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop, interval_, [] { return false; });
  }
}

Result<void> HealthCheck::check(const std::stop_token& stop) {
  if (target_) return probe(*target_, timeout_);
  std::stop_source ended;
  const std::stop_callback on_stop(stop, [&ended] { ended.request_stop(); });
  const Alarm alarm(ended, timeout_);
  const CommandEnd end = run_once(*line_, {}, ended.get_token());
  if (ended.stop_requested()) return Error{Errc::io, "the check has not ended in time"};
  if (!end.started) return Error{Errc::io, "the check cannot be run"};
  if (WIFEXITED(end.wait_status) && WEXITSTATUS(end.wait_status) == 0) return {};
  const int status =
      WIFEXITED(end.wait_status) ? WEXITSTATUS(end.wait_status) : 128 + WTERMSIG(end.wait_status);
  return Error{Errc::io, "the check has ended with " + std::to_string(status)};
}

}  // namespace conclave::cli
