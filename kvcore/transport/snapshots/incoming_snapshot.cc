#include "conclave/transport/snapshots/incoming_snapshot.h"

#include <utility>

#include "conclave/transport/incoming_link.h"

namespace conclave::transport {

void IncomingSnapshot::await(Reception& reception) {
  const auto snapshot = std::make_shared<IncomingSnapshot>(reception);
  reception.service.RequestSnapshot(&snapshot->context_, &snapshot->reader_, reception.loop.queue(),
                                    reception.loop.queue(), snapshot->called_.begin(snapshot));
}

IncomingSnapshot::IncomingSnapshot(Reception& reception)
    : reception_(reception),
      hold_(reception.loop),
      reader_(&context_),
      sink_(reception.loop, reception.disk) {}

void IncomingSnapshot::on_called(bool ok) {
  if (!ok) return;
  await(reception_);
  if (const auto refusal = check_caller(context_, reception_, hello_)) return fail(*refusal);
  auto sink = reception_.events.snapshot_begins(hello_.from);
  if (sink == nullptr) return fail(refusal_status({"no snapshot is wanted now"}));
  sink_.begin(std::move(sink), reception_.traffic_with(hello_.from.member));
  read();
}

void IncomingSnapshot::on_read(bool ok) {
  if (ok) {
    return sink_.feed(chunk_, [self = shared_from_this()](const auto& fed) { self->stored(fed); });
  }
  sink_.drop();
  fail({grpc::StatusCode::CANCELLED, "the snapshot was cut off"});
}

void IncomingSnapshot::read() {
  reader_.Read(&chunk_, read_.begin(shared_from_this()));
}

void IncomingSnapshot::stored(const Result<void>& result) {
  if (result && !chunk_.is_last()) return read();
  sink_.drop();
  if (!result) return fail({grpc::StatusCode::ABORTED, result.error().message});
  reader_.Finish({}, grpc::Status::OK, finished_.begin(shared_from_this()));
}

void IncomingSnapshot::fail(const grpc::Status& status) {
  reader_.FinishWithError(status, finished_.begin(shared_from_this()));
}

}  // namespace conclave::transport
