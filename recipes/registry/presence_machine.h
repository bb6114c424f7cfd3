#pragma once

#include <algorithm>
#include <compare>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/presence.h"
#include "conclave/store/expected_refusal.h"
#include "conclave/store/store.h"

namespace conclave::registry {

// Maintains one instance's presence record. After each change to the service, it stores the number
// of instances in the record. A dead instance stops updating its record, which thus keeps the size
// that the service should regain. No failure here delays the registration.
class PresenceMachine {
 public:
  // The lease id is derived from the key, so that a crash loop does not leak leases.
  PresenceMachine(const Instance& instance, std::string key_namespace, std::uint64_t seed)
      : key_(presence_key(instance.service, instance.id)),
        prefix_(service_prefix(instance.service)),
        lease_(static_cast<LeaseId>(digest_of(key_namespace.append(key_)) >> 1 | 1)),
        random_(seed) {}

  // Keeps the record current. An empty `incarnation` pauses the updates, but keeps the record.
  void keep(Instant now, const Instance& instance, const Origin& origin, Incarnation incarnation) {
    std::string location = encode_location(instance, origin);
    if (is_refused_ || (incarnation == incarnation_ && location == wanted_.instance)) return;
    wanted_.instance = std::move(location);
    guard_ = still_registered(instance, incarnation);
    is_removed_ = false;
    began_at_ = std::min(began_at_, now);
    restart(incarnation, now);
  }
  void remove(Instant now) {
    if (std::exchange(is_removed_, true)) return;
    restart({}, now);
    actions_.emplace_back(machine::SendRevoke{lease_, now + machine::kRequestTimeout});
  }
  // Whether the store may have the record, and the user may delete it.
  bool has_record() const { return has_record_ && !is_refused_; }

  void expect_instances(std::int64_t count) { keys_ = 2 * count; }
  void on_cluster(std::uint64_t cluster_id) { cluster_id_ = cluster_id; }
  void on_timer(Instant now) {
    const Instant deadline = now + machine::kRequestTimeout;
    if (now >= renew_at_) {
      renew_at_ = now + kRenewal;
      actions_.emplace_back(machine::SendRenew{lease_, deadline});
    }
    if (now < next_at_) return;
    next_at_ = Instant::max();
    if (!has_lease_) return actions_.push_back(machine::SendGrant{lease_, kTtl, deadline});
    // Without a limit, thousands of instances that start together would each read all the others.
    const Get all{prefix_, prefix_end(prefix_), /*limit=*/keys_ * 9 / 8 + kFewKeys};
    send(now, {.success = {Get{key_}, counts_later_ ? Get{key_} : all}});
  }
  void on_grant(Instant now, const Result<Grant>& response) {
    if (incarnation_ == Incarnation()) return;
    if (!response && !machine::is_lease_taken(response.error())) return retry(now);
    has_lease_ = true;
    next_at_ = now;
    renew_at_ = response ? now + kRenewal : now;
  }
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response) {
    if (request != request_) return;
    if (!response && response.error().code == Errc::permission_denied) {
      expect_refusal();  // a role limited to this instance's own keys gets no presence record
      is_refused_ = true;
      return remove(now);
    }
    if (!response || !response->succeeded) return retry(now);
    response->results.size() == 2 ? on_read(now, *response) : count_later(now);
  }
  void on_watch(Instant now, const WatchNotice& notice) {
    using enum WatchNotice::Kind;
    if (notice.kind == created || notice.kind == progress) return;
    actions_.emplace_back(machine::StopWatch{});
    notice.kind == events ? count_later(now) : retry(now);
  }
  void on_renew(Instant, const Result<Renewal>&) {}  // the next renewal retries a failure
  void on_revoke(Instant, const Result<void>&) {}    // the record is also deleted, or seen again
  Instant timer() const { return std::min(next_at_, renew_at_); }
  auto take_actions() { return std::exchange(actions_, {}); }

 private:
  static constexpr std::int64_t kFewKeys = 24;
  static constexpr Duration kTtl = std::chrono::hours(24);
  static constexpr Duration kRenewal = std::chrono::minutes(20);
  static constexpr Duration kSurge = std::chrono::minutes(1);
  static constexpr Duration kRestart = std::chrono::minutes(10);

