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

Error interrupted() {
  return {Errc::cancelled, "interrupted"};
}

Get range_of(const std::string& prefix) {
  // Keys are never empty.
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = prefix_end(prefix)};
}

void Peer::answered() {
  if (!std::exchange(trouble_, {}).empty()) process_.warn(name_ + " is back");
}

void Peer::tell(const std::string& trouble, const Error& error) {
  if (options_.once || std::exchange(trouble_, trouble) == trouble) return;
  process_.warn(trouble + "; the copy may be out of date: " + error.message);
}

// The bytes of a request that has timed out may still fill the link, so that a probe waits, too.
bool Peer::answers_in_the_end() {
  for (int i = 0; i < kProbesMax && !process_.is_stopped(); ++i) {
    const Result<GetResult> answer = link_.get(probe(), options_.timeout);
    if (answer || answer.error().code != Errc::timed_out) return answer.has_value();
    tell(name_ + " does not answer", answer.error());
    while_waiting();
  }
  return false;
}

Result<void> Peer::wait(const Error& error, bool may_be_slow, Instant& heard_at) {
  if (process_.is_stopped()) return interrupted();
  const bool is_full = machine::is_store_full(error);
  if (!is_full && !machine::is_transient(error.code)) return error;
  while_waiting();
  if (!is_full && may_be_slow && long_ < kLongestTimeout && answers_in_the_end()) {
    answered();
    if (long_ == options_.timeout) {
      process_.inform(name_ + " is slow; large requests get more time");
    }
    long_ *= 2;
    heard_at = process_.now();
    slow_until_ = heard_at + kSlowFor;
    return {};
  }
  if (process_.is_stopped()) return interrupted();
  const std::string trouble = name_ + (is_full ? " is full" : " does not answer");
  tell(trouble, error);
  if (options_.once && (is_full || process_.now() >= heard_at + options_.timeout)) {
    return Error{error.code, trouble + ": " + error.message, error.reason};
  }
  process_.pause(kPauseBetweenAttempts);
  if (process_.is_stopped()) return interrupted();
  return {};
}

}  // namespace conclave::mirror
