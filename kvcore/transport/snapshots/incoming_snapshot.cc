#include <memory>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "conclave/base/result.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/handshake.h"
#include "conclave/transport/incoming_link.h"
#include "conclave/transport/reception.h"
#include "conclave/transport/snapshots/sink_feeder.h"

namespace conclave::transport {
namespace {

// Receives a snapshot that a peer sends. gRPC's operations own it. Used on the loop's thread,
// except for the sink, which is used and destroyed on the disk thread. It reads one chunk at a
// time, so that gRPC's flow control slows the sender down to the speed of the disk.
class IncomingSnapshot final : public std::enable_shared_from_this<IncomingSnapshot> {
 public:
  explicit IncomingSnapshot(Reception& reception)
      : reception_(reception),
        hold_(reception.loop),
        reader_(&context_),
        sink_(reception.loop, reception.disk) {}

  void await() {
    reception_.service.RequestSnapshot(&context_, &reader_, reception_.loop.queue(),
                                       reception_.loop.queue(), called_.begin(shared_from_this()));
  }

 private:
  void on_called(bool ok) {
    if (!ok) return;
    await_snapshots(reception_);
    const auto accepted = check_caller(context_, reception_, hello_);
    if (!accepted) return fail(accepted.error());
    pass_ = admit_peer(context_.auth_context(), reception_.options.tls,
                       [this] { context_.TryCancel(); });
    auto sink = reception_.events.snapshot_begins(hello_.from);
    if (sink == nullptr) return fail(refusal_status({"no snapshot is wanted now"}));
    sink_.begin(std::move(sink), reception_.traffic_with(hello_.from.member));
    read();
  }

  void on_read(bool ok) {
    if (ok) {
      return sink_.feed(chunk_,
                        [self = shared_from_this()](const auto& fed) { self->stored(fed); });
    }
    sink_.drop();
    fail({grpc::StatusCode::CANCELLED, "the snapshot was cut off"});
  }

  void on_finished(bool) {}

  void read() { reader_.Read(&chunk_, read_.begin(shared_from_this())); }

  void stored(const Result<void>& result) {
    if (result && !chunk_.is_last()) return read();
    sink_.drop();
    if (!result) return fail({grpc::StatusCode::ABORTED, result.error().message});
    reader_.Finish({}, grpc::Status::OK, finished_.begin(shared_from_this()));
  }

  void fail(const grpc::Status& status) {
    reader_.FinishWithError(status, finished_.begin(shared_from_this()));
  }

  Reception& reception_;
  const EventLoop::Hold hold_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReader<SnapshotTaken, SnapshotChunk> reader_;
  std::unique_ptr<tls::RevocationGate::Pass> pass_;  // uses context_, so it is destroyed first
  Hello hello_;
  SnapshotChunk chunk_;  // in use by the disk thread while the sink writes it
  SinkFeeder sink_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_called> called_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_read> read_;
  Operation<IncomingSnapshot, &IncomingSnapshot::on_finished> finished_;
};

}  // namespace

void await_snapshots(Reception& reception) {
  std::make_shared<IncomingSnapshot>(reception)->await();
}

}  // namespace conclave::transport
