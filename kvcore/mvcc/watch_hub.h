#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "conclave/mvcc/events.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/watcher_index.h"

namespace conclave::mvcc {

// The options of a watcher: the fields of etcdserverpb.WatchCreateRequest.
struct WatchSpec {
  std::string key;                  // empty: from the first key on, as "\0"
  std::string range_end;            // as in a RangeRequest: empty is one key, "\0" is no end
  std::int64_t start_revision = 0;  // 0 or below: the next change
  bool no_put = false;
  bool no_delete = false;
  bool prev_kv = false;
  bool progress_notify = false;
  bool fragment = false;

  friend bool operator==(const WatchSpec&, const WatchSpec&) = default;
  bool wants(const mvccpb::Event& event) const;
  // Whether both watchers get the same events, encoded in the same way.
  bool gets_same_events(const WatchSpec& other) const {
    return key == other.key && range_end == other.range_end && no_put == other.no_put &&
           no_delete == other.no_delete && prev_kv == other.prev_kv;
  }
};

// One revision's events for one watcher.
struct WatchPiece {
  SharedEvents events;
  std::vector<std::uint32_t> selected;  // indices into events->events, ascending; never empty
};

// The result of WatchHub::take().
struct WatchDelivery {
  std::vector<WatchPiece> pieces;  // by revision, ascending
  bool caught_up_from_store = false;
  // How much was read from the storage for it; pages that an earlier catch-up had read do not
  // count.
  std::size_t revisions_read = 0;
  std::uint64_t bytes_read = 0;
  // How many events were looked at, wanted or not.
  std::size_t events_examined = 0;
  // The store's revision, for the response's header after a catch-up. For live pieces, use the
  // revision of the last piece instead.
  std::int64_t store_revision = 0;
  // If not 0, the watcher's next revision is compacted: the watcher has been removed and gets
  // nothing more.
  std::int64_t compact_revision = 0;
  // If not 0, there are no pieces, and the watcher's next revision is too long for one. Read it
  // with an EventWalk, and then call pass().
  std::int64_t long_revision = 0;
  // There is more to take now; take_ready() will not name the watcher again for it.
  bool more = false;
};

struct WatchHubOptions {
  // How many revisions may wait for one watcher before it falls back to reading from the store.
  std::size_t max_pending_revisions = 1000;
  // How many bytes of events may wait for all watchers together; the oldest revisions are dropped
  // first.
  std::uint64_t max_recent_bytes = 32 << 20;
  // Bounds of one catch-up step.
  std::size_t max_step_revisions = 1000;
  std::uint64_t max_step_bytes = 2 << 20;
  // How many pages read by catch-up steps are kept for other watchers that catch up at about the
  // same revisions.
  std::size_t max_pages = 8;
  // How many watchers are looked at between two calls of take_ready(): a few milliseconds. The
  // revisions that are left wait. Beyond their limit, all watchers read them from the store.
  std::size_t max_routed_watchers = 32'768;
  std::size_t max_unrouted_revisions = 256;
};

// Routes the events of every revision to the watchers that want them.
//
// A watcher gets its events in order, each once, and all of them from its start revision on. A
// revision is never split. A new watcher that starts after the last revision received goes on
// without a gap.
//
// A watcher that starts in the past, or whose consumer is slow, *lags*: it reads from the store
// until it has caught up. So a slow consumer costs bounded memory and loses nothing, unless the
// store is compacted meanwhile, which it is then told. A revision waits in memory once, however
// many watchers want it, and watchers that catch up side by side share what is read. The consumer
// sets the pace:
//
//   hub.notify(applied.events);                   // after every change, in order
//   for (WatcherId id : hub.take_ready()) …       // these have something; each is named once
//   WatchDelivery delivery = hub.take(id, 100);   // when its stream can be written
//   if (delivery.more) …                          // take again when it can be written again
//
// Threads: one, the store's. Lifetime: create it after store.load(); the store must outlive it.
// Blocks only in storage reads; if one fails, deliveries are empty and store.failure() is set.
class WatchHub {
 public:
  explicit WatchHub(const Store& store, WatchHubOptions options = {});
  ~WatchHub();
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  // The caller chooses `id`, which must be above all ids used before. The range must not be empty
  // (see empty_range()).
  void add(WatcherId id, WatchSpec spec);
  // Returns false if there is no such watcher, also after it was told that its revision is
  // compacted.
  bool remove(WatcherId id);
  std::size_t size() const { return watchers_.size(); }
  void set_max_pending_revisions(std::size_t count) { options_.max_pending_revisions = count; }

