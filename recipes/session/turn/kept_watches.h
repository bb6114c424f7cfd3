#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "conclave/store/store.h"

namespace conclave::session {

// The watches that a session keeps open between acquisitions. A program that takes a busy lock
// repeatedly waits for the same keys each time, so reusing their watches saves requests.
//
// Each watch starts at the current revision, because etcd delays past events by up to 100 ms. A
// watch without subscribers is closed after a second, or after a few events.
//
// Use this class only on the executor's thread. Call clear() on that thread before another thread
// destroys the object.
class KeptWatches {
  struct Kept;

 public:
  using Sink = std::function<void(const WatchNotice&)>;
  struct Subscription {
    std::weak_ptr<Kept> kept{};
    std::uint64_t id = 0;
    // Notices that arrived before subscribe(). Handle these before any notice that the sink gets.
    std::vector<WatchNotice> earlier{};
  };

  explicit KeptWatches(Store& store) : store_(store) {}
  KeptWatches(const KeptWatches&) = delete;
  KeptWatches& operator=(const KeptWatches&) = delete;

  // Sends the events after revision `after` to `sink`. The first notice is `created`, and has the
  // watch's start revision. If the watch started later than `after`, events may be missing. If
  // `only_key` is set, the sink gets only the batches of events that include this key.
  Subscription subscribe(Watch watch, std::int64_t after, Sink sink,
                         const std::string& only_key = {});
  void unsubscribe(Subscription& subscription);
  void clear();

 private:
  using Name = std::tuple<std::string, std::string, bool>;  // key, range_end, no_put

  void on_notice(Kept& kept, const WatchNotice& notice);
  void close_when_idle(const std::shared_ptr<Kept>& kept);
  void close(Kept& kept);

  Store& store_;
  std::map<Name, std::shared_ptr<Kept>> watches_;
  std::uint64_t last_subscriber_ = 0;
};

}  // namespace conclave::session
