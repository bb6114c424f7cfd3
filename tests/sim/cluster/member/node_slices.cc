// What befalls a member in the middle of an entry that takes several slices.
#include <utility>

#include "tests/sim/cluster/member/node.h"

namespace conclave::sim {

void SimNode::disturb_entry() {
  if (random_.below(4) == 0) replica_->flush();
  if (random_.below(100) == 0 && !disk_order_.is_installing()) {
    site_.trace.note("node ", id(), " takes a snapshot amid an entry");
    const replica::StateMachine& state = replica_->state();
    saved_digests_[state.applied_index()] = digest_of(state);
    replica_->begin_snapshot();
  }
  if (site_.amid_entry) site_.amid_entry(*this);
}

// The snapshot must hold exactly the state before the entry.
void SimNode::check_saved_snapshot(replica::Output::Snapshot snapshot) {
  const auto expected = saved_digests_.find(snapshot.state.head.place().index());
  replica::SnapshotWriter writer(std::move(snapshot.state), storage_);
  post([this, number = snapshot.number] { replica_->snapshot_ended(number, true); });
  // It was taken anew when another member's snapshot replaced the store.
  if (expected == saved_digests_.end() || disk_order_.is_installing()) return;
  test::MemoryStorage storage;
  replica::SnapshotReader reader(&storage);
  for (;;) {
    const Result<std::optional<std::string>> piece = writer.next();
    CONCLAVE_CHECK(piece, "the simulated store can be read");
    const std::optional<std::string>& bytes = *piece;
    if (!bytes || !reader.add(*bytes)) break;
  }
  replica::StateMachine loaded(storage);
  if (!reader.finish() || !loaded.load() || digest_of(loaded) != expected->second) {
    site_.trace.violation("a snapshot of node ", id(), " is not the state after entry ",
                          expected->first);
  }
}

}  // namespace conclave::sim
