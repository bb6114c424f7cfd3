#include "conclave/mirror/peer.h"

#include "conclave/base/bytes.h"
#include "conclave/machine/actions.h"

namespace conclave::mirror {
namespace {

constexpr Duration kPauseBetweenAttempts = std::chrono::milliseconds(500);
constexpr Duration kLongestTimeout = std::chrono::minutes(20);
constexpr Duration kSlowFor = std::chrono::minutes(30);
constexpr int kProbesMax = 24;

}  // namespace

bool is_full(const Error& error) {
  return error.reason == ErrorReason::store_full;
}

Error interrupted() {
  return {Errc::cancelled, "interrupted"};
}

Get range_of(const std::string& prefix) {
  // Keys are never empty.
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = prefix_end(prefix)};
}

Get Peer::probe() const {
  return {.key = range_of(options_.prefix).key, .count_only = true};
}

void Peer::answered() {
  if (!std::exchange(trouble_, {}).empty()) process_.warn(options_.name + " is back");
}

void Peer::tell(const std::string& trouble, const Error& error) {
  if (options_.gives_up || std::exchange(trouble_, trouble) == trouble) return;
  process_.warn(trouble + "; the copy may be out of date: " + error.message);
}

// The bytes of a request that has timed out may still fill the link, so that a probe waits, too.
bool Peer::answers_in_the_end() {
  for (int i = 0; i < kProbesMax && !process_.is_stopped(); ++i) {
    const Result<GetResult> answer = link_.get(probe(), options_.timeout);
    if (answer || answer.error().code != Errc::timed_out) return answer.has_value();
    tell(options_.name + " does not answer", answer.error());
    while_waiting();
  }
  return false;
}

Result<void> Peer::wait(const Error& error, bool may_be_slow, Instant& heard_at) {
  if (process_.is_stopped()) return interrupted();
  if (!is_full(error) && !machine::is_transient(error.code)) return error;
  while_waiting();
  if (!is_full(error) && may_be_slow && long_ < kLongestTimeout && answers_in_the_end()) {
    answered();
    if (long_ == options_.timeout) {
      process_.inform(options_.name + " is slow; large requests get more time");
    }
    long_ *= 2;
    heard_at = process_.now();
    slow_until_ = heard_at + kSlowFor;
    return {};
  }
  if (process_.is_stopped()) return interrupted();
  const std::string trouble = options_.name + (is_full(error) ? " is full" : " does not answer");
  tell(trouble, error);
  if (options_.gives_up && (is_full(error) || process_.now() >= heard_at + options_.timeout)) {
    return Error{error.code, trouble + ": " + error.message, error.reason};
  }
  process_.pause(kPauseBetweenAttempts);
  if (process_.is_stopped()) return interrupted();
  return {};
}

}  // namespace conclave::mirror
