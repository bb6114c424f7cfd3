#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/range_digest.h"
#include "conclave/store/store.h"

namespace conclave::machine {

struct FollowOptions {
  // Returns the options to follow all keys that begin with `prefix`, which may be empty.
  static FollowOptions of_prefix(const std::string& prefix);

  std::string key{};
  std::string range_end{};
  // The revision to resume from, if the caller already has it. 0 starts from the current state.
  std::int64_t after = 0;
  // The number of keys per read, or 0 for a single read. All pages are read at the same revision.
  std::int64_t page_size = 0;
  std::uint64_t cluster_id = 0;    // the cluster that `after` refers to, or 0 if unknown
  Detail detail = Detail::values;  // what Loaded contains; events always include values
  // If the store refuses a request, retry once a second instead of ending.
  bool retries_refusals = false;
  // If probes find changes that the watch has not delivered, restart the watch instead of reading
  // the range again. Set this if every single change matters more than having the latest state.
  bool waits_for_watch = false;
  // 0 turns probes off. That suits a caller who would notice a wiped store by losing a lease.
  Duration probe_interval = std::chrono::seconds(5);
  // The average rate at which probes may read keys and values to compare them.
  std::int64_t sampled_bytes_per_s = 1000;
};

// The whole range at `revision`. It replaces the caller's copy.
struct Loaded {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;  // sorted by key
  // True if this is the state at FollowOptions::after. `kvs` is then empty if assume() was called.
  bool resumed = false;
  // True if the caller may have missed changes, because the store has compacted them, or because
  // the store was wiped or restored from a backup.
  bool gap = false;
  // True if a compaction caused the gap, and nothing suggests that the store was wiped or restored.
  bool is_only_compacted = false;
};
// The next revision in which the range has changed, with all its events.
struct Advanced {
  std::int64_t revision = 0;
  std::vector<Event> events;
};
// The store has refused the read or the watch. The follower ends unless `retries_refusals` is set.
struct FollowFailed {
  Error error;
};
using FollowAction = std::variant<SendGet, StartWatch, StopWatch, Loaded, Advanced, FollowFailed>;

// A state machine that keeps its caller up to date with a range of keys. It reads the range at one
// revision, and watches it from the next revision on. The caller stores whatever it needs.
//
// A watch reports neither that the cluster is unreachable, nor that a wiped or restored store has
// caught up with the watch's revision. So the follower also sends periodic reads, called probes. It
// reads the range again, and sets `gap`, when
//
// - the watch ends because the store no longer has the revisions that it needs,
// - the cluster id changes, or the store's revision is below the follower's,
// - a probe at the follower's own revision finds keys that differ from the follower's,
// - two probes at the current revision find different keys, and the watch has delivered nothing
//   between them (unless `waits_for_watch` is set), or
// - the watch does not deliver the caller's own write; see expect_write().
//
// Run a follower with driver.h or blocking_follower.h, or derive a machine from FollowingMachine.
class PrefixFollower {
 public:
  explicit PrefixFollower(FollowOptions options);

  // A caller that already has the keys of revision `after` passes them here, before start(). The
  // follower then rereads them only if the store has a different number of keys at that revision.
  void assume(std::span<const KeyValue> kvs);
  void start(Instant now);
  // Optional. Pass Store::cluster_id() before each response and notice, so that a new watch cannot
  // wait for revisions of a cluster that has been replaced. Returns whether the id has changed.
  bool on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);
  // Applies backpressure: stops the watch until resume() continues it from the same revision. If
  // the store has compacted meanwhile, the follower rereads the range and sets `gap`.
  void pause();
  void resume();
  // Rereads the range and sets `gap`. Call this if the caller's copy seems to be wrong.
  void reload(Instant now);
  // Call expect_write() after a successful write to the range, and confirm_write() when an update
  // shows that write. Without the confirmation, the follower reloads after 10 s. This detects a
  // restore that undoes the write before the watch has delivered it.
  void expect_write(Instant now) { reload_at_ = now + std::chrono::seconds(10); }
  void confirm_write() { reload_at_ = Instant::max(); }

