#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

#include "conclave/client/client.h"
#include "conclave/console/reading/model.h"

namespace conclave::console {

struct InformerOptions {
  Names expected{};
  Scope scope{};
  // Reads nothing while authentication is on, whatever the client's certificate may do.
  bool is_anonymous = false;
  // Called on the informer's threads when the model may have changed.
  std::function<void()> on_change{};
};

// Keeps a Model up to date. It reads the recipes' keys once, and then runs a follower
// (machine/prefix_follower.h) for each range that the user may read, because a lock may appear
// anywhere. It asks the members, and counts the tasks of queues, every two seconds. After an
// outage, a gap in the events or a change of rights, it reads the keys again.
//
// Threads: any; it has two of its own. Lifetime: the client must outlive it. The destructor may
// wait for a request, 5 s at most.
class Informer {
 public:
  Informer(Client& client, InformerOptions options);
  ~Informer();

  // Calls `use` with the model, which does not change meanwhile.
  template <class Use>
  auto with_model(const Use& use) const {
    const std::lock_guard lock(mutex_);
    return use(model_);
  }
  // Blocks until the first attempt to read the store has ended.
  void wait_for_first_read(const std::stop_token& stop) const;
  // Makes the informer read Model::names, and keep them for the next few minutes. Does not block.
  void want_names();

 private:
  void run(const std::stop_token& stop);
  Result<void> load(const std::stop_token& stop);
  // Returns when the keys have to be read again.
  void follow(const std::stop_token& stop);
  void poll(const std::stop_token& stop);
  void check_rights(const std::stop_token& stop, bool is_thorough);
  void record_error(const Error& error);
  // Lets `edit` change the model. It returns whether it has changed anything outside the cache.
  void change(const std::function<bool(Model&, std::int64_t now_ms)>& edit);

  Client& client_;
  const InformerOptions options_;
  std::atomic<bool> must_reload_ = false;
  std::atomic<Instant> names_wanted_until_ = Instant::min();
  mutable std::mutex mutex_;
  mutable std::condition_variable_any changed_;
  Model model_;  // protected by mutex_
  std::jthread following_;
  std::jthread polling_;
};

}  // namespace conclave::console
