#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/session/turn/turn_machine.h"

// How a TurnMachine waits, and learns that its turn has come or is gone.

namespace conclave::session {
namespace {

// So many waiters at most watch the whole queue, and hear of each release.
constexpr std::size_t kFirstInLine = 4;
// Each read walks the whole queue, and a brisk contender reads once more than a settled one. Behind
// so many, its wait outlasts kBriskWait anyway.
constexpr std::int64_t kLongQueue = 2000;

Watch watch_of_key(std::string key, std::int64_t after) {
  return {.key = std::move(key), .start_revision = after + 1, .seen_revision = after};
}

// A key that was overwritten without its lease no longer stands for a contender.
bool ends_contender(const Event& event) {
  return event.type == Event::Type::erase || event.kv.lease == 0;
}

bool is_deletion(const Event& event) {
  return event.type == Event::Type::erase;
}

}  // namespace

void TurnMachine::wait_behind(Instant now, Seat& seat, const KeyValue& ahead,
                              const GetResult& page) {
  if (config_.only_if_free) {
    remove_own_keys();
    return end({Errc::would_block, seat.name + " is taken"});
  }
  if (config_.shared) {
    seat.horizon = ahead.create_revision;
    awaited_prefix_ = seat.prefix;
  }
  const bool moved = std::exchange(predecessor_, ahead.key) != ahead.key;
  if (settled_) {
    watch_predecessor();
  } else if (page.more && page.count > kLongQueue) {
    settle(now);
  } else if (!following_) {
    follow(seat, page);
  }
  const auto in_the_way = [&](const KeyValue& kv) { return is_ahead(seat, kv); };
  const bool far = std::ranges::count_if(page.kvs, in_the_way) > 1;
  if (moved || settled_) actions_.emplace_back(Waiting{ahead.key, far});
}

void TurnMachine::follow(const Seat& seat, const GetResult& page) {
  // Only a reader is freed by a put: the downgrade.
  Watch watch{.key = predecessor_, .no_put = !config_.shared};
  const bool complete = !page.more || CONCLAVE_PLANTED(follows_part_of_queue);
  // A reader's page leaves out the readers between it and the writer.
  const auto keys = config_.shared ? static_cast<std::size_t>(page.count) : page.kvs.size();
  if (complete && keys <= kFirstInLine + (config_.shared ? 1 : 0) && seats_.size() == 1) {
    watch.key = seat.prefix;
    watch.range_end = prefix_end(seat.prefix);
    older_ = GetResult();
    older_->kvs = page.kvs;
  }
  following_ = true;
  actions_.emplace_back(Follow{std::move(watch), read_revision_});
}

void TurnMachine::stop_following() {
  older_.reset();
  if (std::exchange(following_, false)) actions_.emplace_back(StopFollowing{});
}

void TurnMachine::on_followed(Moment moment, const WatchNotice& notice) {
  if (!following_) return;
  const bool began = notice.kind == WatchNotice::Kind::created;
  if (moment.now >= settle_at_ || (!began && notice.kind != WatchNotice::Kind::events)) {
    settled_ = true;
    settle_at_ = Instant::max();
    return send_read(moment.now);
  }
  if (began && (notice.revision <= read_revision_ || CONCLAVE_PLANTED(follower_overlooks_gap))) {
    return;
  }
  if (began || !older_) return send_read(moment.now);
  judge(moment, std::exchange(older_, std::nullopt).value(), notice.events);
}

// `events` are whole revisions: a hand-over deletes the holder's key and ours in the same one.
void TurnMachine::judge(Moment moment, GetResult older, const std::vector<Event>& events) {
  Seat& seat = seats_.front();
  for (const Event& event : events) {
    if (event.kv.key == seat.key && ends_contender(event)) {
      return taken_away(moment, seat, !is_deletion(event));
    }
    const auto known = std::ranges::find(older.kvs, event.kv.key, &KeyValue::key);
    if (known == older.kvs.end()) continue;
    if (!is_deletion(event)) {
      *known = event.kv;
    } else if (known == older.kvs.begin() && CONCLAVE_PLANTED(predecessor_stands_for_all)) {
      older.kvs.clear();
    } else {
      older.kvs.erase(known);
    }
    if (older.kvs.empty() && CONCLAVE_PLANTED(judges_single_events)) break;
  }
  const OpResult page = older;
  older_ = std::move(older);
  decide(moment, Reads(&page, 1));
  granted_unread_ = phase_ == Phase::holding;
}

void TurnMachine::settle(Instant now) {
  settled_ = true;
  settle_at_ = Instant::max();
  stop_following();
  // The answer to a request starts the watches.
  if (phase_ == Phase::entering || pending_ || retry_at_ != Instant::max()) return;
  if (phase_ == Phase::holding && CONCLAVE_PLANTED(holder_never_watches)) return;
  if (granted_unread_) return send_read(now);
  watch_own(read_revision_);
  if (phase_ == Phase::waiting) watch_predecessor();
}

void TurnMachine::watch_predecessor() {
  actions_.emplace_back(StartWatch{kPredecessor, watch_of_key(predecessor_, read_revision_)});
}

void TurnMachine::watch_own(std::int64_t after) {
  read_revision_ = after;
  if (!settled_) return;
  for (Seat& seat : seats_) {
    if (seat.gone || std::exchange(seat.watched, true)) continue;
    actions_.emplace_back(StartWatch{seat.watch, watch_of_key(seat.key, after)});
  }
}

void TurnMachine::stop_own_watches() {
  for (const Seat& seat : seats_) actions_.emplace_back(StopWatch{seat.watch});
}

void TurnMachine::on_watch(Moment moment, WatchId watch, const WatchNotice& notice) {
  if (phase_ != Phase::waiting && phase_ != Phase::holding) return;
  if (watch == kFollowed) return on_followed(moment, notice);
  const auto seat = std::ranges::find(seats_, watch, &Seat::watch);
  const bool own = seat != seats_.end();
  if (own && CONCLAVE_PLANTED(wait_on_predecessor_only)) return;
  switch (notice.kind) {
    case WatchNotice::Kind::created:
    case WatchNotice::Kind::progress:
      return;
    case WatchNotice::Kind::events: {
      const bool erased = std::ranges::any_of(notice.events, is_deletion);
      const bool gone = std::ranges::any_of(notice.events, ends_contender);
      if (own && gone) return taken_away(moment, *seat, !erased);
      const bool downgraded = !own && config_.shared && !notice.events.empty() &&
                              is_reader(awaited_prefix_, notice.events.back().kv) &&
                              !CONCLAVE_PLANTED(reader_misses_downgrade);
      if (!gone && !downgraded) return;
      break;
    }
    case WatchNotice::Kind::compacted:
    case WatchNotice::Kind::failed:
      break;
  }
  // The predecessor is gone, or the watch has ended and we may have missed something: read again.
  if (own) seat->watched = false;
  actions_.emplace_back(StopWatch{watch});
  if (notice.kind == WatchNotice::Kind::failed) {
    if (!pending_) retry(moment.now, notice.error);
    return;
  }
  if (!own && CONCLAVE_PLANTED(wait_on_predecessor_only)) return grant(moment.now);
  send_read(moment.now);
}

}  // namespace conclave::session