  std::vector<FollowAction> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const;
  // When the store last responded, or Instant::min() if it never has.
  Instant answered_at() const { return answered_at_; }
  // The latest error, until the store responds again. Meanwhile the caller's copy may be stale.
  const std::optional<Error>& problem() const { return problem_; }

 private:
  enum class Phase : std::uint8_t {
    resuming,  // reading the range at FollowOptions::after
    loading,   // reading the range at the current revision
    watching,
    ended,
  };
  struct SentProbe {
    Probe probe;
    std::int64_t revision = 0;  // the follower's revision when the probe was sent
    Instant sent_at{};
  };

  bool is_watching() const { return phase_ == Phase::watching && !paused_; }
  void read_page(Instant now);
  void load_present(Instant now);
  void on_page(Instant now, const Result<GetResult>& answer);
  void start_watch();
  void advance(const std::vector<Event>& events);
  void retry_or_end(Instant now, const Error& error);
  void note_answer(Instant when);
  void schedule_probe(Instant now);
  void send_probe(Instant now, Probe probe);
  void sample_if_due(Instant now);
  void on_probe(Instant now, const SentProbe& sent, const Result<GetResult>& answer);

  FollowOptions options_;
  Phase phase_;
  bool paused_ = false;
  bool assumes_keys_ = false;  // assume() has filled digest_
  // While watching, the revision up to which the caller and digest_ have every change. While
  // reading, the revision at which all pages are read, or 0 until the first page has arrived.
  std::int64_t revision_;
  RangeDigest digest_;
  Loaded next_;                // the next Loaded to report, with the pages read so far
  std::uint64_t request_ = 0;  // the latest request's id; responses to older requests are ignored
  Instant retry_at_ = Instant::max();
  Instant reload_at_ = Instant::max();
  Backoff backoff_ = kRetryBackoff;
  Instant answered_at_ = Instant::min();
  std::optional<Error> problem_;

  std::optional<SentProbe> probe_;     // set while `request_` is an unanswered probe
  Instant probe_at_ = Instant::max();  // Instant::max() while a probe is unanswered
  Instant sample_at_ = Instant::min();
  std::int64_t probes_until_count_ = 0;
  std::int64_t mismatch_revision_ = 0;  // revision_ at the last probe that did not match, or 0
  std::vector<FollowAction> actions_;
};

// The base class of a state machine that contains a follower. `Own` lists the subclass's own action
// types. The subclass must not use SendGet or WatchId{}, because the follower uses them.
template <class... Own>
class FollowingMachine {
 public:
  using Action = std::variant<SendGet, StartWatch, StopWatch, Own...>;

  virtual void start(Instant now) {
    follower_.start(now);
    take_updates(now);
  }
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer) {
    follower_.on_get(now, request, answer);
    take_updates(now);
  }
  void on_watch(Instant now, const WatchNotice& notice) {
    follower_.on_watch(now, notice);
    take_updates(now);
  }
  virtual void on_timer(Instant now) {
    follower_.on_timer(now);
    take_updates(now);
  }
  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }

 protected:
  explicit FollowingMachine(FollowOptions options) : follower_(std::move(options)) {}
  ~FollowingMachine() = default;

  // Passes the follower's updates to take(), and its requests to the driver. A subclass can
  // override this function to act after each input.
  virtual void take_updates(Instant now) {
    for (FollowAction& action : follower_.take_actions()) {
      std::visit(
          [&]<class One>(One& one) {
            if constexpr (std::constructible_from<Action, One>) {
              actions_.emplace_back(std::move(one));
            } else {
              take(now, one);
            }
          },
          action);
    }
  }
  virtual void take(Instant now, const Loaded& loaded) = 0;
  virtual void take(Instant now, const Advanced& advanced) = 0;
  virtual void take(Instant now, const FollowFailed& failed) = 0;

  PrefixFollower follower_;
  std::vector<Action> actions_;
};

}  // namespace conclave::machine
