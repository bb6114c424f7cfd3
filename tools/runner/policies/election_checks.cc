#include "conclave/runner/policies/election_checks.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <string>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/text.h"

namespace conclave::runner {
namespace {

// During an election, wait only this long for the monitor's position before running priority-from.
constexpr std::chrono::milliseconds kUrgentResponseTimeout(250);
constexpr std::chrono::seconds kFlawsInterval(5);

Result<std::int64_t> number_in(const Result<std::string>& output) {
  if (!output) return output.error();
  if (const auto number = parse_integer<std::int64_t>(trimmed(*output))) return *number;
  return Error{Errc::io, "has not printed one whole number of 64 bits"};
}

}  // namespace

HookFlaws flaws_of(const ElectionRequest& request) {
  HookFlaws flaws;
  for (const HookFile& file : request.hook_files) {
    const std::string why = why_cannot_start(file.path);
    if (why.empty()) continue;
    flaws.texts.push_back(file.hook + " cannot start: " + printable(file.path) + " " + why);
    flaws.cannot_demote = flaws.cannot_demote || file.hook == "on-demote";
  }
  return flaws;
}

ElectionChecks::ElectionChecks(const ElectionRequest& request, CandidateProcesses& processes,
                               Listener listener)
    : request_(request), listener_(std::move(listener)) {
  using Stop = const std::stop_token&;
  bool has_position_monitor = false;
  // Fill `watches_` before any thread starts, because every thread may iterate over it.
  for (ServiceWatch& each : processes.watches) watches_.push_back({each});
  for (Watch& watch : watches_) {
    if (!watch.processes.monitor) continue;
    has_position_monitor = has_position_monitor || watch.processes.gives_position;
    threads_.emplace_back([this, &watch](Stop stop) { repeat_question(watch, stop); });
  }
  if (request.has_check()) threads_.emplace_back([this](Stop stop) { repeat_check(stop); });
  if (processes.priority) {
    threads_.emplace_back([this, &line = *processes.priority, has_position_monitor](Stop stop) {
      repeat_ranking(line, has_position_monitor, stop);
    });
  }
  if (request.hook_files.empty()) return;
  threads_.emplace_back([this](Stop stop) {
    while (sleep_for(kFlawsInterval, stop)) listener_.on_flaws(flaws_of(request_));
  });
}

void ElectionChecks::expect(ServiceHealth::Expectation expectation) {
  const std::lock_guard lock(mutex_);
  expectation_ = std::move(expectation);
}

void ElectionChecks::read_rank_now(std::uint64_t serial) {
  std::unique_lock lock(mutex_);
  rank_serial_ = serial;
  std::stop_source round = rank_round_;
  for (Watch& watch : watches_) {
    if (watch.processes.gives_position) watch.pause.request_stop();
  }
  lock.unlock();
  round.request_stop();
}

void ElectionChecks::check_now() {
  const std::lock_guard lock(mutex_);
  ++check_serial_;
  check_pause_.request_stop();
  for (Watch& watch : watches_) watch.pause.request_stop();
}

Variables ElectionChecks::variables() const {
  return request_.with_hook_variables(
      {{"CONCLAVE_ROLE", expectation_.role}, {"CONCLAVE_LEADER", expectation_.leader}});
}

void ElectionChecks::repeat_question(Watch& watch, const std::stop_token& stop) {
  Monitor& monitor = watch.processes.monitor.value();
  const bool gives_position = watch.processes.gives_position;
  Instant check_at{};
  std::uint64_t check_serial = 0;
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    std::stop_source pause = watch.pause = std::stop_source();
    const std::stop_callback with_thread(stop, [&pause] { pause.request_stop(); });
    if (std::exchange(check_serial, check_serial_) != check_serial_) check_at = {};
    const ServiceHealth::Expectation expected = expectation_;
    Round round{.expectation_serial = expected.serial,
                .rank_serial = rank_serial_,
                .asked_at = BootClock::now()};
    lock.unlock();
    monitor.update(request_.with_hook_variables({}));
    round.answer = monitor.ask(expected.role, expected.leader, request_.check.timeout, stop);
    lock.lock();
    if (stop.stop_requested()) break;
    if (gives_position) unranked_ = round;
    // Extra queries for the position do not count as checks, or --fall would be reached sooner.
    if (round.asked_at >= check_at) {
      watch.unjudged = round;
      check_at = BootClock::now() + request_.check.pace.interval;
    }
    monitor_has_answered_.notify_all();
    lock.unlock();
    if (monitor.await_exit(check_at, pause.get_token())) check_now();
  }
  monitor.stop();
}

