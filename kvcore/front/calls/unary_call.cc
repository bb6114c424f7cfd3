#include "conclave/front/calls/unary_call.h"

#include "conclave/front/grpc/packed_ranges.h"

namespace conclave::front {
namespace {

// Larger messages are freed as soon as the response is encoded, since the client may not read it.
constexpr std::size_t kFreedEarlyBytes = 1 << 10;
// The memory that a proxy and gRPC's client library hold for one forwarded call.
constexpr std::uint64_t kBytesOfPassedCall = 10 << 10;

api::Outcome too_large_for_budget() {
  return {api::StatusCode::resource_exhausted,
          "etcdserver: response is too large: the ranges of a transaction may take half of "
          "--max-client-memory; read them in separate calls"};
}

}  // namespace

UnaryCall::UnaryCall(std::shared_ptr<Calls> calls, const Fields& head, const Traits& traits)
    : GrpcCall(std::move(calls), head, Kind::answered_once),
      as_call_(traits.as_call),
      hides_codes_(traits.hides_codes),
      waits_for_turn_(traits.waits_for_turn),
      is_status_(traits.is_status),
      arena_(reinterpret_cast<char*>(block_), sizeof(block_)),
      request_(traits.request.New(&arena_)),
      response_(traits.response.New(&arena_)),
      room_(client().share, *response_) {
  if (this->calls().handler.needs_credentials()) credentials_ = this->calls().credentials_of(head);
}

void UnaryCall::give_up(api::Refusal reason) {
  end(reason);
  abandon();
}

// With HTTP/1.1, a client that has disconnected looks the same as one that has only half-closed. As
// in etcd, neither gets a lock.
void UnaryCall::on_input_ended() {
  if (!waits_for_turn_) return;
  end({api::StatusCode::cancelled, "the client has closed its connection"});
  abandon();
}

void UnaryCall::on_over() {
  abandon();
  if (self_ == nullptr) room_.drained();
}

void UnaryCall::on_message(std::string_view message) {
  if (std::exchange(has_request_, true)) {
    return end({api::StatusCode::internal, "grpc: a unary call with a second request"});
  }
  if (auto read = read_request(message, *request_); !read) return end(read);
  request_bytes_ = decoded_bytes();
  const std::uint64_t passed_bytes = calls().handler.asks_for_room() ? 0 : kBytesOfPassedCall;
  // The node keeps copies of a Lock or Campaign request for as long as the call waits.
  if (waits_for_turn_) return hold(4 * request_bytes_ + passed_bytes, MemoryKind::retained);
  hold(request_bytes_ + passed_bytes,
       is_long_request() ? MemoryKind::arriving : MemoryKind::retained);
}

void UnaryCall::on_last_message() {
  if (!has_request_) return end(missing_request());
  if (is_long_request() && !waits_for_turn_) hold(request_bytes_, MemoryKind::request);
  const ResponseBounds bounds =
      bounds_of(as_call_(request_, response_, nullptr), calls().handler.asks_for_room());
  if (bounds.may_repeat_keys) room_.limit_size();
  reserved_bytes_ = bounds.reserved_bytes_min;
  if (reserved_bytes_ == 0 || admit_response()) submit();
}

void UnaryCall::submit() {
  if (reserved_bytes_ > 0) reserved_bytes_ = client().window.reserve(reserved_bytes_);
  self_ = shared_from_this();
  // Captures a bare pointer, so that std::function allocates nothing.
  calls().handler.submit_in(room_, as_call_(request_, response_, credentials_.get()),
                            [this](const api::Outcome& outcome) { answer(outcome); });
}

UnaryCall::Encoded UnaryCall::encode() {
  if (is_status_ && calls().hooks.describe) {
    calls().hooks.describe(static_cast<etcdserverpb::StatusResponse&>(*response_));
  }
  const std::size_t size = response_->ByteSizeLong();
  if (size < kPackedBytesMin && !room_.is_packed()) {
    return {.whole = framed(*response_, size), .size = size};
  }
  return {.chunks = framed_chunks(*response_), .size = size};
}

// May be called on any thread. That thread encodes and frees the response, so that a long response
// does not delay other calls.
void UnaryCall::answer(const api::Outcome& outcome) {
  Encoded encoded = outcome ? encode() : Encoded();
  if (!outcome || encoded.size + request_bytes_ / 4 > kFreedEarlyBytes) arena_.Reset();
  const std::shared_ptr<Mailbox>& mailbox = calls().mailbox;
  if (mailbox->is_here()) return send_response(std::move(encoded), outcome);
  const bool posted = mailbox->post([this, encoded = std::move(encoded), outcome]() mutable {
    send_response(std::move(encoded), outcome);
  });
  if (!posted) std::shared_ptr<GrpcCall>().swap(self_);
}

void UnaryCall::send_response(Encoded encoded, const api::Outcome& outcome) {
  const std::shared_ptr<GrpcCall> self = std::move(self_);
  const bool is_too_large = room_.is_too_large() && outcome == api::Refusal::response_too_large;
  if (reserved_bytes_ > 0) client().window.release(reserved_bytes_, encoded.size);
  room_.release();
  hold(0, MemoryKind::retained);
  if (is_ended() || !outcome) room_.drained();
  if (is_too_large) return end(too_large_for_budget());
  if (!encoded.chunks.empty()) reply(std::move(encoded.chunks));
  if (!encoded.whole.empty()) reply(std::move(encoded.whole));
  end(hides_codes_ ? without_code(outcome) : outcome);
}

// Tells the handler that the client no longer waits, so that it need not complete the response.
void UnaryCall::abandon() {
  if (self_ == nullptr || std::exchange(is_abandoned_, true)) return;
  room_.close();
  calls().handler.abandon(response_, [self = self_] {});
}

}  // namespace conclave::front
