#include "conclave/front/calls/snapshot_call.h"

#include <algorithm>
#include <utility>

#include "conclave/api/version.h"

namespace conclave::front {

void SnapshotCall::on_message(std::string_view message) {
  if (is_asked_) return;
  if (const auto refusal = read_request(message, request_)) return end(*refusal);
  // For the piece that is being read, and the copy of the leases and members.
  const std::uint64_t bytes = std::min<std::uint64_t>(16 << 20, calls().budget->bytes_max() / 16);
  if (client().share.retains_too_much()) return end(too_much_retained());
  hold(bytes + decoded_bytes(), MemoryKind::retained);
  is_asked_ = true;
  // The core copies all leases at once, so one snapshot at most begins in a turn of the loop.
  calls().admission.spend(UINT32_MAX);
  if (!calls().handler.needs_credentials()) return open();
  calls().handler.submit(api::SnapshotRightCall{{&request_, &response_, credentials_.get()}},
                         [this, self = shared_from_this()](const api::Outcome& outcome) {
                           calls().mailbox->run([this, self, outcome] {
                             if (outcome.is_refused()) return end(status_of(outcome));
                             if (!is_ended()) open();
                           });
                         });
}

void SnapshotCall::open() {
  calls().handler.snapshot(credentials_.get(), [this, self = shared_from_this()](
                                                   std::shared_ptr<SnapshotPieces> pieces) {
    calls().mailbox->run([this, self, pieces = std::move(pieces)] { begin(pieces); });
  });
}

void SnapshotCall::begin(std::shared_ptr<SnapshotPieces> pieces) {
  if (pieces == nullptr) return end(status_of(api::Refusal::stopped));
  if (is_ended()) return;
  pieces_ = std::move(pieces);
  read_next();
}

void SnapshotCall::read_next() {
  if (pieces_ == nullptr) return;
  // The callback keeps the pieces alive while another thread reads them.
  pieces_->next([this, self = shared_from_this(), pieces = pieces_](SnapshotPieces::Piece piece) {
    calls().mailbox->run([this, self, piece = std::move(piece)] { take(piece); });
  });
}

void SnapshotCall::take(SnapshotPieces::Piece piece) {
  if (pieces_ == nullptr) return;
  if (!piece || !*piece) {
    pieces_.reset();
    return end(piece ? GrpcStatus() : GrpcStatus{api::StatusCode::internal, piece.error().message});
  }
  etcdserverpb::SnapshotResponse response;
  response.set_version(std::string(api::kStorageVersion));
  response.set_blob(**std::move(piece));
  reply(framed(response));
}

void SnapshotCall::give_up(api::Refusal reason) {
  pieces_.reset();
  end(status_of(reason));
}

}  // namespace conclave::front
