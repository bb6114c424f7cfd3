#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

#include "conclave/base/os/condition_variable.h"
#include "conclave/client/client.h"
#include "conclave/console/reading/model.h"

namespace conclave::console {

struct InformerOptions {
  Names expected{};
  Scope scope{};
  // Set this for visitors without a login. While authentication is on, the informer then reads
  // nothing, even if the client's certificate would allow it.
  bool is_anonymous = false;
  // This callback runs on the informer's threads whenever the model may have changed.
  std::function<void()> on_change{};
};

// Keeps a Model up to date. It reads the recipes' keys once, and then watches every range that the
// user may read (see machine/prefix_follower.h), because a lock can have any key. Every two
// seconds, it polls the members' status and counts the tasks in queues. It rereads all keys after
// an outage, a gap in the events or a change of permissions.
//
// The class is thread-safe, and runs two threads of its own. The client must outlive it. The
// destructor may wait up to 5 s for a request.
class Informer {
 public:
  Informer(Client& client, InformerOptions options);
  ~Informer();

  // Calls `use` with the model, which is locked against changes during the call.
  template <class Use>
  auto with_model(const Use& use) const {
    const std::lock_guard lock(mutex_);
    return use(model_);
  }
  // Blocks until the first attempt to read the store has ended.
  void wait_for_first_read(const std::stop_token& stop) const;
  // Asks the informer to keep Model::names loaded for a few minutes. The call does not block.
  void want_names();

 private:
  void run(const std::stop_token& stop);
  Result<void> load(const std::stop_token& stop);
  // Applies watch events to the model, and returns when all keys must be read again.
  void follow(const std::stop_token& stop);
  void poll(const std::stop_token& stop);
  void check_permissions(const std::stop_token& stop, bool is_thorough);
  void record_error(const Error& error);
  // Runs `edit` on the locked model, and calls on_change if the model changed. Changes to
  // Model::cache are detected automatically; `edit` must return true if it changed anything else.
  void change(const std::function<bool(Model&, std::int64_t now_ms)>& edit);

  Client& client_;
  const InformerOptions options_;
  std::atomic<bool> must_reload_ = false;
  std::atomic<Instant> names_wanted_until_ = Instant::min();
  mutable std::mutex mutex_;  // protects model_
  mutable StoppableConditionVariable changed_;
  Model model_;
  std::jthread following_;
  std::jthread polling_;
};

}  // namespace conclave::console
