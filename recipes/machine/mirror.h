#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/store/store.h"

namespace conclave::machine {

struct MirrorOptions {
  std::string key;
  std::string range_end;
  // Resume from this revision, which the owner already knows. 0: start from the current state.
  std::int64_t after = 0;
  // The number of keys per page; 0: no paging. The mirror reads all pages at the same revision.
  std::int64_t page_size = 0;
  // An owner that needs only the changes since `after` sets this to its key count at that revision.
  // If the store's count differs, the mirror reads the whole range and sets `gap`.
  std::optional<std::int64_t> known_keys{};
  std::uint64_t cluster_id = 0;  // of the cluster that `after` is from; 0: not known
};

// The whole range at `revision`. It replaces what the owner knew.
struct Loaded {
  std::int64_t revision = 0;
  std::vector<KeyValue> kvs;  // by key
  // This is the state at MirrorOptions::after; with known_keys, `kvs` is empty.
  bool resumed = false;
  // Changes since the last state that the owner knew may be missing: the store had compacted them,
  // or another store has taken its place, from a backup perhaps.
  bool gap = false;
};
// The next revision in which the range has changed, with all its events.
struct Advanced {
  std::int64_t revision = 0;
  std::vector<Event> events;
};
// The store refuses the read or the watch; the mirror has ended.
struct MirrorFailed {
  Error error;
};
using MirrorAction = std::variant<SendGet, StartWatch, StopWatch, Loaded, Advanced, MirrorFailed>;

// Keeps its owner's picture of a range in step with the store, without clock or I/O: reads the
// range at one revision, watches it from the next one on, and reads it again when the store no
// longer has the revisions that the watch needs. The owner keeps as much of the range as it wants.
//
// A host can run a mirror directly (driver.h), or another machine can embed it. That machine must
// forward SendGet responses, notices of WatchId{} and on_timer() to the mirror, and must not use
// SendGet or that watch id itself.
class Mirror {
 public:
  explicit Mirror(MirrorOptions options);

  void start(Instant now);
  // Optional: call this before each response and notice with Store::cluster_id(). The mirror
  // rereads the range when the id changes. Otherwise a watch that is being created just then could
  // wait for revisions of the old cluster.
  void on_cluster(Instant now, std::uint64_t cluster_id);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_watch(Instant now, const WatchNotice& notice);
  void on_timer(Instant now);
  // Applies backpressure: stops the watch until resume() continues it from the same revision. If
  // the store has compacted meanwhile, the mirror rereads the range and sets `gap`.
  void pause();
  void resume();
  // Rereads the range and sets `gap`. The owner calls this when it suspects that its copy is wrong.
  void reload(Instant now);

  std::vector<MirrorAction> take_actions();
  Instant timer() const { return retry_at_; }

 private:
  void load(Instant now);
  void load_anew(Instant now);
  void watch_on();
  void advance(const std::vector<Event>& events);
  void fail(Error error);

  MirrorOptions options_;
  bool loading_ = true;  // there is no revision to watch from yet
  bool paused_ = false;
  bool failed_ = false;
  bool resuming_;                 // the state at options_.after is being read
  bool gap_ = false;              // the value of `gap` in the next Loaded
  std::int64_t load_revision_;    // the revision of all pages; 0: the first page sets it
  std::vector<KeyValue> loaded_;  // the pages so far
  std::int64_t revision_ = 0;     // the owner knows every change up to this one
  std::uint64_t request_ = 0;     // the id of the latest request
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = kRetryBackoff;
  std::vector<MirrorAction> actions_;
};

// For a machine that embeds a mirror: calls `take` with each Loaded, Advanced and MirrorFailed, and
// adds the mirror's requests to those of the machine.
template <class Action, class Take>
void follow(Mirror& mirror, std::vector<Action>& actions, Take take) {
  for (MirrorAction& action : mirror.take_actions()) {
    std::visit(
        [&]<class One>(One& one) {
          if constexpr (std::same_as<One, Loaded> || std::same_as<One, Advanced> ||
                        std::same_as<One, MirrorFailed>) {
            take(one);
          } else {
            actions.emplace_back(std::move(one));
          }
        },
        action);
  }
}

}  // namespace conclave::machine