  void restart(Incarnation incarnation, Instant now) {
    ++request_;
    incarnation_ = incarnation;
    has_lease_ = false;
    // Even a read with a limit makes the store count all keys, which delays the registrations.
    counts_later_ = keys_ > kFewKeys;
    next_at_ = incarnation == Incarnation() ? Instant::max() : now;
    renew_at_ = Instant::max();
    actions_.emplace_back(machine::StopWatch{});
  }
  void send(Instant now, Txn txn) {
    actions_.emplace_back(
        machine::SendTxn{++request_, std::move(txn), now + machine::kRequestTimeout});
  }
  void retry(Instant now) {
    has_lease_ = false;
    next_at_ = now + backoff_.next(random_);
  }
  // Each of n instances reads the keys of all n, so the pause grows with the square of n. Together
  // they then read a few thousand keys a second at most, however large the service is.
  void count_later(Instant now) {
    const auto instances = static_cast<std::uint64_t>(std::min<std::int64_t>(keys_ / 2, 100'000));
    next_at_ = now + std::chrono::milliseconds(random_.below(instances * instances + 1));
    backoff_.reset();
  }

  void on_read(Instant now, const TxnResult& read) {
    const auto& own = std::get<GetResult>(read.results.at(0)).kvs;
    const auto& all = std::get<GetResult>(read.results.at(1));
    const bool has_counted = !std::exchange(counts_later_, false);
    if (has_counted) keys_ = all.count;
    if (all.more) wanted_.size = wanted_.newest = 0;
    if (has_counted && !all.more) count_and_tidy(now, all.kvs);
    const Put put{key_, wanted_.encode(cluster_id_, lease_), lease_};
    has_record_ = true;
    if (own.empty() || own.front().value != put.value) return send(now, {guard_, {put}});
    if (!has_counted || all.more) return count_later(now);
    actions_.emplace_back(machine::StartWatch{
        .watch = {prefix_, prefix_end(prefix_), /*start_revision=*/read.revision + 1}});
  }
  // Failed requests are not retried here, because the next instance that counts repeats them.
  void count_and_tidy(Instant now, const std::vector<KeyValue>& kvs) {
    std::vector<const KeyValue*> keys;
    keys.reserve(kvs.size());
    for (const KeyValue& kv : kvs) keys.push_back(&kv);
    const Census census(keys, cluster_id_);
    const Instant deadline = now + machine::kRequestTimeout;
    for (const KeyValue* record : census.vanished) {
      if (census.is_obsolete(*record)) {
        actions_.emplace_back(machine::SendRevoke{record->lease, deadline});
      } else if (Presence presence = Presence::of(*record); presence.size == 0) {
        // The instance died before its first count. Store a size, or it would count as lost
        // forever.
        presence.size = census.former_size;
        const Put put{record->key, presence.encode(cluster_id_, record->lease), record->lease};
        actions_.emplace_back(
            machine::SendTxn{0, {{modified_at(put.key, record->mod_revision)}, {put}}, deadline});
      }
    }
    wanted_.size = std::min(census.size, usual_size(now, census.size));
    wanted_.newest = census.newest;
  }
  // A replacement may start before its predecessor is killed, so growth counts only after a delay.
  // A new instance has almost no delay, so instances that start together count each other.
  std::int64_t usual_size(Instant now, std::int64_t size) {
    const Duration needed = size > usual_ ? std::min(kSurge, (now - began_at_) / 2) : kRestart;
    if (std::exchange(trend_, size <=> usual_) != (size <=> usual_)) usual_at_ = now + needed;
    if (usual_ == 0 || now >= usual_at_) usual_ = size;
    if (size == usual_) trend_ = std::strong_ordering::equal;
    if (size != usual_) next_at_ = usual_at_;
    return usual_;
  }

  std::string key_;
  std::string prefix_;
  LeaseId lease_;
  Random random_;
  std::uint64_t cluster_id_ = 0;
  Presence wanted_;
  Incarnation incarnation_;
  std::vector<Compare> guard_;  // so that a late write cannot bring the record back
  bool has_lease_ = false;
  bool counts_later_ = false;
  bool has_record_ = false;
  bool is_removed_ = false;
  bool is_refused_ = false;
  std::uint64_t request_ = 0;
  std::int64_t keys_ = 0;  // the service's key count at the last read
  std::int64_t usual_ = 0;
  std::strong_ordering trend_ = std::strong_ordering::equal;  // the size compared with `usual_`
  Instant usual_at_{};  // when the new size becomes `usual_`, if `trend_` continues
  Instant began_at_ = Instant::max();
  Instant next_at_ = Instant::max();
  Instant renew_at_ = Instant::max();
  Backoff backoff_{std::chrono::milliseconds(100), std::chrono::seconds(30)};
  std::vector<std::variant<machine::SendTxn, machine::SendGrant, machine::SendRenew,
                           machine::SendRevoke, machine::StartWatch, machine::StopWatch>>
      actions_;
};

}  // namespace conclave::registry
