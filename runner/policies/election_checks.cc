#include "conclave/runner/policies/election_checks.h"

#include <string>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/text.h"

namespace conclave::runner {
namespace {

Result<std::int64_t> number_in(const Result<std::string>& output) {
  if (!output) return output.error();
  if (const auto number = parse_integer<std::int64_t>(trimmed(*output))) return *number;
  return Error{Errc::io, "has not printed one whole number of 64 bits"};
}

}  // namespace

ElectionChecks::ElectionChecks(const ElectionRequest& request, CandidateProcesses& processes,
                               OnCheck on_check, OnRank on_rank)
    : request_(request) {
  if (processes.check) {
    checks_ =
        std::jthread([this, &check = processes.check, on_check = std::move(on_check)](
                         const std::stop_token& stop) { repeat_check(check, on_check, stop); });
  }
  if (processes.priority) {
    ranks_ =
        std::jthread([this, &line = *processes.priority, on_rank = std::move(on_rank)](
                         const std::stop_token& stop) { repeat_ranking(line, on_rank, stop); });
  }
}

void ElectionChecks::expect(ServiceHealth::Expectation expectation) {
  const std::lock_guard lock(mutex_);
  expectation_ = std::move(expectation);
}

void ElectionChecks::read_rank_now(std::uint64_t serial) {
  const std::lock_guard lock(mutex_);
  rank_serial_ = serial;
  rank_round_.request_stop();
}

Variables ElectionChecks::variables() const {
  return {{"CONCLAVE_ELECTION_NAME", request_.candidate.name},
          {"CONCLAVE_VALUE", request_.candidate.value},
          {"CONCLAVE_ROLE", expectation_.role},
          {"CONCLAVE_LEADER", expectation_.leader}};
}

void ElectionChecks::repeat_check(const CheckRun& check, const OnCheck& on_check,
                                  const std::stop_token& stop) {
  do {
    std::unique_lock lock(mutex_);
    const std::uint64_t serial = expectation_.serial;
    const Variables environment = variables();
    lock.unlock();
    const Result<void> passed = check(stop, environment);
    if (!stop.stop_requested()) on_check(serial, passed);
  } while (sleep_for(request_.check.pace.interval, stop));
}

void ElectionChecks::repeat_ranking(ShellLine& line, const OnRank& on_rank,
                                    const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    std::unique_lock lock(mutex_);
    std::stop_source round = rank_round_ = std::stop_source();
    const std::uint64_t serial = rank_serial_;
    const Variables environment = variables();
    lock.unlock();
    const std::stop_callback with_thread(stop, [&round] { round.request_stop(); });
    const Result<std::int64_t> number =
        number_in(line.run(request_.check.timeout, round.get_token(), environment));
    if (!round.stop_requested()) on_rank(serial, number);
    sleep_for(request_.check.pace.interval, round.get_token());
  }
}

}  // namespace conclave::runner
