#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <grpcpp/grpcpp.h>

#include "conclave/transport/event_loop.h"
#include "conclave/transport/handshake.h"
#include "conclave/transport/peer.grpc.pb.h"
#include "conclave/transport/snapshots/sink_feeder.h"

namespace conclave::transport {

// Fetches a snapshot from a sender that cannot dial this member: asks for one chunk after the
// other, and then reports how it ended. gRPC's operations own it. Used on the loop's thread.
class SnapshotFetch final : public std::enable_shared_from_this<SnapshotFetch> {
 public:
  SnapshotFetch(EventLoop& loop, WorkThread& disk, std::shared_ptr<grpc::Channel> channel,
                const Hello& hello, std::uint64_t number);

  // If `sink` is null, tells the sender that no snapshot is wanted.
  void start(std::unique_ptr<SnapshotSink> sink, std::shared_ptr<PeerTraffic> traffic);
  void cancel();

 private:
  void ask(const SnapshotRequest& request);
  void tell_end(SnapshotEnd end, const std::string& reason);
  void on_answered(bool ok);
  void stored(const Result<void>& result);

  const EventLoop::Hold hold_;
  EventLoop& loop_;
  const std::shared_ptr<grpc::Channel> channel_;
  const std::unique_ptr<PeerService::Stub> stub_;
  const Hello hello_;
  const std::uint64_t number_;
  std::uint64_t next_chunk_ = 0;
  bool is_cancelled_ = false;
  SnapshotRequest end_;  // the report of the end, once there is one

  std::unique_ptr<grpc::ClientContext> context_;  // the context of the current call
  std::unique_ptr<grpc::ClientAsyncResponseReader<SnapshotChunk>> reader_;
  SnapshotChunk chunk_;  // in use by the disk thread while the sink writes it
  grpc::Status status_;
  SinkFeeder sink_;
  Operation<SnapshotFetch, &SnapshotFetch::on_answered> answered_;
};

}  // namespace conclave::transport