void ElectionChecks::repeat_check(const std::stop_token& stop) {
  std::uint64_t check_serial = 0;
  for (;;) {
    bool is_paced = false;
    HookReport report;
    std::uint64_t serial = std::numeric_limits<std::uint64_t>::max();
    for (Watch& watch : watches_) {
      if (!watch.processes.check || !report.error.empty()) continue;
      check(watch, report, serial, stop);
      if (report.error.empty()) report.has_crashed = false;
      is_paced = is_paced || watch.processes.monitor;
    }
    if (stop.stop_requested()) return;
    std::unique_lock lock(mutex_);
    const bool is_extra = std::exchange(check_serial, check_serial_) != check_serial_;
    std::stop_source pause = check_pause_ = std::stop_source();
    lock.unlock();
    const bool is_decisive =
        report.error.empty() ? request_.check.pace.rise == 1 : report.has_crashed;
    if (!is_extra || is_decisive) listener_.on_check(serial, report);
    const std::stop_callback with_thread(stop, [&pause] { pause.request_stop(); });
    if (!is_paced) sleep_for(request_.check.pace.interval, pause.get_token());
    if (stop.stop_requested()) return;
  }
}

void ElectionChecks::check(Watch& watch, HookReport& report, std::uint64_t& serial,
                           const std::stop_token& stop) {
  using Health = MonitorResponse::Health;
  std::unique_lock lock(mutex_);
  Round round;
  if (watch.processes.monitor) {
    monitor_has_answered_.wait(lock, stop, [&] { return watch.unjudged.has_value(); });
    if (stop.stop_requested()) return;
    round = std::exchange(watch.unjudged, std::nullopt).value();
  }
  report.add(round.answer.report);
  if (round.answer.health != Health::check) {
    serial = std::min(serial, round.expectation_serial);
    const std::string& why = round.answer.report.error;
    if (round.answer.health == Health::fail) {
      report.error = watch.processes.prefix + (why.empty() ? "the monitor says so" : why);
    }
    return;
  }
  serial = std::min(serial, expectation_.serial);
  const Variables environment = variables();
  lock.unlock();
  const Result<void> passed = watch.processes.check(stop, environment, report);
  if (!passed) report.error = watch.processes.prefix + passed.error().message;
  lock.lock();
  // Discard a monitor's response that arrived meanwhile, because it is older than this result.
  watch.unjudged.reset();
}

void ElectionChecks::repeat_ranking(ShellLine& line, bool has_monitor,
                                    const std::stop_token& stop) {
  std::optional<std::uint64_t> answered;
  // Readings are passed on in the order in which they were made, or a position would seem to fall.
  Instant line_ended_at{};
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    std::stop_source round = rank_round_ = std::stop_source();
    const std::uint64_t serial = rank_serial_;
    const std::stop_callback with_thread(stop, [&round] { round.request_stop(); });
    std::optional<MonitorResponse> answer =
        has_monitor ? await_response(lock, line_ended_at, answered != serial, round.get_token())
                    : MonitorResponse();
    const Variables environment = variables();
    lock.unlock();
    if (round.stop_requested()) continue;
    Result<std::int64_t> number = answer ? answer->position.value_or(0) : 0;
    if (!answer || !answer->position) {
      number = number_in(line.run(request_.check.timeout, round.get_token(), environment));
      if (!number && !answer) {
        // A service at its connection limit responds only to the monitor, so ask the monitor again.
        lock.lock();
        answer = await_response(lock, line_ended_at, /*is_urgent=*/true, round.get_token());
        lock.unlock();
        if (answer && answer->position) number = *answer->position;
      }
      line_ended_at = BootClock::now();
    }
    if (round.stop_requested()) continue;
    listener_.on_rank(serial, number, answer && answer->position ? answer->report : line.report());
    answered = serial;
    if (!has_monitor) sleep_for(request_.check.pace.interval, round.get_token());
  }
}

std::optional<MonitorResponse> ElectionChecks::await_response(std::unique_lock<std::mutex>& lock,
                                                              Instant since, bool is_urgent,
                                                              const std::stop_token& stop) {
  const auto is_fresh = [&, serial = rank_serial_] {
    return unranked_ && unranked_->rank_serial == serial && unranked_->asked_at >= since;
  };
  const bool has_response =
      is_urgent ? monitor_has_answered_.wait_for(lock, stop, kUrgentResponseTimeout, is_fresh)
                : monitor_has_answered_.wait(lock, stop, is_fresh);
  if (!has_response) return std::nullopt;
  return std::exchange(unranked_, std::nullopt).value().answer;
}

}  // namespace conclave::runner
