#include "conclave/replica/locks/queue_writes.h"

#include <cstddef>
#include <utility>

namespace conclave::replica {

// Each new record triggers a check of two old records, so that the records of deleted keys are
// dropped faster than new records arrive.
void QueueWrites::add(const Proposal& proposal) {
  constexpr std::size_t kUncheckedMax = 64;
  QueueWrite& added = writes_.emplace_back();
  added.set_member(proposal.member());
  added.set_incarnation(proposal.incarnation());
  added.set_sequence(proposal.sequence());
  added.set_key(proposal.txn().success(0).request_put().key());
  added.set_revision(core_.state.store().current_revision());
  for (int i = 0; i < 2 && writes_.size() > kUncheckedMax; ++i) {
    if (find(writes_.front())) writes_.push_back(std::move(writes_.front()));
    writes_.pop_front();
  }
}

std::optional<Entered> QueueWrites::find(const QueueWrite& write) const {
  etcdserverpb::RangeRequest request;
  request.set_key(write.key());
  request.set_keys_only(true);
  const auto found = core_.state.store().range(request);
  if (!found || found->kvs_size() == 0 || found->kvs(0).mod_revision() != write.revision()) {
    return std::nullopt;
  }
  return Entered{found->kvs(0).create_revision(), write.revision()};
}

// A snapshot's head is one message, so its size is limited. The receiver's records come first.
void QueueWrites::write_to(SnapshotHead& head) const {
  constexpr std::size_t kBytesMax = 1 << 20;
  std::size_t bytes = 0;
  for (const bool of_receiver : {true, false}) {
    for (const QueueWrite& write : writes_) {
      if ((write.member() == head.to()) != of_receiver) continue;
      const std::size_t size = write.ByteSizeLong();
      if (bytes + size > kBytesMax) continue;
      bytes += size;
      *head.add_queue_writes() = write;
    }
  }
}

void QueueWrites::arrived(const SnapshotHead& head) {
  arrived_.assign(head.queue_writes().begin(), head.queue_writes().end());
}

void QueueWrites::installed(Proposals& proposals) {
  writes_.clear();
  for (QueueWrite& write : std::exchange(arrived_, {})) {
    if (write.member() != core_.options.self.id) {
      writes_.push_back(std::move(write));
      continue;
    }
    if (write.incarnation() != core_.options.incarnation) continue;
    const std::optional<Entered> place = find(write);
    const auto call = place ? proposals.take(write.sequence()) : std::nullopt;
    if (!place || !call) continue;
    // A client's own Txn may have the same form. Its full response is unknown, so report a timeout.
    if (!is_own_call(call->id)) {
      core_.answer(call->id, api::Refusal::timeout);
      continue;
    }
    *static_cast<etcdserverpb::TxnResponse*>(call->response) = response_with(*place);
    core_.answer(call->id, {});
  }
}

}  // namespace conclave::replica
