#include "conclave/session/turn/fast_path.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::session {
namespace {

// At most this many waiters watch the whole queue, because each release wakes all of them.
constexpr std::int64_t kQueueFollowersMax = 4;
// If a queue has more keys than this, its waiters skip the fast path. They would wait longer than
// kFastPathWait anyway, and the fast path can cost an extra scan of the whole queue.
constexpr std::int64_t kLongQueue = 2000;

}  // namespace

// Elections do not use the fast path, because leaders stay for a long time. Also, a waiting
// candidate must notice at once when a leadership transfer deletes its key.
void FastPath::start(Instant now) {
  if (config_.is_lock()) state_ = State::not_following;
  ends_at_ = now + kFastPathWait;
}

bool FastPath::follow(const Predecessor& predecessor, std::int64_t revision) {
  const GetResult& page = predecessor.older_keys;
  if (page.more && page.count > kLongQueue) return false;
  if (is_following()) return true;
  // Only a shared lock needs put events. A put shows that the writer ahead has become a reader.
  Watch watch{.key = predecessor.key, .no_put = !config_.shared};
  state_ = State::following_predecessor;
  // Count the keys ahead. For a shared lock, `page.kvs` may omit readers, so use the queue's size.
  const std::int64_t ahead = config_.shared ? page.count - 1 : std::ssize(page.kvs);
  if (!page.more && ahead <= kQueueFollowersMax && keys_.size() == 1) {
    watch.key = predecessor.own.prefix;
    watch.range_end = prefix_end(watch.key);
    std::get<GetResult>(older_keys_).kvs = page.kvs;
    state_ = State::following_queue;
  }
  read_revision_ = revision;
  actions_.emplace_back(Follow{std::move(watch), revision});
  return true;
}

FastPath::Outcome FastPath::on_notice(Instant now, const WatchNotice& notice) {
  if (!is_following()) return {};
  const bool has_begun = notice.kind == WatchNotice::Kind::created;
  if (now >= ends_at_ || (!has_begun && notice.kind != WatchNotice::Kind::events)) {
    turn_off();
    return NeedsRead();
  }
  if (has_begun) {
    // If the watch started after our last read, events may be missing, so read the queue again.
    const bool has_gap = notice.revision > read_revision_;
    return has_gap ? NeedsRead() : Outcome();
  }
  if (state_ == State::following_queue) return apply_queue_events(notice.events);
  read_revision_ = std::max(read_revision_, notice.revision);
  unfollow(State::reading_serializably);
  return NeedsSerializableRead();
}

bool FastPath::is_stale(Instant now, std::int64_t revision) const {
  return reads_serializably() && (now >= ends_at_ || revision < read_revision_);
}

// Applies the whole batch of events before the caller may take the lock, because one revision can
// delete both the holder's key and our key.
FastPath::Outcome FastPath::apply_queue_events(const std::vector<Event>& events) {
  std::vector<KeyValue>& older = std::get<GetResult>(older_keys_).kvs;
  for (const Event& event : events) {
    if (const auto loss = key_loss_in({&event, 1}); loss && event.kv.key == keys_.front().key) {
      return *loss;
    }
    const auto known = std::ranges::find(older, event.kv.key, &KeyValue::key);
    if (known == older.end()) continue;
    if (event.type == Event::Type::put) {
      *known = event.kv;
    } else {
      older.erase(known);
    }
  }
  return Reads(&older_keys_, 1);
}

void FastPath::on_granted(Instant now) {
  ends_at_ = now + kFastPathHold;
  // A grant based on a watch event or a serializable read is not confirmed by a quorum. Record
  // that, so that TurnMachine reads the queue again when the fast path ends.
  if (is_following() || reads_serializably()) unfollow(State::granted_without_quorum);
}

void FastPath::unfollow(State next) {
  if (is_following()) actions_.emplace_back(StopFollowing{});
  if (is_on()) state_ = next;
}

}  // namespace conclave::session
