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
// This field marks a timer that does not share its lease, so we may revoke the lease afterwards.
constexpr std::string_view kOwnLeaseField = "own_lease=1\n";
// If revoking a lease takes longer than this, the lease is left to expire by itself.
constexpr Duration kTimerRevokeTimeout = std::chrono::seconds(1);
// The longest TTL that etcd grants.
constexpr std::chrono::seconds kTimerMax(9'000'000'000);
// A placeholder until the timer's lease is granted. We and the server choose only positive ids.
constexpr LeaseId kLeaseNotGranted = std::numeric_limits<LeaseId>::min();

std::chrono::milliseconds length_of_timer(std::string_view value) {
  if (!value.starts_with(kTimerLengthField)) return {};
  value.remove_prefix(kTimerLengthField.size());
  return std::chrono::milliseconds(leading_integer<std::int64_t>(value));
}

// Returns Instant::max() if the value is malformed, so that only the lease's expiry ends the timer.
Instant end_of_timer(std::string_view value, Instant first_seen) {
  const std::chrono::milliseconds length = length_of_timer(value);
  if (length.count() <= 0 || length >= kTimerMax) return Instant::max();
  return first_seen > Instant::max() - length ? Instant::max() : first_seen + length;
}

std::vector<LeaseId> leases_of_ended_timers(const TxnResult& response) {
  std::vector<LeaseId> leases;
  const auto take = [&leases](const KeyValue& kv) {
    const bool is_timer = kv.lease != 0 && kv.value.starts_with(kTimerLengthField);
    if (is_timer && kv.value.ends_with(kOwnLeaseField)) leases.push_back(kv.lease);
  };
  for (const OpResult& result : response.results) {
    if (const auto* put = std::get_if<PutResult>(&result); put != nullptr && put->prev_kv) {
      take(*put->prev_kv);
    } else if (const auto* erased = std::get_if<DeleteResult>(&result)) {
      std::ranges::for_each(erased->prev_kvs, take);
    }
  }
  return leases;
}

// Revokes the leases before calling `done`, because the process may exit once it has the response.
void revoke_and_answer(Store& store, std::vector<LeaseId> leases, Instant deadline,
                       Result<TxnResult> response, const Store::Done<TxnResult>& done) {
  if (leases.empty()) return done(std::move(response));
  const LeaseId lease = leases.back();
  leases.pop_back();
  store.revoke(
      lease, deadline,
      [&store, leases = std::move(leases), deadline, response = std::move(response),
       done](const Result<void>&) { revoke_and_answer(store, leases, deadline, response, done); });
}

// Grants one lease for each distinct TTL of the timers in `txn`, and then sends `txn`. The function
// calls itself after each grant. `granted` lists the leases that it has granted so far.
void send_with_leases(Store& store, Txn txn, Instant deadline, std::vector<LeaseId> granted,
                      Store::Done<TxnResult> done) {
  std::optional<std::chrono::seconds> ttl;
  for (const Op& op : txn.success) {
    if (!ttl) ttl = missing_lease_ttl(op);
  }
  if (!ttl) {
    return store.txn(
        std::move(txn), deadline,
        [&store, granted = std::move(granted), done = std::move(done)](Result<TxnResult> response) {
          // not_found may mean that a timer's short lease expired before the commit. Report a
          // retryable error instead, or the caller would think that its session's lease is lost.
          if (!response && response.error().code == Errc::not_found && !granted.empty()) {
            return done(Error{Errc::unavailable, "a timer ran out too soon"});
          }
          std::vector<LeaseId> unused;
          if (response) unused = response->succeeded ? leases_of_ended_timers(*response) : granted;
          if (unused.empty()) return done(std::move(response));
          revoke_and_answer(store, std::move(unused), store.executor().now() + kTimerRevokeTimeout,
                            std::move(response), done);
        });
  }
  store.grant(*ttl, 0, deadline,
              [&store, txn = std::move(txn), deadline, granted = std::move(granted), ttl,
               done = std::move(done)](const Result<Grant>& grant) mutable {
                if (!grant) return done(grant.error());
                std::vector<Put*> timers;
                for (Op& op : txn.success) {
                  if (missing_lease_ttl(op) == ttl) timers.push_back(&std::get<Put>(op));
                }
                for (Put* timer : timers) timer->lease = grant->id;
                if (timers.size() == 1) timers.front()->value += kOwnLeaseField;
                granted.push_back(grant->id);
                send_with_leases(store, std::move(txn), deadline, std::move(granted), done);
              });
}

}  // namespace

Put start_timer(std::string key, std::chrono::milliseconds length) {
  return {.key = std::move(key),
          .value = std::string(kTimerLengthField) + std::to_string(length.count()) + "\n",
          .lease = kLeaseNotGranted,
          .prev_kv = true};
}

std::optional<std::chrono::seconds> missing_lease_ttl(const Op& op) {
  const Put* put = std::get_if<Put>(&op);
  if (put == nullptr || put->lease != kLeaseNotGranted) return std::nullopt;
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(length_of_timer(put->value));
  return std::clamp(ttl, std::chrono::seconds(1), kTimerMax);
}

void send_txn(Store& store, Txn txn, Instant deadline, Store::Done<TxnResult> done) {
  send_with_leases(store, std::move(txn), deadline, {}, std::move(done));
}

void TimerWatch::observe(const std::vector<KeyValue>& timers, Instant now) {
  auto before = std::exchange(watched_, {});
  const Duration outage = std::exchange(has_outage_, false) ? now - observed_at_ : Duration();
  for (auto& [key, timer] : before) {
    if (timer.end > observed_at_ && timer.end < Instant::max() - outage) timer.end += outage;
  }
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
