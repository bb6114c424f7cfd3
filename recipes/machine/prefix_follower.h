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
#include "conclave/store/lasting_refusal.h"
#include "conclave/store/store.h"

namespace conclave::machine {

struct FollowOptions {
  // Returns the options to watch all keys that begin with `prefix`, which may be empty.
  static FollowOptions of_prefix(const std::string& prefix);

  std::string key{};
  std::string range_end{};
  // The revision at which to read the range; the watch starts after it. 0 means the latest.
  std::int64_t after = 0;
  // The number of keys per read, or 0 for a single read. All pages are read at the same revision.
  std::int64_t page_size = 0;
  std::uint64_t cluster_id = 0;    // the cluster that revision `after` came from, or 0 if unknown
  Detail detail = Detail::values;  // what to read initially; watch events always include values
  // Retry about once a second if the store refuses a request, instead of stopping. Retries slow
  // down while the store keeps rejecting the login or denying permission.
  bool retries_refusals = false;
  // If periodic reads find changes that the watch has not delivered, restart the watch instead of
  // rereading the range. This avoids skipping changes, but the caller's cache may lag for longer.
  bool waits_for_watch = false;
  // How often a read (a probe) checks that the store is reachable and has not been wiped. 0 turns
  // probes off. A caller that holds a lease can use 0, because losing the lease reveals a wipe.
  Duration probe_interval = std::chrono::seconds(5);
  // Probes reread part of the range to verify the caller's cache. This limits their average rate.
  std::int64_t sampled_bytes_per_s = 1000;
};

// A snapshot of the whole range at `revision`. It replaces whatever the caller has cached.
struct Loaded {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;  // sorted by key
  // True if this is the snapshot at FollowOptions::after. `kvs` is empty if assume() was called.
  bool resumed = false;
  // True if the caller may have missed changes, because the store was compacted, wiped or restored.
  bool gap = false;
  // True if a compaction caused the gap, and nothing suggests that the store was wiped or restored.
  bool is_only_compacted = false;
};
// The watch events of one revision.
struct Advanced {
  std::int64_t revision = 0;
  std::vector<Event> events;
};
// The store has refused the read or the watch. No updates follow unless `retries_refusals` is set.
struct FollowFailed {
  Error error;
};
using FollowAction = std::variant<SendGet, StartWatch, StopWatch, Loaded, Advanced, FollowFailed>;

// A state machine that keeps its caller up to date with a range of keys. It reads the range at one
// revision, and watches it from the next revision on. The caller stores whatever it needs.
//
// A watch does not report an unreachable cluster. It also misses a wipe or restore if the new store
// has already reached the watch's revision. So this class also sends periodic reads, called probes.
// It rereads the whole range, and sets Loaded::gap, in these cases:
//
// - The watch ends because the store no longer has the revisions that the watch needs.
// - The cluster id changes, or the store's revision goes backwards.
// - A probe at the last revision that the watch delivered finds unexpected keys.
// - Two probes at the current revision find unexpected keys, and the watch has delivered nothing
//   between the two. `waits_for_watch` turns this case off.
// - The watch does not deliver the caller's own write; see expect_write().
//
// Run it with driver.h or blocking_follower.h, or embed it by deriving from FollowingMachine.
class PrefixFollower {
 public:
  explicit PrefixFollower(FollowOptions options);

  // Call this before start() if you have already cached the keys at revision FollowOptions::after.
  // start() then only counts the keys at that revision, and rereads them if the count differs.
  void assume(std::span<const KeyValue> kvs);
  void start(Instant now);
  // If the cluster id has changed, rereads the range and returns true. Calling this before each
  // response and watch event is optional, but detects a replaced cluster sooner.
  bool on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& response);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);
  // Applies backpressure: stops the watch until resume() continues it from the same revision. If
  // the store has compacted meanwhile, the follower rereads the range and sets `gap`.
  void pause();
  void resume();
  // Rereads the range and sets Loaded::gap. Call this if the caller's cache seems to be wrong.
  void reload(Instant now);
  // Call expect_write() after a successful write to the range, and confirm_write() when an update
  // shows that write. If confirm_write() is not called within 10 s, the range is reread, because a
  // restore from a backup may have undone the write.
  void expect_write(Instant now) { reload_at_ = now + std::chrono::seconds(10); }
  void confirm_write() { reload_at_ = Instant::max(); }

  std::vector<FollowAction> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const;
  Instant answered_at() const { return answered_at_; }
  // The latest error. It is cleared when the store responds; until then, the cache may be stale.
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
  void on_page(Instant now, const Result<GetResult>& response);
  void start_watch();
  void advance(const std::vector<Event>& events);
  void retry_or_end(Instant now, const Error& error);
  void note_answer(Instant when);
  void schedule_probe(Instant now);
  void send_probe(Instant now, Probe probe);
  void sample_if_due(Instant now);
  void on_probe(Instant now, const SentProbe& sent, const Result<GetResult>& response);

  FollowOptions options_;
  Phase phase_;
  bool paused_ = false;
  bool assumes_keys_ = false;  // true if the caller has passed its cached keys to assume()
  // While watching, this is the last revision whose events have been delivered. While loading, it
  // is the revision at which all pages are read, or 0 until the first page has arrived.
  std::int64_t revision_;
  RangeDigest digest_;
  Loaded next_;                // the next Loaded to report, with the pages read so far
  std::uint64_t request_ = 0;  // the latest request's id; responses to older requests are ignored
  Instant retry_at_ = Instant::max();
  Instant reload_at_ = Instant::max();
  Backoff backoff_ = kRetryBackoff;
  LastingRefusal refusal_;
  Instant answered_at_ = Instant::min();
  std::optional<Error> problem_;

  std::optional<SentProbe> probe_;     // the probe that is waiting for a response, if any
  Instant probe_at_ = Instant::max();  // Instant::max() while a probe is unanswered
  Instant sample_at_ = Instant::min();
  std::int64_t probes_until_count_ = 0;
  std::int64_t mismatch_revision_ = 0;  // revision_ when a probe last found unexpected keys, or 0
  std::vector<FollowAction> actions_;
};

// The base class of a state machine that embeds a PrefixFollower. `Own` lists the subclass's extra
// action types. SendGet and the watch id 0 are reserved for the PrefixFollower.
template <class... Own>
class FollowingMachine {
 public:
  using Action = std::variant<SendGet, StartWatch, StopWatch, Own...>;

  virtual void start(Instant now) {
    follower_.start(now);
    take_updates(now);
  }
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& response) {
    follower_.on_get(now, request, response);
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

  // Passes the PrefixFollower's updates to take(), and queues its requests for sending. A subclass
  // can override this function to act after each response, watch event or timer.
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
