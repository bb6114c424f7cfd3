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

// The watches that a session's claims share, and leave to later ones. A program that takes a busy
// lock again and again waits for the same keys each time, so it needs no request to watch them.
//
// Each begins at the store's present: etcd serves a watch that begins in the past only every
// 100 ms. One without subscribers ends after a second, or after a few events.
//
// Threads: the executor's tasks. Call clear() there before it is destroyed elsewhere.
class KeptWatches {
  struct Kept;

 public:
  using Sink = std::function<void(const WatchNotice&)>;
  struct Subscription {
    std::weak_ptr<Kept> kept{};
    std::uint64_t id = 0;
    // Notices that came before subscribe(). They precede those that the sink gets.
    std::vector<WatchNotice> earlier{};
  };

  explicit KeptWatches(Store& store) : store_(store) {}
  KeptWatches(const KeptWatches&) = delete;
  KeptWatches& operator=(const KeptWatches&) = delete;

  // Passes on the events of `watch` after the revision `after`. The first notice is `created`; if
  // its revision is above `after`, the events up to it are missing. With `only_key`, it passes on
  // only the notices that concern this key.
  Subscription subscribe(Watch watch, std::int64_t after, Sink sink,
                         const std::string& only_key = {});
  // Does nothing for a subscription that has ended.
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
