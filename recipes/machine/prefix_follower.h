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
  // All keys that begin with `prefix`, which may be empty.
  static FollowOptions of_prefix(const std::string& prefix);

  std::string key{};
  std::string range_end{};
  // Resume from this revision, which the owner already knows. 0: start from the current state.
  std::int64_t after = 0;
  // The number of keys per page; 0: no paging. All pages are read at the same revision.
  std::int64_t page_size = 0;
  std::uint64_t cluster_id = 0;    // of the cluster that `after` is from; 0: not known
  Detail detail = Detail::values;  // of Loaded; events always have their values
  // Try again once a second after the store has refused a request, instead of ending.
  bool retries_refusals = false;
  // If probes find changes that a silent watch has not delivered, start the watch again instead of
  // reading the range. That suits an owner that needs every change more than the latest state.
  bool waits_for_watch = false;
  // 0: no probes. That suits an owner with a lease, which learns of a replaced store by losing it.
  Duration probe_interval = std::chrono::seconds(5);
  // How much the probes may read, on average, to compare keys and values.
  std::int64_t sampled_bytes_per_s = 1000;
};

// The whole range at `revision`. It replaces what the owner knew.
struct Loaded {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;  // by key
  // This is the state at FollowOptions::after. `kvs` is empty if the owner has called assume().
  bool resumed = false;
  // Changes since the last state that the owner knew may be missing: the store had compacted them,
  // or another store has taken its place, from a backup perhaps.
  bool gap = false;
  // The gap is that of a compaction, and nothing has pointed to another store.
  bool is_only_compacted = false;
};
// The next revision in which the range has changed, with all its events.
struct Advanced {
  std::int64_t revision = 0;
  std::vector<Event> events;
};
// The store refuses the read or the watch. Without `retries_refusals`, the follower has ended.
struct FollowFailed {
  Error error;
};
using FollowAction = std::variant<SendGet, StartWatch, StopWatch, Loaded, Advanced, FollowFailed>;

// Keeps its owner in step with a range of keys, without clock or I/O. It reads the range at one
// revision and watches it from the next one on. The owner keeps as much of the range as it wants.
//
// A watch is silent while the store is unreachable, and it simply goes on in a wiped or restored
// store that has reached its revision again. So the follower also probes the store. It reads the
// range again, and sets `gap`, when
//
// - the watch ends because the store lacks its revisions,
// - the cluster id changes, or the store's revision is below the follower's,
// - a probe at the follower's own revision finds other keys than the follower has,
// - two probes of the present find other keys, and the watch has delivered nothing between them,
//   unless `waits_for_watch` is set, or
// - the watch does not deliver the owner's own write; see expect_write().
//
// A host can run a follower directly (driver.h, blocking_follower.h), or a machine can derive from
// FollowingMachine.
class PrefixFollower {
 public:
  explicit PrefixFollower(FollowOptions options);

  // An owner that already has the keys of revision `after` passes them before start(). They are not
  // read again, unless the store has another number of keys at that revision.
  void assume(std::span<const KeyValue> kvs);
  void start(Instant now);
  // Optional: call this before each response and notice with Store::cluster_id(). Otherwise a watch
  // that is being created just when the id changes could wait for revisions of the old cluster.
  // Returns whether the id has changed.
  bool on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);
  // Applies backpressure: stops the watch until resume() continues it from the same revision. If
  // the store has compacted meanwhile, the follower rereads the range and sets `gap`.
  void pause();
  void resume();
  // Rereads the range and sets `gap`. The owner calls this when it suspects that its copy is wrong.
  void reload(Instant now);
  // The store has acknowledged a write of the owner. If it goes back to a backup before the watch
  // has delivered that write, the watch notices nothing. So the follower reloads after 10 s, unless
  // the owner has seen the write in an update by then, and has called confirm_write().
  void expect_write(Instant now) { reload_at_ = now + std::chrono::seconds(10); }
  void confirm_write() { reload_at_ = Instant::max(); }

  std::vector<FollowAction> take_actions();
  Instant timer() const;
  // When the store last answered; Instant::min(): never.
  Instant answered_at() const { return answered_at_; }
  // The last error, until the store answers again. Meanwhile the owner's keys may be out of date.
  const std::optional<Error>& problem() const { return problem_; }

 private:
  enum class Phase : std::uint8_t {
    resuming,  // reads the state at FollowOptions::after
    loading,   // reads the present state
    watching,
    ended,
  };
  struct SentProbe {
    Probe probe;
    std::int64_t revision = 0;  // of the follower, when the probe was made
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
  bool assumes_keys_ = false;  // digest_ began with the owner's keys of FollowOptions::after
  // While watching, the owner has every change up to this revision, and digest_ has those keys.
  // While reading, it is the revision of all pages, or 0 until the first page has come.
  std::int64_t revision_;
  RangeDigest digest_;
  Loaded next_;                // the pages so far, and `gap`
  std::uint64_t request_ = 0;  // answers to all earlier requests are ignored
  Instant retry_at_ = Instant::max();
  Instant reload_at_ = Instant::max();
  Backoff backoff_ = kRetryBackoff;
  Instant answered_at_ = Instant::min();
  std::optional<Error> problem_;

  std::optional<SentProbe> probe_;     // set while `request_` is an unanswered probe
  Instant probe_at_ = Instant::max();  // Instant::max() while a probe is unanswered
  Instant sample_at_ = Instant::min();
  std::int64_t probes_until_count_ = 0;
  std::int64_t mismatch_revision_ = 0;  // revision_ when a probe last found other keys; 0: never
  std::vector<FollowAction> actions_;
};

// The base of a machine that embeds a follower. `Own` are the machine's further actions and facts.
// The machine must not use SendGet or WatchId{} itself.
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

  // Passes the follower's updates to take(), and its requests to the driver. A machine overrides it
  // to act after each input.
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
