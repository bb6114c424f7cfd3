// Progress notifications: they tell watchers up to which revision they have received everything,
// also if there was no event.
//
// A watcher whose start revision is in this member's future gets none. Its client knows earlier
// revisions already, perhaps from a member that is further ahead, and a notification would set it
// back.
#include <utility>

#include "conclave/watch/streams.h"

namespace conclave::watch {
namespace {

using etcdserverpb::WatchResponse;

// How soon to try again if the watcher or its client was behind when the notification was due.
constexpr Duration kProgressRetry = std::chrono::seconds(1);
constexpr std::size_t kProgressPerTick = 4096;  // a few milliseconds

}  // namespace

void Streams::request_progress(StreamId stream_id) {
  Stream* const stream = take_request(stream_id);
  // The request is about the watches that exist now.
  if (stream != nullptr && !stream->watchers.empty()) stream->progress_wanted = true;
}

void Streams::tick(Instant now) {
  const bool first = now_ == Instant{};
  now_ = now;
  long_revisions_.tick(now);
  if (active_.empty() && held_.empty()) cache_.evict_large();
  wake_postponed();
  for (std::size_t count = 0; count < kProgressPerTick; ++count) {
    if (progress_due_.empty() || progress_due_.begin()->first > now) break;
    const mvcc::WatcherId id = progress_due_.begin()->second;
    progress_due_.erase(progress_due_.begin());
    const auto watcher = watchers_.find(id);
    if (watcher == watchers_.end()) continue;
    Instant& last_sent = watcher->second.last_sent;
    if (first) last_sent = now;
    if (last_sent + progress_interval_ > now) {
      set_progress_due(id, watcher->second, last_sent + progress_interval_);
    } else if (send_progress(id, watcher->second)) {
      last_sent = now;
      set_progress_due(id, watcher->second, now + progress_interval_);
    } else {
      set_progress_due(id, watcher->second, now + kProgressRetry);
    }
  }
}

void Streams::wake_postponed() {
  for (const StreamId id : std::exchange(postponed_, {})) {
    const auto found = streams_.find(id);
    if (found == streams_.end()) continue;
    Stream& stream = found->second;
    stream.ready.append_range(stream.roomless);
    stream.roomless = {};
    activate(id, stream);
  }
}

void Streams::set_progress_due(mvcc::WatcherId id, Watcher& watcher, Instant due) {
  watcher.progress_due = due;
  progress_due_.emplace(due, id);
}

// Returns false if the watcher is behind, or if the client has not read the last responses:
// notifications must not pile up.
bool Streams::send_progress(mvcc::WatcherId id, const Watcher& watcher) {
  const auto revision = hub_.progress_revision(id);
  const auto stream = streams_.find(watcher.stream);
  if (!revision || stream == streams_.end() || stream->second.unacknowledged) return false;
  WatchResponse progress;
  progress.mutable_header()->set_revision(*revision);
  answer(stream->second, watcher.watch_id, std::move(progress));
  activate(watcher.stream, stream->second);
  return true;
}

// One answer is for all watchers of the stream. As in etcd, there is none while one of them is
// behind.
void Streams::answer_progress_request(Round& round) {
  Stream& stream = round.stream;
  if (hub_.is_routing() || !stream.roomless.empty()) {
    postponed_.insert(round.delivery.stream);
    return;
  }
  stream.progress_wanted = false;
  const std::int64_t revision = store_.current_revision();
  while (!stream.not_begun.empty() && stream.not_begun.begin()->first <= revision) {
    stream.not_begun.erase(stream.not_begun.begin());
  }
  if (stream.watchers.empty() || !stream.not_begun.empty()) return;
  WatchResponse progress;
  send(round, encode(kNoWatchId, progress, revision));
}

}  // namespace conclave::watch
