#include "conclave/transport/snapshots/snapshot_fetch.h"

#include <utility>

namespace conclave::transport {

SnapshotFetch::SnapshotFetch(EventLoop& loop, WorkThread& disk,
                             std::shared_ptr<grpc::Channel> channel, const Hello& hello,
                             std::uint64_t number)
    : hold_(loop),
      loop_(loop),
      channel_(std::move(channel)),
      stub_(PeerService::NewStub(channel_)),
      hello_(hello),
      number_(number),
      sink_(loop, disk) {}

void SnapshotFetch::start(std::unique_ptr<SnapshotSink> sink,
                          std::shared_ptr<PeerTraffic> traffic) {
  if (sink == nullptr) return tell_end(REFUSED, "no snapshot is wanted now");
  sink_.begin(std::move(sink), std::move(traffic));
  ask({});
}

void SnapshotFetch::cancel() {
  is_cancelled_ = true;
  if (context_ != nullptr) context_->TryCancel();
}

void SnapshotFetch::ask(const SnapshotRequest& request) {
  SnapshotRequest whole = request;
  whole.set_number(number_);
  whole.set_chunk(next_chunk_++);
  context_ = std::make_unique<grpc::ClientContext>();
  context_->set_wait_for_ready(request.end() != NOT_ENDED);
  write_hello(hello_, *context_);
  reader_ = stub_->AsyncFetchSnapshot(context_.get(), whole, loop_.queue());
  reader_->Finish(&chunk_, &status_, answered_.begin(shared_from_this()));
}

// Reports the result to the sender. The call waits for a connection instead of failing fast,
// because the sender waits for this report for as long as a link is open.
void SnapshotFetch::tell_end(SnapshotEnd end, const std::string& reason) {
  end_.set_end(end);
  end_.set_reason(reason);
  ask(end_);
}

void SnapshotFetch::on_answered(bool) {
  if (is_cancelled_) return sink_.drop();
  if (end_.end() != NOT_ENDED) {
    if (!status_.ok() && !refusal_from_status(status_)) ask(end_);
    return;
  }
  if (status_.ok()) {
    return sink_.feed(chunk_, [self = shared_from_this()](const auto& fed) { self->stored(fed); });
  }
  sink_.drop();
  tell_end(FAILED, status_.error_message());
}

void SnapshotFetch::stored(const Result<void>& result) {
  if (result && !chunk_.is_last() && !is_cancelled_) return ask({});
  sink_.drop();
  if (!is_cancelled_) tell_end(result ? TAKEN : FAILED, result ? "" : result.error().message);
}

}  // namespace conclave::transport
