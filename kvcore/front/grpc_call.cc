#include "conclave/front/grpc_call.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <google/protobuf/io/coded_stream.h>

#include "conclave/front/grpc_head.h"
#include "conclave/front/inflate.h"

namespace conclave::front {
namespace {

// The default limit of 128 operations allows 128 nested transactions, each of which takes two
// levels.
constexpr int kNestingMax = 300;

constexpr HeaderField kStatus{":status", "200"};
constexpr HeaderField kContentType{"content-type", "application/grpc"};

OpenCall::Terms terms_of(const Fields& head, Time now, bool is_endless) {
  OpenCall::Terms terms{.is_endless = is_endless, .wants_leader = head.find("hasleader") == "true"};
  if (const auto timeout = parse_timeout(head.find("grpc-timeout"))) {
    constexpr std::chrono::microseconds kForever = std::chrono::hours(24 * 365);
    terms.deadline = now + std::min(*timeout, kForever);
  }
  return terms;
}

GrpcStatus too_long_request() {
  return {api::StatusCode::resource_exhausted, "grpc: received message larger than max"};
}

}  // namespace

GrpcStatus status_of(const api::Outcome& outcome) {
  if (!outcome.is_refused()) return {};
  return {outcome.code(), outcome.text()};
}

GrpcStatus status_without_code(const api::Outcome& outcome) {
  GrpcStatus status = status_of(outcome);
  const std::optional<api::Refusal> refusal = outcome;
  const bool keeps_code = !refusal || outcome.is_in_other_words() ||
                          status.code == api::StatusCode::unavailable ||
                          refusal == api::Refusal::not_supported_for_learner;
  if (!keeps_code) status.code = api::StatusCode::unknown;
  return status;
}

GrpcStatus unreadable_request() {
  return {api::StatusCode::internal,
          "the request cannot be decoded: it is malformed or nested too deeply"};
}

GrpcStatus missing_request() {
  return {api::StatusCode::internal, "grpc: a unary call without a request"};
}

bool decode(std::string_view bytes, google::protobuf::MessageLite& message) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kNestingMax);
  return message.ParseFromCodedStream(&input) && input.ConsumedEntireMessage();
}

GrpcCall::GrpcCall(std::shared_ptr<Calls> calls, const Fields& head, Kind kind)
    : OpenCall(terms_of(head, calls->timers.now(), kind == Kind::endless)),
      calls_(std::move(calls)),
      deframer_(calls_->limits.message_bytes_max),
      encoding_(encoding_of(head)),
      counts_(&calls_->unknown_methods) {}

GrpcCall::Encoding GrpcCall::encoding_of(const Fields& head) {
  const std::string_view name = head.find("grpc-encoding");
  if (name.empty() || name == "identity") return Encoding::identity;
  return name == "gzip" || name == "deflate" ? Encoding::inflatable : Encoding::unknown;
}

void GrpcCall::on_begin() {
  ++counts_->started;
  if (const auto refusal = calls_->enter(*this)) return end(status_of(*refusal));
  on_open();
}

void GrpcCall::on_body(std::string_view bytes) {
  if (is_ended_) return consume(bytes.size());
  unconsumed_bytes_ += bytes.size();
  deframer_.add(bytes);
  take_messages();
  deframer_.keep();
}

void GrpcCall::on_end() {
  is_complete_ = true;
  take_messages();
}

void GrpcCall::on_close() {
  if (!std::exchange(is_ended_, true)) count(api::StatusCode::cancelled);
  unlink();
  on_over();
}

void GrpcCall::count(api::StatusCode code) {
  ++counts_->handled.at(static_cast<std::size_t>(code));
  if (calls_->limits.times_calls) counts_->handling.add(Clock::now() - begun_);
}

void GrpcCall::read_on() {
  if (!std::exchange(is_held_back_, false)) return;
  take_messages();
  deframer_.keep();
}

void GrpcCall::take_messages() {
  while (!is_ended_ && !is_held_back_) {
    const auto message = deframer_.next();
    if (!message) break;
    ++counts_->received;
    counts_->received_bytes += message->bytes.size();
    message->is_compressed ? take_compressed(message->bytes) : on_message(message->bytes);
  }
  if (is_held_back_ && !is_ended_) return;
  consume(std::exchange(unconsumed_bytes_, 0));
  if (is_ended_) return;
  if (deframer_.is_too_long()) return end(too_long_request());
  if (!is_complete_) return;
  if (deframer_.has_rest()) {
    end({api::StatusCode::internal, "grpc: the request ends within a message"});
  } else {
    on_last_message();
  }
}

void GrpcCall::take_compressed(std::string_view message) {
  if (encoding_ == Encoding::identity) {
    return end({api::StatusCode::internal, "grpc: a compressed message without grpc-encoding"});
  }
  if (encoding_ == Encoding::unknown) {
    return end({api::StatusCode::unimplemented, "grpc: unsupported grpc-encoding"});
  }
  const auto bytes = inflated(message, calls_->limits.message_bytes_max);
  if (!bytes) {
    return end({api::StatusCode::internal, "grpc: the message is not compressed as it says"});
  }
  if (bytes->size() > calls_->limits.message_bytes_max) return end(too_long_request());
  on_message(*bytes);
}

void GrpcCall::reply(std::string frame) {
  if (is_ended_) return;
  ++counts_->sent;
  counts_->sent_bytes += frame.size() - kFrameHeadBytes;
  if (!std::exchange(has_replied_, true)) respond({kStatus, kContentType});
  send(std::move(frame));
}

void GrpcCall::reply(std::string frame_and_part, std::shared_ptr<const std::string> rest) {
  if (is_ended_) return;
  ++counts_->sent;
  counts_->sent_bytes += frame_and_part.size() + (rest ? rest->size() : 0) - kFrameHeadBytes;
  if (!std::exchange(has_replied_, true)) respond({kStatus, kContentType});
  send(std::move(frame_and_part), std::move(rest));
}

void GrpcCall::end(const GrpcStatus& status) {
  if (std::exchange(is_ended_, true)) return;
  count(status.code);
  unlink();
  std::array<char, 4> digits;
  const char* end = std::to_chars(digits.begin(), digits.end(), static_cast<int>(status.code)).ptr;
  const HeaderField code{"grpc-status", std::string_view(digits.begin(), end)};
  if (status.message.empty()) {
    return has_replied_ ? finish({code}) : respond_and_finish({kStatus, kContentType, code});
  }
  const std::string text = percent_encoded(status.message);
  const HeaderField message{"grpc-message", text};
  if (has_replied_) {
    finish({code, message});
  } else {
    respond_and_finish({kStatus, kContentType, code, message});
  }
}

}  // namespace conclave::front
