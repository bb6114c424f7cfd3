#pragma once

#include <memory>
#include <string_view>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {

// Maintenance.Snapshot. Reads each piece when the previous one is sent, so a client that does not
// read costs the memory of one piece.
class SnapshotCall final : public GrpcCall {
 public:
  SnapshotCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::endless),
        credentials_(this->calls().credentials_of(head)) {}

  void give_up(api::Refusal reason) override;

 private:
  void on_open() override { make_requests_wait(); }
  void on_message(std::string_view message) override;
  void on_last_message() override {
    if (!is_asked_) end(missing_request());
  }
  void on_drained() override { read_next(); }
  void on_over() override { pieces_.reset(); }

  void open();
  void begin(std::shared_ptr<SnapshotPieces> pieces);
  void read_next();
  void take(SnapshotPieces::Piece piece);

  const std::unique_ptr<const api::Credentials> credentials_;
  etcdserverpb::SnapshotRequest request_;
  etcdserverpb::SnapshotResponse response_;  // only for the check of the client's right
  bool is_asked_ = false;
  std::shared_ptr<SnapshotPieces> pieces_;  // null before they are opened and after the last one
};

}  // namespace conclave::front
