#include "conclave/front/calls/watch_call.h"

#include <algorithm>
#include <utility>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {

void WatchCall::on_open() {
  sink_ =
      std::make_shared<CallSink<WatchCall>>(calls().mailbox, *this, std::move(credentials_), room_);
  stream_ = calls().handler.open_watch(sink_);
}

void WatchCall::on_message(std::string_view message) {
  etcdserverpb::WatchRequest request;
  std::optional<GrpcStatus> refusal = read_request(message, request);
  if (!refusal && request.has_create_request() && client().share.retains_too_much()) {
    refusal = too_much_retained();
  }
  if (refusal) {
    stream_.reset();
    return end(*refusal);
  }
  if (stream_ == nullptr || request.request_union_case() == request.REQUEST_UNION_NOT_SET) return;
  requests_bytes_ += decoded_bytes();
  hold(requests_bytes_ + watchers_bytes_, MemoryKind::retained);
  if (++requests_under_way_ >= kRequestsMax) hold_back();
  if (request.has_create_request()) {
    stream_->create(std::move(*request.mutable_create_request()));
  } else if (request.has_cancel_request()) {
    stream_->cancel(request.cancel_request().watch_id());
  } else {
    stream_->request_progress();
  }
}

void WatchCall::take(api::WatchBatch batch) {
  for (api::WatchMessage& message : batch.messages) {
    const std::string id = message.encoded_id();
    std::string head = frame_head(id.size() + message.body->size()) + id;
    // A body is charged in equal parts to all who hold it, so the batch must not stay one of them.
    reply(std::move(head), std::move(message.body));
    ++unacknowledged_;
  }
  if (unacknowledged_ > kUnacknowledgedMax) {
    return end(status_of(api::Refusal::too_many_requests));
  }
  if (batch.requests_taken > 0) {
    // The oldest requests are taken first; their sizes are not known any more.
    const int left = std::max(requests_under_way_ - batch.requests_taken, 0);
    requests_bytes_ = requests_bytes_ * static_cast<std::uint64_t>(left) /
                      static_cast<std::uint64_t>(left + batch.requests_taken);
  }
  requests_under_way_ -= batch.requests_taken;
  watchers_bytes_ = batch.held_bytes;
  hold(requests_bytes_ + watchers_bytes_, MemoryKind::retained);
  if (requests_under_way_ <= kRequestsMax / 2) read_on();
}

void WatchCall::on_drained() {
  room_->drained();
  const int responses = std::exchange(unacknowledged_, 0);
  if (responses == 0 || stream_ == nullptr) return;
  calls().pacer.sent(responses, [self = shared_from_this(), this] {
    if (stream_ != nullptr) stream_->acknowledge();
  });
}

void WatchCall::give_up(api::Refusal reason) {
  stream_.reset();
  end(status_of(reason));
}

void WatchCall::on_over() {
  room_->close();
  hold(0, MemoryKind::retained);
  stream_.reset();
  if (sink_ != nullptr) sink_->forget();
}

}  // namespace conclave::front
