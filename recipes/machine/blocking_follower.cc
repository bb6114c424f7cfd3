#include "conclave/machine/blocking_follower.h"

#include <mutex>
#include <utility>

#include "conclave/machine/driver.h"

namespace conclave::machine {

class AsyncFollower::Host final : public Driver<Host> {
 public:
  Host(Store& store, FollowOptions options, std::function<void(FollowUpdate)> on_update)
      : Driver(store), follower_(std::move(options)), on_update_(std::move(on_update)) {}

  void post(std::function<void(PrefixFollower&, Instant)> input) {
    executor().post([self = shared_from_this(), input = std::move(input)] {
      input(self->follower_, self->present());
      self->run();
    });
  }
  void mute() {
    const std::lock_guard lock(mutex_);
    on_update_ = nullptr;
  }

 private:
  friend Driver;
  PrefixFollower& machine() { return follower_; }
  void before_answer() { follower_.on_cluster(present(), store().cluster_id()); }
  void before_actions() {
    if (reported_ == follower_.problem()) return;
    reported_ = follower_.problem();
    report(Reachability{reported_});
  }
  void report(const FollowFailed&) {}  // before_actions() has already reported this error
  void report(FollowUpdate update) {
    const std::lock_guard lock(mutex_);
    if (on_update_) on_update_(std::move(update));
  }

  PrefixFollower follower_;
  std::optional<Error> reported_;
  std::mutex mutex_;
  std::function<void(FollowUpdate)> on_update_;  // guarded by mutex_
};

AsyncFollower::AsyncFollower(Store& store, FollowOptions options,
                             std::function<void(FollowUpdate)> on_update) {
  options.retries_refusals = true;
  host_ = std::make_shared<Host>(store, std::move(options), std::move(on_update));
}

AsyncFollower::~AsyncFollower() {
  host_->mute();
  Host::stop_later(std::move(host_));
}

void AsyncFollower::start() {
  host_->post([](PrefixFollower& follower, Instant now) { follower.start(now); });
}

void AsyncFollower::pause() {
  host_->post([](PrefixFollower& follower, Instant) { follower.pause(); });
}

void AsyncFollower::resume() {
  host_->post([](PrefixFollower& follower, Instant) { follower.resume(); });
}

void AsyncFollower::reload() {
  host_->post([](PrefixFollower& follower, Instant now) { follower.reload(now); });
}

BlockingFollower::BlockingFollower(Store& store, FollowOptions options)
    : executor_(store.executor()),
      follower_(store, std::move(options),
                [this](FollowUpdate update) { push(std::move(update)); }) {
  follower_.start();
}

void BlockingFollower::push(FollowUpdate update) {
  constexpr std::size_t kWaitingMax = 10'000;
  if (++waiting_ >= kWaitingMax && !paused_.exchange(true)) follower_.pause();
  inbox_.push(std::move(update));
}

std::optional<FollowUpdate> BlockingFollower::next(const std::stop_token& stop,
                                                   std::optional<Instant> deadline) {
  std::optional<FollowUpdate> update = inbox_.pop(executor_, stop, deadline);
  if (update && --waiting_ == 0 && paused_.exchange(false)) follower_.resume();
  return update;
}

}  // namespace conclave::machine
