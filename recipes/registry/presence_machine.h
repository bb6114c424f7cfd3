#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/presence.h"
#include "conclave/store/store.h"

namespace conclave::registry {

// Keeps the presence record (presence.h) of one instance. After each change of the service, it
// counts the instances, notes that size in the record, and removes the records of replaced
// instances. A dead instance counts no more, so its record has the size that the service should
// return to. No failure of this machine delays the registration.
class PresenceMachine {
 public:
  using Action = std::variant<machine::SendTxn, machine::SendGrant, machine::SendRenew,
                              machine::SendRevoke, machine::StartWatch, machine::StopWatch>;

  PresenceMachine(const Instance& instance, std::string_view key_namespace, std::uint64_t seed);

  // Without an incarnation, the machine pauses and leaves the record as it is.
  void keep(Instant now, const Instance& instance, const Origin& origin, Incarnation incarnation);
  // Pauses, and removes the record.
  void remove(Instant now);
  // Whether the store may have taken a record from this machine, so that the user may delete it.
  bool has_written() const { return has_written_; }

  void on_cluster(std::uint64_t cluster_id) { cluster_id_ = cluster_id; }
  void on_grant(Instant now, const Result<Grant>& answer);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_renew(Instant, const Result<Renewal>&) {}  // the next one follows in time
  void on_revoke(Instant, const Result<void>&) {}    // the record is also deleted, or seen again
  void on_timer(Instant now);
  Instant timer() const { return std::min(next_at_, renew_at_); }
  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }

 private:
  void pause();
  void count_later(Instant now);
  void retry(Instant now, const Error& error);
  void on_read(Instant now, const TxnResult& read);
  std::int64_t count_and_tidy(Instant now, const std::vector<KeyValue>& kvs);

  Instance name_;  // only its service and id
  LeaseId lease_;
  Random random_;
  std::uint64_t cluster_id_ = 0;
  Presence wanted_;
  Incarnation incarnation_;
  bool has_lease_ = false;
  bool has_written_ = false;
  bool is_removed_ = false;
  std::uint64_t request_ = 0;  // the read under way, or else the write
  bool is_reading_ = false;
  std::int64_t keys_ = 0;  // how many the service had at the last read
  Instant next_at_ = Instant::max();
  Instant renew_at_ = Instant::max();
  Backoff backoff_{std::chrono::milliseconds(100), std::chrono::seconds(5)};
  std::vector<Action> actions_;
};

}  // namespace conclave::registry
