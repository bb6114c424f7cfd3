#include <memory>
#include <string>
#include <utility>

#include "conclave/transport/incoming_link.h"
#include "conclave/transport/reception.h"
#include "conclave/transport/snapshots/snapshot_offers.h"

namespace conclave::transport {
namespace {

// An incoming unary call whose request is not decoded yet. Pending gRPC operations own it.
class RawCall final : public std::enable_shared_from_this<RawCall> {
 public:
  enum class Method { describe, fetch_snapshot };

  RawCall(Reception& reception, Method method)
      : reception_(reception), method_(method), hold_(reception.loop), writer_(&context_) {}

  void await() {
    grpc::ServerCompletionQueue* queue = reception_.loop.queue();
    void* tag = called_.begin(shared_from_this());
    if (method_ == Method::describe) {
      reception_.service.RequestDescribe(&context_, &request_, &writer_, queue, queue, tag);
    } else {
      reception_.service.RequestFetchSnapshot(&context_, &request_, &writer_, queue, queue, tag);
    }
  }

 private:
  void on_called(bool ok) {
    if (!ok) return;
    std::make_shared<RawCall>(reception_, method_)->await();
    method_ == Method::describe ? describe() : fetch_snapshot();
  }
  void on_finished(bool) {}

  void describe() {
    request_.Clear();
    const Result<void> valid = check_certificate(context_, reception_);
    if (!valid) return fail({grpc::StatusCode::PERMISSION_DENIED, valid.error().message});
    Description description;
    description.set_text(reception_.events.description());
    answer(description);
  }

  void fetch_snapshot() {
    Hello hello;
    const auto accepted = check_caller(context_, reception_, hello);
    if (!accepted) return fail(accepted.error());
    SnapshotRequest request;
    if (!grpc::SerializationTraits<SnapshotRequest>::Deserialize(&request_, &request).ok()) {
      return fail({grpc::StatusCode::INVALID_ARGUMENT, "the request cannot be decoded"});
    }
    const MemberId receiver = hello.from.member;
    if (request.end() != NOT_ENDED) {
      reception_.offers.end(receiver, request.number(), result_in(request));
      return answer(SnapshotChunk());
    }
    reception_.offers.read(receiver, request.number(), request.chunk(),
                           [self = shared_from_this()](Result<SnapshotOffers::Chunk> chunk) {
                             self->give(std::move(chunk));
                           });
  }

  static Result<void> result_in(const SnapshotRequest& request) {
    if (request.end() == TAKEN) return {};
    return Error{request.end() == REFUSED ? Errc::refused : Errc::io, request.reason()};
  }

  void give(Result<SnapshotOffers::Chunk> read) {
    if (!read) return fail({grpc::StatusCode::ABORTED, read.error().message});
    SnapshotChunk chunk;
    chunk.set_is_last(!read->has_value());
    chunk.set_data(std::move(*read).value_or(std::string()));
    answer(chunk);
  }

  void answer(const google::protobuf::MessageLite& message) {
    const grpc::Slice slice(message.SerializeAsString());
    writer_.Finish(grpc::ByteBuffer(&slice, 1), grpc::Status::OK,
                   finished_.begin(shared_from_this()));
  }
  void fail(const grpc::Status& status) {
    writer_.FinishWithError(status, finished_.begin(shared_from_this()));
  }

  Reception& reception_;
  const Method method_;
  const EventLoop::Hold hold_;
  grpc::ServerContext context_;
  grpc::ByteBuffer request_;
  grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> writer_;
  Operation<RawCall, &RawCall::on_called> called_;
  Operation<RawCall, &RawCall::on_finished> finished_;
};

}  // namespace

void await_unary_calls(Reception& reception) {
  std::make_shared<RawCall>(reception, RawCall::Method::fetch_snapshot)->await();
  std::make_shared<RawCall>(reception, RawCall::Method::describe)->await();
}

}  // namespace conclave::transport
