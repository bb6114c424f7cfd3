#include "conclave/mirror/cluster.h"

#include "conclave/base/bytes.h"
#include "conclave/machine/actions.h"

namespace conclave::mirror {
namespace {

constexpr Duration kPauseBetweenAttempts = std::chrono::milliseconds(500);
constexpr Duration kLongestTimeout = std::chrono::minutes(20);
constexpr Duration kSlowFor = std::chrono::minutes(30);
constexpr int kProbesMax = 24;

}  // namespace

Error interrupted() {
  return {Errc::cancelled, "interrupted"};
}

Get range_of(const std::string& prefix) {
  // Keys are never empty.
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = prefix_end(prefix)};
}

void Cluster::answered() {
  if (!std::exchange(reported_problem_, {}).empty()) process_.warn(name_ + " is back");
}

void Cluster::report(const std::string& problem, const Error& error) {
  if (options_.once || std::exchange(reported_problem_, problem) == problem) return;
  process_.warn(problem + "; the copy may be out of date: " + error.message);
}

// The bytes of a request that has timed out may still fill the link, so that a probe waits, too.
bool Cluster::probe_until_answered() {
  for (int i = 0; i < kProbesMax && !process_.is_stopped(); ++i) {
    const Result<GetResult> answer = link_.get(probe(), options_.timeout);
    if (answer || answer.error().code != Errc::timed_out) return answer.has_value();
    report(name_ + " does not answer", answer.error());
    while_waiting();
  }
  return false;
}

Result<void> Cluster::wait(const Error& error, bool may_be_slow, Instant& answered_at) {
  if (process_.is_stopped()) return interrupted();
  const bool is_full = machine::is_store_full(error);
  if (!is_full && !machine::is_transient(error.code)) return error;
  while_waiting();
  if (!is_full && may_be_slow && large_timeout_ < kLongestTimeout && probe_until_answered()) {
    answered();
    if (large_timeout_ == options_.timeout) {
      process_.inform(name_ + " is slow; large requests get more time");
    }
    large_timeout_ *= 2;
    answered_at = process_.now();
    slow_until_ = answered_at + kSlowFor;
    return {};
  }
  if (process_.is_stopped()) return interrupted();
  const std::string problem = name_ + (is_full ? " is full" : " does not answer");
  report(problem, error);
  if (options_.once && (is_full || process_.now() >= answered_at + options_.timeout)) {
    return Error{error.code, problem + ": " + error.message, error.reason};
  }
  process_.pause(kPauseBetweenAttempts);
  if (process_.is_stopped()) return interrupted();
  return {};
}

}  // namespace conclave::mirror
