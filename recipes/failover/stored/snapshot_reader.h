#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/machine/actions.h"
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::election {

// Reads all keys of an election at one revision, and again whenever a watch reports a change.
// Events are not applied directly, because several watches deliver them in no common order. The
// exception is a new replication position, which depends on no other key and changes too often to
// read everything each time. The reads use no transaction, which a full etcd would refuse.
//
// PrefixFollower is not used, because a decision needs two prefixes (the queue and the entries) at
// the same revision, and the user may lack permission to read the keys between them.
//
// The owner must forward all responses to SendGet, the notices of the watches with ids below
// kWatches, and on_timer().
class SnapshotReader {
 public:
  using Action = std::variant<machine::SendGet, machine::StartWatch, machine::StopWatch>;
  static constexpr std::size_t kWatches = 3;

  // Which changes trigger a new read. Each level includes the levels before it.
  enum class Interest : std::uint8_t { none, signals, queue, entries };

  explicit SnapshotReader(const std::string& name) : name_(name), keys_(name) {}

  // Raising the interest discards the snapshot, and reads a new one.
  void want(Instant now, Interest interest);
  void refresh(Instant now);
  // Call this if the user may read only the queue. The candidates' status keys are then left out.
  void do_without_entries() { with_entries_ = false; }

  // Both return an error if the store has refused the request. The reader retries in any case.
  Result<void> on_get(Instant now, std::uint64_t request, const Result<GetResult>& response);
  Result<void> on_watch(Instant now, machine::WatchId watch, const WatchNotice& notice);
  void on_timer(Instant now);

  // Null until a read has finished.
  const Snapshot* snapshot() const { return snapshot_ ? &*snapshot_ : nullptr; }
  Instant timer() const { return retry_at_; }

  template <class To>
  void move_actions(std::vector<To>& to) {
    for (Action& action : actions_) {
      std::visit([&to](auto& one) { to.emplace_back(std::move(one)); }, action);
    }
    actions_.clear();
  }

 private:
  void read(Instant now);
  void join(Instant now, const std::vector<KeyValue>& own_kvs);
  void finish(Instant now, Snapshot snapshot);
  bool is_wanted(std::size_t watch) const { return watch < static_cast<std::size_t>(interest_); }

  std::string name_;
  Keys keys_;
  bool with_entries_ = true;
  Interest interest_ = Interest::none;
  std::array<bool, kWatches> watching_{};
  std::optional<Snapshot> snapshot_;
  std::uint64_t request_ = 0;
  bool reading_ = false;
  std::optional<GetResult> queue_;       // the queue, while the other keys are being read
  std::optional<Snapshot> unconfirmed_;  // withheld until a second read shows the same queue
  std::int64_t watched_revision_ = 0;    // the latest revision that a watch has reported
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal lasting_refusal_;
  std::vector<Action> actions_;
};

}  // namespace conclave::election
