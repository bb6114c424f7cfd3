#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/rights.h"
#include "conclave/console/reading/situation_keeper.h"

namespace conclave::console {

// A point of the overview's charts.
struct Sample {
  std::int64_t time_ms = 0;
  std::int64_t revision = 0;
  std::int64_t size_bytes = 0;
  std::int64_t holders = 0;    // of locks and permits
  std::int64_t instances = 0;  // that get requests
};

// All that a follower knows.
struct Knowledge {
  explicit Knowledge(Expected expected) : keeper(std::move(expected)) {}

  SituationKeeper keeper;
  Rights rights{};
  bool is_loaded = false;
  // The store takes this client for nobody: authentication is on, or the password is wrong by now.
  // The keeper is empty then.
  bool needs_login = false;
  std::optional<Error> trouble{};  // why the keeper may be out of date
  std::int64_t trouble_since_ms = 0;
  std::deque<Sample> samples{};  // of the last hour
};

struct FollowOptions {
  Expected expected{};
  // Reads nothing while authentication is on, whatever the client's certificate may do.
  bool is_for_strangers = false;
  // Called on the follower's threads when the knowledge may have changed.
  std::function<void()> on_change{};
};

// Keeps up with a store: reads it once, then follows it with one watch for each range that the user
// may read, and asks the members every two seconds. After an outage, a restore, a compaction that
// has overtaken it, or a change of rights it reads the store again.
//
// Threads: any; it has two of its own. Lifetime: the client must outlive it. The destructor may
// wait for a request, 5 s at most.
class Follower {
 public:
  Follower(Client& client, FollowOptions options);
  ~Follower();

  // Calls `use` with the knowledge, which does not change meanwhile.
  template <class Use>
  auto look(const Use& use) const {
    const std::lock_guard lock(mutex_);
    return use(knowledge_);
  }
  // Blocks until the first attempt to read the store has ended.
  void wait_for_first_look(const std::stop_token& stop) const;

 private:
  struct Inbox;

  void follow(const std::stop_token& stop);
  Result<void> load(const std::stop_token& stop);
  void watch(const std::vector<KeyRange>& ranges, std::int64_t after);
  void take_events(const std::stop_token& stop);
  void poll(const std::stop_token& stop);
  void check_store(const std::stop_token& stop, bool is_thorough);
  void note_trouble(const Error& error);
  // Lets `edit` change the knowledge; it returns whether that is news.
  void change(const std::function<bool(Knowledge&, std::int64_t now_ms)>& edit);

  Client& client_;
  const FollowOptions options_;
  const std::shared_ptr<Inbox> inbox_;
  std::vector<std::unique_ptr<WatchHandle>> watches_;  // for the client's thread alone
  mutable std::mutex mutex_;
  mutable std::condition_variable_any changed_;
  Knowledge knowledge_;  // protected by mutex_
  std::jthread following_;
  std::jthread polling_;
};

}  // namespace conclave::console
