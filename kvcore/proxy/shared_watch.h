#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "conclave/proxy/shared_watches.h"

namespace conclave::proxy {

// A watch at the store, with its log and its watchers. This class only holds the state;
// SharedWatches makes all decisions.
class SharedWatch final : public StoreWatch::Owner {
 public:
  SharedWatch(SharedWatches& watches, WatchGroup& group, std::int64_t start_revision)
      : group(group),
        is_known(start_revision != 0),
        passed(start_revision - 1),
        reached(start_revision - 1),
        watches_(watches) {}

  std::uint64_t end() const { return begin + log.size(); }
  bool is_idle(const Watcher& watcher) const { return watcher.position == end(); }
  // Whether a watcher whose next revision is `next_revision` can be served from this watch.
  bool covers(std::int64_t next_revision) const { return is_known && passed < next_revision; }

  WatchGroup& group;
  std::shared_ptr<client::Caller> caller;
  std::unique_ptr<StoreWatch> watch;  // uses the caller

  std::vector<Watcher*> watchers{};
  std::size_t idle = 0;  // how many watchers have read the whole log

  std::deque<std::shared_ptr<const EventBatch>> log{};
  std::uint64_t begin = 0;  // number of the first batch in the log
  std::uint64_t bytes = 0;
  bool is_paused = false;

  bool is_known;                // the start revision is known
  std::int64_t passed;          // the log has no events up to this revision
  std::int64_t reached;         // events up to this revision have arrived
  std::int64_t confirmed = 0;   // the same, by a progress answer, which old etcd may send early
  std::int64_t created_at = 0;  // the store's revision when it was created
  bool is_current = false;      // has received all events up to created_at

  std::vector<std::uint64_t> asked{};   // questions that the pending progress request answers
  std::vector<std::uint64_t> to_ask{};  // questions for the next one

 private:
  void on_created(const etcdserverpb::ResponseHeader& header) override {
    watches_.created(*this, header);
  }
  void on_events(const etcdserverpb::WatchResponse& response) override {
    watches_.came(*this, response);
  }
  void on_progress(const etcdserverpb::ResponseHeader& header, bool is_answer) override {
    watches_.progressed(*this, header, is_answer);
  }
  void on_end(StoreWatch::End end, const etcdserverpb::WatchResponse& response) override {
    watches_.ended(*this, end, response);
  }

  SharedWatches& watches_;
};

// All watches with the same scope.
struct WatchGroup {
  Scope scope;
  std::vector<std::unique_ptr<SharedWatch>> watches{};
  SharedWatch* opening = nullptr;  // will create the watchers in `asked`
  std::vector<Watcher*> asked{};
  std::vector<Watcher*> waiting{};  // will be created after those
};

}  // namespace conclave::proxy
