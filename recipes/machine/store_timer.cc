#include "conclave/machine/store_timer.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>
#include <variant>

#include "conclave/base/text/numbers.h"

namespace conclave::machine {
namespace {

constexpr std::string_view kTimerLengthField = "length_ms=";
// The longest TTL that etcd grants.
constexpr std::chrono::seconds kLongestTimer(9'000'000'000);
// Stands in a timer's put until its lease is granted. No store and no recipe chooses a negative id.
constexpr LeaseId kLeaseNotGranted = std::numeric_limits<LeaseId>::min();

// 0 if the timer's value cannot be read.
std::chrono::milliseconds length_of_timer(std::string_view value) {
  if (!value.starts_with(kTimerLengthField)) return {};
  value.remove_prefix(kTimerLengthField.size());
  return std::chrono::milliseconds(leading_integer<std::int64_t>(value));
}

// Instant::max() if the value cannot be read, so that only the store can end the timer.
Instant end_of_timer(std::string_view value, Instant first_seen) {
  const std::chrono::milliseconds length = length_of_timer(value);
  if (length.count() <= 0 || length >= kLongestTimer) return Instant::max();
  return first_seen > Instant::max() - length ? Instant::max() : first_seen + length;
}

}  // namespace

Put start_timer(std::string key, std::chrono::milliseconds length) {
  return {.key = std::move(key),
          .value = std::string(kTimerLengthField) + std::to_string(length.count()) + "\n",
          .lease = kLeaseNotGranted};
}

std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op) {
  const Put* put = std::get_if<Put>(&op);
  if (put == nullptr || put->lease != kLeaseNotGranted) return std::nullopt;
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(length_of_timer(put->value));
  return std::clamp(ttl, std::chrono::seconds(1), kLongestTimer);
}

void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done) {
  std::optional<std::chrono::seconds> ttl;
  for (const Op& op : txn.success) {
    if (!ttl) ttl = missing_lease_ttl(op);
  }
  if (!ttl) return store.txn(std::move(txn), deadline, std::move(done));
  // A short lease may expire before the transaction arrives. Callers would take that not_found for
  // the end of their own lease, but they only need to try again.
  const auto finish = [done = std::move(done)](Result<TxnResult> answer) {
    if (answer || answer.error().code != Errc::not_found) return done(std::move(answer));
    done(Error{Errc::unavailable, "a timer ran out too soon"});
  };
  store.grant(
      *ttl, 0, deadline,
      [&store, txn = std::move(txn), deadline, ttl, finish](const Result<Grant>& grant) mutable {
        if (!grant) return finish(grant.error());
        // Timers of the same TTL share the lease.
        for (Op& op : txn.success) {
          if (missing_lease_ttl(op) == ttl) std::get<Put>(op).lease = grant->id;
        }
        send_txn(store, std::move(txn), deadline, finish);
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
