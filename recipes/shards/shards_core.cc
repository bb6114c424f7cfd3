#include "conclave/shards/shards_core.h"

#include <algorithm>
#include <utility>

#include "conclave/machine/wait_until.h"

namespace conclave::shards {
namespace {

// What tells one ownership from another, whether it is wanted or not.
std::pair<std::int64_t, std::int64_t> ownership(const OwnedShard& shard) {
  return {shard.number, shard.fence.revision};
}

}  // namespace

ShardsCore::ShardsCore(std::shared_ptr<session::SessionCore> session, ShardsConfig config)
    : Driver(session->store()), session_(std::move(session)), machine_(std::move(config)) {}

void ShardsCore::start() {
  if (!session_->valid()) return end({Errc::session_lost, "the session is lost"});
  session_->enlist(shared_from_this());
  machine_.start(executor().now());
  run();
}

void ShardsCore::give_back(const OwnedShard& shard) {
  if (!stopped()) {
    machine_.give_back(executor().now(), shard);
    run();
  }
  const std::lock_guard lock(mutex_);
  std::erase(hidden_, shard);
}

// A shard may cease to be wanted while its user stops work on it. If next() showed it then, the
// user would begin again on a shard that is on its way to the store.
void ShardsCore::hide(const OwnedShard& shard) {
  const std::lock_guard lock(mutex_);
  hidden_.insert(std::ranges::upper_bound(hidden_, ownership(shard), {}, ownership), shard);
  std::erase_if(shards_, [&](const OwnedShard& one) { return ownership(one) == ownership(shard); });
  changed_.notify_all();
}

void ShardsCore::leave() {
  if (stopped()) return;
  machine_.leave(executor().now());
  run();
}

void ShardsCore::on_session_lost(const Error& reason) {
  end({Errc::session_lost, reason.message, reason.reason});
}

void ShardsCore::report(Owned owned) {
  const std::lock_guard lock(mutex_);
  shards_ = std::move(owned.shards);
  // A linear search would delay the session's renewals, because thousands of shards may be hidden.
  std::erase_if(shards_, [this](const OwnedShard& shard) {
    return std::ranges::binary_search(hidden_, ownership(shard), {}, ownership);
  });
  changed_.notify_all();
}

void ShardsCore::report(const OutOfGroup& out) {
  // The session remembers an uncertain key for as long as it lives.
  session_->remove_key({.key = machine_.member_key(), .uncertain = machine_.has_write_in_doubt()},
                       nullptr);
  session_->dismiss(shared_from_this());
  end(out.refused.value_or(Error{Errc::not_held, "this member has left the group"}));
}

void ShardsCore::end(Error reason) {
  std::unique_lock lock(mutex_);
  shards_.clear();
  if (!ended_) ended_ = std::move(reason);
  changed_.notify_all();
  lock.unlock();
  stop();  // This fails the waits, whose handlers may ask for the reason.
}

// The session's validity may have run out before the loss is reported. The member owns no shard
// then.
std::vector<OwnedShard> ShardsCore::shards() const {
  if (!session_->valid()) return {};
  const std::lock_guard lock(mutex_);
  return shards_;
}

bool ShardsCore::owns(const OwnedShard& shard) const {
  const std::lock_guard lock(mutex_);
  return session_->valid() && std::ranges::binary_search(shards_, ownership(shard), {}, ownership);
}

Result<std::vector<OwnedShard>> ShardsCore::next(const std::vector<OwnedShard>& seen,
                                                 const std::stop_token& stop,
                                                 std::optional<Instant> deadline) const {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  const bool told = machine::wait_until(executor(), changed_, lock, stop, deadline,
                                        [&] { return ended_ || shards_ != seen; });
  if (ended_) return *ended_;
  if (told) return shards_;
  if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
  return Error{Errc::timed_out, "no change in time"};
}

Result<void> ShardsCore::wait_out(Instant deadline) const {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  if (!machine::wait_until(executor(), changed_, lock, {}, deadline,
                           [this] { return ended_.has_value(); })) {
    return Error{Errc::timed_out, "the cluster has not answered in time"};
  }
  if (ended_->code == Errc::session_lost) return *ended_;
  return {};
}

Guard ShardsCore::guard(const OwnedShard& shard) const {
  return {machine_.shard_key(shard.number), shard.fence};
}

}  // namespace conclave::shards
