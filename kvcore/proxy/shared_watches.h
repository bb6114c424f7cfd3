#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/proxy/event_batch.h"
#include "conclave/proxy/store_watch.h"

namespace conclave::proxy {

class SharedWatch;
struct WatchGroup;

// A watcher that a client has asked for.
struct Watcher {
  EventFilter filter{};
  // The first revision whose events the watcher has not received. 0: it starts at the revision
  // after its creation.
  std::int64_t next_revision = 0;

  // Only SharedWatches uses the rest.
  WatchGroup* group = nullptr;
  SharedWatch* shared = nullptr;  // null until the store has created the watcher
  std::size_t place = 0;          // among the watchers of `shared`
  std::uint64_t position = 0;     // number of the next batch to read from its log
};

struct SharedLimits {
  std::uint64_t log_bytes_max = 1 << 20;   // the log of a shared watch may grow to this, and
  std::uint64_t log_bytes_min = 16 << 10;  // to this if all logs together are near their limit
  std::uint64_t bytes_of_all_logs = 256 << 20;
  // A watcher waits for a shared watch that is at most this many revisions behind its start.
  std::int64_t revisions_near = 10'000;
};

// Decides which watch at the store serves which watcher.
//
// Every watcher is first created at the store, under the token of its client, so that the store
// decides who may watch what, and its refusals reach the client unchanged. One request creates all
// watchers of the same scope that ask at the same time. If an older watch can serve them, they join
// that one, and the new watch ends.
//
// A shared watch keeps a log of its latest events. A watcher may join if all events that it still
// needs are in the log or yet to arrive. Otherwise, because it starts in the past or its client
// reads slowly, it gets a watch of its own, which ends when it has caught up. If the log is too
// long and some watcher has read all of it, the oldest events are dropped, and watchers that still
// need them move to other watches. If none has, the proxy stops reading from the store.
//
// Threads: the executor's tasks.
class SharedWatches {
 public:
  // The owner of the watchers. Its functions may not call SharedWatches, except on_settled().
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_created(Watcher& watcher, const etcdserverpb::ResponseHeader& header) = 0;
    // Events have arrived from the store, whichever watchers want them.
    virtual void on_response(const etcdserverpb::WatchResponse& response) = 0;
    // next() may return a response for the watcher.
    virtual void on_events(Watcher& watcher) = 0;
    // There was no event for a while, and the watcher has received everything up to this revision.
    virtual void on_progress(Watcher& watcher, const etcdserverpb::ResponseHeader& header) = 0;
    // The watcher has ended, perhaps before it was created.
    virtual void on_end(Watcher& watcher, StoreWatch::End end,
                        const etcdserverpb::WatchResponse& response) = 0;
    // The answer to ask_progress().
    virtual void on_answer(std::uint64_t question, const etcdserverpb::ResponseHeader& header) = 0;
    // Called after the last callback for one message from the store.
    virtual void on_settled() = 0;
  };
  using CallerOf = std::function<std::shared_ptr<client::Caller>(const std::string& token)>;

  SharedWatches(const Upstream& upstream, CallerOf caller_of, const SharedLimits& limits,
                Owner& owner);
  ~SharedWatches();
  SharedWatches(const SharedWatches&) = delete;
  SharedWatches& operator=(const SharedWatches&) = delete;

  // Adds a watcher, which must not move in memory until remove() or on_end().
  void add(Watcher& watcher, const Scope& scope);
  void remove(Watcher& watcher);

  // The next response for the watcher; null if there is none yet.
  struct Next {
    std::shared_ptr<const EventBatch> batch{};
    std::int64_t from = 0;  // the watcher already has earlier revisions
  };
  Next next(Watcher& watcher);

  // Requests a progress notification on the shared watch that serves this watcher. Returns false if
  // the watch has already queued this question, or the watcher is not created yet.
  bool ask_progress(Watcher& watcher, std::uint64_t question);
  // Whether next() has returned all events for the watcher up to this revision.
  bool has_all(const Watcher& watcher, std::int64_t revision) const;

  // Call it once a second.
  void tick();
  // Fails if StoreWatch::check_served() does for any watch.
  api::Reply<void> check_served() const;

  std::size_t size() const { return size_; }  // watches at the store

 private:
  friend class SharedWatch;

  SharedWatch& open(WatchGroup& group, std::int64_t start_revision);
  void close(SharedWatch& shared);
  void ask_store(WatchGroup& group);
  SharedWatch* find(const WatchGroup& group, std::int64_t next_revision) const;
  void place(Watcher& watcher);
  void attach(Watcher& watcher, SharedWatch& shared);
  void detach(Watcher& watcher);
  void merge(WatchGroup& group);
  void tidy(WatchGroup& group);
  void trim(SharedWatch& shared);

  void created(SharedWatch& shared, const etcdserverpb::ResponseHeader& header);
  void came(SharedWatch& shared, const etcdserverpb::WatchResponse& response);
  void progressed(SharedWatch& shared, const etcdserverpb::ResponseHeader& header, bool is_answer);
  void ended(SharedWatch& shared, StoreWatch::End end, const etcdserverpb::WatchResponse& response);

  const Upstream upstream_;
  const CallerOf caller_of_;
  const SharedLimits limits_;
  Owner& owner_;
  std::map<Scope, std::unique_ptr<WatchGroup>> groups_;
  std::size_t size_ = 0;
  std::uint64_t log_bytes_ = 0;
};

}  // namespace conclave::proxy
