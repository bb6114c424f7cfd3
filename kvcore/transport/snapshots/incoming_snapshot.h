#pragma once

#include <memory>

#include <grpcpp/grpcpp.h>

#include "conclave/base/result.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/handshake.h"
#include "conclave/transport/reception.h"
#include "conclave/transport/snapshots/sink_feeder.h"

namespace conclave::transport {

// Receives a snapshot that a peer sends. gRPC's operations own it. Used on the loop's thread,
// except for the sink, which is used and destroyed on the disk thread. It reads one chunk at a
// time, so that gRPC's flow control slows the sender down to the speed of the disk.
class IncomingSnapshot final : public std::enable_shared_from_this<IncomingSnapshot> {
 public:
  // Accepts the calls of peers, one after the other.
  static void await(Reception& reception);

  explicit IncomingSnapshot(Reception& reception);

 private:
  void on_called(bool ok);
  void on_read(bool ok);
  void on_finished(bool) {}

  void read();
  void stored(const Result<void>& result);
  void fail(const grpc::Status& status);

  Reception& reception_;
  const EventLoop::Hold hold_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReader<SnapshotTaken, SnapshotChunk> reader_;
  Hello hello_;
  SnapshotChunk chunk_;  // in use by the disk thread while the sink writes it
  SinkFeeder sink_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_called> called_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_read> read_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_finished> finished_;
};

}  // namespace conclave::transport