  void notify(const SharedEvents& events);
  // Tells the hub that the store has taken over a later state. Watchers read the revisions in
  // between from the store, as far as they are not compacted.
  void store_replaced();

  // Returns, each once, the watchers for which new events or a catch-up have come since the last
  // call. Goes on with the revisions that are not routed yet.
  std::vector<WatcherId> take_ready();
  bool has_ready() const { return !ready_.empty() || is_routing(); }
  // Whether some watchers have yet to learn of a revision: then call take_ready() again soon.
  bool is_routing() const { return !unrouted_.empty(); }

  // Takes at most `max_revisions` (above 0) revisions and not many more than `max_bytes` bytes. If
  // there are no pieces but `more` is set, a catch-up step found nothing for this watcher. If there
  // is no such watcher, or nothing for it, the delivery is empty.
  WatchDelivery take(WatcherId id, std::size_t max_revisions, std::uint64_t max_bytes = UINT64_MAX);
  // Whether take() would read from the storage, which takes longer than everything else here.
  bool needs_storage(WatcherId id) const;
  // Takes back the pieces from `revision` on, which could not be sent; take() will return them
  // again. take_ready() does not name the watcher for them, as if `more` had been set.
  void give_back(WatcherId id, std::int64_t revision);
  // Makes take() report `revision` as long for this watcher, whose previous values make it so.
  void mark_long(WatcherId id, std::int64_t revision);
  // Lets the watcher go on after the long revision that take() has named. Take again afterwards.
  void pass(WatcherId id);

  // The revision up to which the watcher has got everything, for a progress notification. Empty
  // while the watcher has something to take, or while its start revision is still to come: such a
  // watcher has already seen what is before it, perhaps at another member.
  std::optional<std::int64_t> progress_revision(WatcherId id) const;
  const WatchSpec* spec(WatcherId id) const;  // null if there is no such watcher

 private:
  struct Watcher;
  struct Page;
  struct Bounds {
    std::size_t revisions;
    std::uint64_t bytes;
  };
  // Revisions that some watchers have yet to learn of.
  struct Unrouted {
    SharedEvents events;  // null: they may concern any watcher
    std::int64_t first;
    std::int64_t last;
  };
  struct Recent {
    SharedEvents events;
    std::size_t watcher_count = 0;  // that have this revision pending
  };
  void announce(Watcher& watcher);
  void set_lagging(Watcher& watcher, bool lagging);
  void enqueue(const SharedEvents& events);
  void route();
  bool find_watchers(const RevisionEvents& events);
  bool hand_out(const SharedEvents& events);
  bool make_lag(const Unrouted& revisions);
  void begin_next_revision();
  void add_pending(Watcher& watcher, const SharedEvents& events);
  void drop_pending(Watcher& watcher, std::size_t count);
  void drop_recent(std::map<std::int64_t, Recent>::iterator recent);
  void take_pending(Watcher& watcher, Bounds bounds, WatchDelivery& delivery);
  void catch_up(Watcher& watcher, Bounds bounds, WatchDelivery& delivery);
  std::shared_ptr<const Page> page_at(std::int64_t revision, WatchDelivery& delivery);

  const Store& store_;
  WatchHubOptions options_;
  WatcherIndex index_;
  std::unordered_map<WatcherId, std::unique_ptr<Watcher>> watchers_;
  std::vector<WatcherId> ready_;
  std::set<WatcherId> ids_;  // of watchers_, for a walk that can be interrupted
  std::deque<Unrouted> unrouted_;
  std::uint64_t unrouted_bytes_ = 0;
  std::size_t routing_work_ = 0;  // since the last take_ready()
  // How far the first of unrouted_ has got: its watchers and the next of them, or the next id.
  std::vector<WatcherId> found_;
  std::size_t next_found_ = 0;
  WatcherId next_id_ = 0;
  std::map<std::int64_t, Recent> recent_;  // the revisions that some watcher has pending
  std::uint64_t recent_bytes_ = 0;
  std::deque<std::shared_ptr<const Page>> pages_;  // the last used first; empty if no watcher lags
  std::size_t lagging_count_ = 0;
  std::int64_t routed_;  // the last revision that all watchers have learned of
};

// Whether no key can be in the range: `range_end` is not empty, not "\0", and not above `key`.
bool empty_range(std::string_view key, std::string_view range_end);

}  // namespace conclave::mvcc
