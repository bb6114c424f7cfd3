#include "conclave/registry/following/directory_core.h"

#include <utility>

#include "conclave/machine/wait_until.h"

namespace conclave::registry {

DirectoryCore::DirectoryCore(Store& store, DirectoryConfig config,
                             std::optional<DirectoryCopy> copy, bool recent)
    : Driver(store), machine_(std::move(config), std::move(copy), recent) {}

void DirectoryCore::start() {
  if (stopped()) return;
  machine_.start(executor().now());
  run();
}

void DirectoryCore::before_answer() {
  machine_.on_cluster(executor().now(), store().cluster_id());
}

void DirectoryCore::report(Published published) {
  const std::lock_guard lock(mutex_);
  state_.view = std::move(published.view);
  version_.fetch_add(1, std::memory_order_release);
  changed_.notify_all();
}

void DirectoryCore::after_actions() {
  const std::lock_guard lock(mutex_);
  state_.reloads = machine_.reloads();
  state_.heard_at = machine_.heard_at();
  const bool news = state_.live != machine_.live() || state_.problem != machine_.problem();
  if (!news) return;
  state_.live = machine_.live();
  state_.problem = machine_.problem();
  changed_.notify_all();
}

DirectoryCore::State DirectoryCore::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

std::shared_ptr<const DirectoryView> DirectoryCore::view() const {
  const std::lock_guard lock(mutex_);
  return state_.view;
}

Result<std::shared_ptr<const DirectoryView>> DirectoryCore::next(
    const std::shared_ptr<const DirectoryView>& seen, const std::stop_token& stop,
    std::optional<Instant> deadline) {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  if (machine::wait_until(executor(), changed_, lock, stop, deadline,
                          [&] { return state_.view != seen; }))
    return state_.view;
  if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
  return Error{Errc::timed_out, "no change in time"};
}

bool DirectoryCore::wait_until_live(const std::stop_token& stop, Instant deadline) {
  std::unique_lock lock(mutex_);
  return machine::wait_until(executor(), changed_, lock, stop, deadline, [this] {
    return state_.live || (state_.problem && !machine::is_transient(state_.problem->code));
  });
}

}  // namespace conclave::registry
