#include "conclave/machine/store_timer.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>
#include <variant>

namespace conclave::machine {
namespace {

constexpr std::string_view kTimerLengthField = "length_ms=";
// The longest TTL that etcd grants.
constexpr std::int64_t kLongestTimerSeconds = 9'000'000'000;

// Until its lease is granted, a timer's put has the TTL in seconds in place of the lease, and
// `ignore_lease` is set. No valid request has both.
Put* as_timer_without_lease(Op& op) {
  Put* put = std::get_if<Put>(&op);
  return put != nullptr && put->ignore_lease && put->lease != 0 ? put : nullptr;
}

// Instant::max() if the value cannot be read, so that only the store can end the timer.
Instant end_of_timer(std::string_view value, Instant first_seen) {
  if (!value.starts_with(kTimerLengthField)) return Instant::max();
  std::int64_t length_ms = 0;
  std::from_chars(value.data() + kTimerLengthField.size(), value.data() + value.size(), length_ms);
  if (length_ms <= 0 || length_ms / 1000 >= kLongestTimerSeconds) return Instant::max();
  const Duration length = std::chrono::milliseconds(length_ms);
  return first_seen > Instant::max() - length ? Instant::max() : first_seen + length;
}

// Gives the lease to all timers of that TTL.
void attach_timers(Txn& txn, std::int64_t ttl_seconds, LeaseId lease) {
  for (Op& op : txn.success) {
    Put* timer = as_timer_without_lease(op);
    if (timer == nullptr || timer->lease != ttl_seconds) continue;
    timer->lease = lease;
    timer->ignore_lease = false;
  }
}

}  // namespace

Put start_timer(std::string key, std::chrono::milliseconds length) {
  const std::int64_t ttl_seconds = std::chrono::ceil<std::chrono::seconds>(length).count();
  return {.key = std::move(key),
          .value = std::string(kTimerLengthField) + std::to_string(length.count()) + "\n",
          .lease = std::clamp<std::int64_t>(ttl_seconds, 1, kLongestTimerSeconds),
          .ignore_lease = true};
}

void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done) {
  const auto timer = std::ranges::find_if(txn.success, as_timer_without_lease);
  if (timer == txn.success.end()) return store.txn(std::move(txn), deadline, std::move(done));
  const std::int64_t ttl_seconds = std::get<Put>(*timer).lease;
  // A short lease may expire before the transaction arrives. Callers would take that not_found for
  // the end of their own lease, but they only need to try again.
  const auto fail = [done](Error error) {
    if (error.code == Errc::not_found) error = {Errc::unavailable, "a timer ran out too soon"};
    done(std::move(error));
  };
  store.grant(std::chrono::seconds(ttl_seconds), 0, deadline,
              [&store, txn = std::move(txn), deadline, ttl_seconds, done = std::move(done),
               fail](const Result<Grant>& grant) mutable {
                if (!grant) return fail(grant.error());
                attach_timers(txn, ttl_seconds, grant->id);
                send_txn(store, std::move(txn), deadline, [done, fail](Result<TxnResult> answer) {
                  answer ? done(std::move(answer)) : fail(answer.error());
                });
              });
}

void TimerWatch::observe(const std::vector<KeyValue>& timers, Instant now) {
  const auto before = std::exchange(watched_, {});
  observed_at_ = now;
  for (const KeyValue& timer : timers) {
    const auto known = before.find(timer.key);
    const bool is_same = known != before.end() && known->second.lease == timer.lease;
    watched_[timer.key] =
        is_same ? known->second : Watched{timer.lease, end_of_timer(timer.value, now)};
  }
}

bool TimerWatch::is_running(std::string_view key) const {
  const auto found = watched_.find(key);
  return found != watched_.end() && found->second.end > observed_at_;
}

Instant TimerWatch::next_end() const {
  Instant next = Instant::max();
  for (const auto& [key, timer] : watched_) {
    if (timer.end > observed_at_) next = std::min(next, timer.end);
  }
  return next;
}

}  // namespace conclave::machine
