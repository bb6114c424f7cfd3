#include "conclave/session/turn/kept_watches.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

namespace conclave::session {
namespace {

constexpr Duration kIdleWatchLife = std::chrono::seconds(1);
// Each watch buffers the events of this many revisions and replays them to new subscribers. A
// waiter needs that because a lock may be released between its read of the queue and subscribe().
// We count revisions, not events, because a semaphore can change many keys in one revision.
constexpr int kRecentRevisions = 8;
// Close a watch that has received this many notices without having a subscriber. Reopening it later
// is cheaper. A range watch has a higher limit, since it also gets events while we hold the lock.
constexpr int kIdleNoticesOfKey = 2;
constexpr int kIdleNoticesOfRange = 16;

WatchNotice watch_began_at(std::int64_t revision) {
  return {.kind = WatchNotice::Kind::created, .revision = revision};
}

// Keeps only the events after revision `after`. Lock keys are reused, so a waiter could mistake an
// old deletion for a new release.
WatchNotice events_after(std::int64_t after, const std::vector<Event>& events) {
  WatchNotice notice;
  std::ranges::copy_if(events, std::back_inserter(notice.events),
                       [after](const Event& event) { return event.kv.mod_revision > after; });
  if (!notice.events.empty()) notice.revision = notice.events.back().kv.mod_revision;
  return notice;
}

bool concerns(const WatchNotice& notice, const std::string& key) {
  return key.empty() || notice.kind != WatchNotice::Kind::events ||
         std::ranges::any_of(notice.events,
                             [&](const Event& event) { return event.kv.key == key; });
}

}  // namespace

struct KeptWatches::Kept {
  struct Subscriber {
    std::int64_t after = 0;
    Sink sink;
    std::string only_key;
  };

  Name name;
  std::unique_ptr<WatchHandle> handle;
  // `recent` holds all events after revision `since`. `since` is unset until the watch has started.
  std::optional<std::int64_t> since;
  std::vector<Event> recent;
  std::map<std::uint64_t, Subscriber> subscribers;
  int idle_notices = 0;
  Instant idle_since{};
  Executor::TimerId timer = 0;

  void remember(const std::vector<Event>& events) {
    recent.append_range(events);
    auto first = recent.end();
    for (int kept = 0; kept < kRecentRevisions && first != recent.begin(); ++kept) {
      const std::int64_t revision = std::prev(first)->kv.mod_revision;
      while (first != recent.begin() && std::prev(first)->kv.mod_revision == revision) --first;
    }
    if (first == recent.begin()) return;
    since = std::prev(first)->kv.mod_revision;
    recent.erase(recent.begin(), first);
  }

  // Iterates over a copy, because a callback may unsubscribe any subscriber or end the session.
  void notify(const WatchNotice& notice) {
    std::vector<std::pair<std::uint64_t, Subscriber>> concerned;
    std::ranges::copy_if(subscribers, std::back_inserter(concerned),
                         [&](const auto& one) { return concerns(notice, one.second.only_key); });
    for (const auto& [id, subscriber] : concerned) {
      if (!subscribers.contains(id)) continue;
      if (notice.kind != WatchNotice::Kind::events) {
        subscriber.sink(notice);
        continue;
      }
      const WatchNotice later = events_after(subscriber.after, notice.events);
      if (!later.events.empty()) subscriber.sink(later);
    }
  }
};

KeptWatches::Subscription KeptWatches::subscribe(Watch watch, std::int64_t after, Sink sink,
                                                 const std::string& only_key) {
  Name name{watch.key, watch.range_end, watch.no_put};
  std::shared_ptr<Kept>& kept = watches_[name];
  if (!kept) {
    kept = std::make_shared<Kept>();
    kept->name = std::move(name);
    watch.start_revision = 0;
    watch.seen_revision = after;
    kept->handle = store_.watch(std::move(watch),
                                [this, weak = std::weak_ptr(kept)](const WatchNotice& notice) {
                                  if (const auto alive = weak.lock()) on_notice(*alive, notice);
                                });
  }
  Subscription subscription{.kept = kept, .id = ++last_subscriber_};
  kept->subscribers.emplace(subscription.id, Kept::Subscriber{after, std::move(sink), only_key});
  kept->idle_notices = 0;
  if (const std::optional<std::int64_t> since = kept->since) {
    subscription.earlier.push_back(watch_began_at(*since));
    WatchNotice later = events_after(after, kept->recent);
    if (!later.events.empty() && concerns(later, only_key))
      subscription.earlier.push_back(std::move(later));
  }
  return subscription;
}

// The subscribers are notified last, because their callbacks may destroy this object.
void KeptWatches::on_notice(Kept& kept, const WatchNotice& notice) {
  switch (notice.kind) {
    case WatchNotice::Kind::progress:
      return;
    case WatchNotice::Kind::created:
      kept.since = notice.revision;
      break;
    case WatchNotice::Kind::events: {
      if (!kept.since) {
        // The server did not report the watch's start revision, so use this notice's revision.
        kept.since = notice.revision;
        return kept.notify(watch_began_at(notice.revision));
      }
      kept.remember(notice.events);
      const int most = std::get<1>(kept.name).empty() ? kIdleNoticesOfKey : kIdleNoticesOfRange;
      if (kept.subscribers.empty() && ++kept.idle_notices >= most) close(kept);
      break;
    }
    case WatchNotice::Kind::compacted:
    case WatchNotice::Kind::failed:
      close(kept);
      break;
  }
  kept.notify(notice);
}

void KeptWatches::unsubscribe(Subscription& subscription) {
  const std::shared_ptr<Kept> kept = std::exchange(subscription.kept, {}).lock();
  if (!kept) return;
  kept->subscribers.erase(subscription.id);
  kept->idle_since = store_.executor().now();
  if (kept->subscribers.empty() && kept->timer == 0 && kept->handle) close_when_idle(kept);
}

void KeptWatches::close_when_idle(const std::shared_ptr<Kept>& kept) {
  const Instant when = kept->idle_since + kIdleWatchLife;
  if (store_.executor().now() >= when) return close(*kept);
  kept->timer = store_.executor().run_at(when, [this, weak = std::weak_ptr(kept)] {
    const std::shared_ptr<Kept> alive = weak.lock();
    if (!alive) return;
    alive->timer = 0;
    if (alive->subscribers.empty()) close_when_idle(alive);
  });
}

// The caller must hold a reference to `kept`, because this function drops the map's reference.
void KeptWatches::close(Kept& kept) {
  store_.executor().cancel(std::exchange(kept.timer, 0));
  kept.handle.reset();
  watches_.erase(kept.name);
}

void KeptWatches::clear() {
  while (!watches_.empty()) close(*std::shared_ptr(watches_.begin()->second));
}

}  // namespace conclave::session
