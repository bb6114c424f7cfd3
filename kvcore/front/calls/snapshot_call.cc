#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/api/version.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {
namespace {

// Maintenance.Snapshot. Reads each chunk after the previous chunk is sent, so a client that does
// not read costs the memory of one chunk.
class SnapshotCall final : public GrpcCall {
 public:
  SnapshotCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override {
    pieces_.reset();
    end(reason);
  }

 private:
  void on_open() override { make_requests_wait(); }

  void on_message(std::string_view message) override {
    if (is_asked_) return;
    if (auto read = read_request(message, request_); !read) return end(read);
    // Reserve memory for the chunk being read, and for the copy of the leases and members.
    const std::uint64_t bytes = std::min<std::uint64_t>(16 << 20, calls().budget->bytes_max() / 16);
    if (client().share.retains_too_much()) return end(too_much_retained());
    hold(bytes + decoded_bytes(), MemoryKind::retained);
    is_asked_ = true;
    // Opening a snapshot copies all leases at once, so open only one per event loop iteration.
    calls().admission.spend(UINT32_MAX);
    if (!calls().handler.needs_credentials()) return open();
    calls().handler.submit(api::SnapshotRightCall{{&request_, &response_, credentials_.get()}},
                           [this, self = shared_from_this()](const api::Outcome& outcome) {
                             calls().mailbox->run([this, self, outcome] {
                               if (!outcome) return end(outcome);
                               if (!is_ended()) open();
                             });
                           });
  }

  void on_last_message() override {
    if (!is_asked_) end(missing_request());
  }
  void on_drained() override { read_next(); }
  void on_over() override { pieces_.reset(); }

  void open() {
    calls().handler.snapshot(credentials_.get(), [this, self = shared_from_this()](
                                                     std::shared_ptr<SnapshotPieces> pieces) {
      calls().mailbox->run([this, self, pieces = std::move(pieces)] { begin(pieces); });
    });
  }

  void begin(std::shared_ptr<SnapshotPieces> pieces) {
    if (pieces == nullptr) return end(api::Refusal::stopped);
    if (is_ended()) return;
    pieces_ = std::move(pieces);
    read_next();
  }

  void read_next() {
    if (pieces_ == nullptr) return;
    // The callback keeps `pieces_` alive while another thread reads the next chunk.
    pieces_->next([this, self = shared_from_this(), pieces = pieces_](SnapshotPieces::Piece piece) {
      calls().mailbox->run([this, self, piece = std::move(piece)] { take(piece); });
    });
  }

  void take(SnapshotPieces::Piece piece) {
    if (pieces_ == nullptr) return;
    if (!piece || !*piece) {
      pieces_.reset();
      return end(piece ? api::Outcome()
                       : api::Outcome{api::StatusCode::internal, piece.error().message});
    }
    etcdserverpb::SnapshotResponse response;
    response.set_version(std::string(api::kStorageVersion));
    response.set_blob(**std::move(piece));
    reply(framed(response));
  }

  const std::unique_ptr<const api::Credentials> credentials_;
  etcdserverpb::SnapshotRequest request_;
  etcdserverpb::SnapshotResponse response_;  // used only for the permission check
  bool is_asked_ = false;
  std::shared_ptr<SnapshotPieces> pieces_;  // null before they are opened and after the last one
};

}  // namespace

std::shared_ptr<GrpcCall> make_snapshot_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<SnapshotCall>(std::move(calls), head);
}

}  // namespace conclave::front
