// The memory that watch streams hold beyond their rounds, and how it is freed.
#include <algorithm>

#include "conclave/watch/streams.h"

namespace conclave::watch {

std::uint64_t Streams::held_bytes(const Stream& stream) {
  std::uint64_t bytes = stream.watchers_bytes + stream.answers.size() * sizeof(Answer);
  // Fragments are the only long answers. Their bytes are divided among those who share them.
  for (const Answer& answer : stream.answers) {
    if (answer.body == nullptr) continue;
    bytes += answer.body->size() / static_cast<std::uint64_t>(answer.body.use_count());
  }
  return bytes;
}

// The hub has a list of revisions for each watcher whose client is behind. The more watchers there
// are, the sooner one of them falls back to reading from the store instead.
void Streams::limit_pending() {
  constexpr std::size_t kPendingOfAll = 4 << 20;
  constexpr std::size_t kPendingMin = 4;
  hub_.set_max_pending_revisions(std::clamp(kPendingOfAll / (watchers_.size() + 1), kPendingMin,
                                            mvcc::WatchHubOptions().max_pending_revisions));
}

void Streams::close(StreamId stream) {
  if (remove_watchers(stream)) return;
  Stream& closed = streams_.at(stream);
  closed.unacknowledged = true;  // so that it gets no round
  closed.requests_taken = 0;
  closed.answers.clear();
  closing_.push_back(stream);
}

// Returns whether the stream is gone.
bool Streams::remove_watchers(StreamId id) {
  constexpr std::size_t kRemovedPerCollect = 4000;  // a few milliseconds
  const auto found = streams_.find(id);
  if (found == streams_.end()) return true;
  Stream& stream = found->second;
  for (; !stream.watchers.empty(); ++removed_) {
    if (removed_ >= kRemovedPerCollect) return false;
    remove(stream, stream.watchers.begin()->first);
  }
  streams_.erase(found);
  return true;
}

void Streams::go_on_closing() {
  while (!closing_.empty() && remove_watchers(closing_.front())) closing_.pop_front();
  removed_ = 0;
}

}  // namespace conclave::watch
