#include "conclave/transport/snapshots/outgoing_snapshot.h"

#include <optional>
#include <string>
#include <utility>

#include "conclave/transport/peer.grpc.pb.h"

namespace conclave::transport {

OutgoingSnapshot::OutgoingSnapshot(std::shared_ptr<grpc::Channel> channel, const Hello& hello,
                                   std::unique_ptr<SnapshotSource> source, Done done)
    : channel_(std::move(channel)),
      hello_(hello),
      source_(std::move(source)),
      done_(std::move(done)),
      thread_([this] { run(); }) {}

OutgoingSnapshot::~OutgoingSnapshot() {
  thread_.join();
}

void OutgoingSnapshot::cancel() {
  is_cancelled_ = true;
  context_.TryCancel();
}

// Pings do not detect a peer whose disk hangs. Without this check its snapshot would stay open, and
// the store could never remove history.
void OutgoingSnapshot::cancel_if_stuck() {
  constexpr int kTimesAtEnd = 10;  // the peer loads the whole store before it answers
  const int chunks = chunks_;
  times_seen_ = chunks == chunks_seen_ ? times_seen_ + 1 : 0;
  chunks_seen_ = chunks;
  if (times_seen_ >= (is_sent_ ? kTimesAtEnd : 1)) context_.TryCancel();
}

void OutgoingSnapshot::run() {
  const Result<void> result = stream();
  source_.reset();
  done_(result);
  done_ = nullptr;
  has_ended_ = true;
}

Result<void> OutgoingSnapshot::stream() {
  if (channel_ == nullptr) return Error{Errc::not_found, "there is no such peer"};
  const auto stub = PeerService::NewStub(channel_);
  write_hello(hello_, context_);
  SnapshotTaken taken;
  const auto writer = stub->Snapshot(&context_, &taken);
  SnapshotChunk chunk;
  bool is_taken = false;
  do {
    Result<std::optional<std::string>> next = source_->next();
    if (!next) {
      context_.TryCancel();
      writer->Finish();
      return std::move(next).error();
    }
    chunk.set_is_last(!next->has_value());
    chunk.set_data(std::move(*next).value_or(std::string()));
    is_taken = writer->Write(chunk);
    ++chunks_;
  } while (is_taken && !chunk.is_last());
  is_sent_ = true;
  writer->WritesDone();
  return result_of(writer->Finish());
}

Result<void> OutgoingSnapshot::result_of(const grpc::Status& status) const {
  if (status.ok()) return {};
  if (is_cancelled_) return Error{Errc::cancelled, "the links were stopped"};
  if (const auto refusal = refusal_from_status(status))
    return Error{Errc::refused, refusal->reason};
  const bool sink_failed = status.error_code() == grpc::StatusCode::ABORTED;
  return Error{sink_failed ? Errc::io : Errc::unavailable, status.error_message()};
}

}  // namespace conclave::transport
