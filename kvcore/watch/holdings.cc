// The memory that watch streams hold beyond their rounds.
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

}  // namespace conclave::watch
