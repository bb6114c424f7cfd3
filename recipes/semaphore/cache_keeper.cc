#include "conclave/semaphore/cache_keeper.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::semaphore {
namespace {

// Updates a SessionCache, and drops it when unused. SessionCore::companions() owns this object.
class CacheKeeper final : public session::SessionMember {
 public:
  CacheKeeper(session::SessionCore& session, std::string holders_prefix)
      : session_(session),
        holders_prefix_(std::move(holders_prefix)),
        // Set the highest bit, so that every nonce has 16 hexadecimal digits.
        next_nonce_(session.draw_nonce() | std::uint64_t{1} << 63) {}

  void add_contender(PermitConfig& config) {
    config.cache = cache_;
    config.nonce = next_nonce_--;
    used_at_ = session_.executor().now();
    notices_since_use_ = 0;
    if (timer_ == 0) expire_if_unused();
    if (cache_->holders && subscription_.kept.expired()) follow_releases();
  }

  void on_session_lost(const Error& /*reason*/) override { stop(); }

 private:
  // One watch notification costs about as much as reading this many holder keys.
  static constexpr std::int64_t kHoldersPerNotice = 16;

  // Removes released permits from the cached holder table. Missing a release is safe, because the
  // semaphore then only looks fuller than it is.
  void follow_releases() {
    const Watch releases{
        .key = holders_prefix_, .range_end = prefix_end(holders_prefix_), .no_put = true};
    subscription_ =
        session_.watches().subscribe(releases, cache_->holders->revision(),
                                     [this](const WatchNotice& notice) { on_notice(notice); });
    for (const WatchNotice& notice : std::exchange(subscription_.earlier, {})) on_notice(notice);
  }

  void on_notice(const WatchNotice& notice) {
    std::shared_ptr<HolderTable>& table = cache_->holders;
    // A restore from backup can look like a compaction, and can add holders that the table lacks.
    if (notice.kind == WatchNotice::Kind::compacted) table.reset();
    if (!table || ++notices_since_use_ > 2 + table->size() / kHoldersPerNotice) {
      return session_.watches().unsubscribe(subscription_);
    }
    for (const Event& event : notice.events) table->note_deletion(event);
  }

  void expire_if_unused() {
    const Instant end = used_at_ + std::chrono::seconds(cache_->holders ? 10 : 1);
    if (session_.executor().now() < end) {
      timer_ = session_.executor().run_at(
          end, machine::if_alive(session_, [this] { expire_if_unused(); }));
      return;
    }
    timer_ = 0;
    stop();
    // This destroys `*this`. Contenders that still wait or hold a permit keep the cache alive.
    session_.companions().erase(std::string(holders_prefix_));
  }

  void stop() {
    cache_->holders.reset();
    session_.executor().cancel(std::exchange(timer_, 0));
    session_.watches().unsubscribe(subscription_);
  }

  session::SessionCore& session_;
  std::string holders_prefix_;
  std::uint64_t next_nonce_;
  std::shared_ptr<SessionCache> cache_ = std::make_shared<SessionCache>();
  session::KeptWatches::Subscription subscription_{};
  std::int64_t notices_since_use_ = 0;
  Instant used_at_{};
  Executor::TimerId timer_ = 0;
};

}  // namespace

void join_session_cache(session::SessionCore& session, PermitConfig& config) {
  if (session.is_lost()) return;
  const std::string holders_prefix = Keys(config.demand.name).holders;
  std::shared_ptr<session::SessionMember>& keeper = session.companions()[holders_prefix];
  if (!keeper) keeper = std::make_shared<CacheKeeper>(session, holders_prefix);
  std::static_pointer_cast<CacheKeeper>(keeper)->add_contender(config);
}

}  // namespace conclave::semaphore
