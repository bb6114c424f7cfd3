#include "conclave/front/grpc/grpc_call.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/url.h"
#include "conclave/front/grpc/grpc_head.h"
#include "conclave/front/grpc/inflate.h"

namespace conclave::front {
namespace {

constexpr HeaderField kStatus{":status", "200"};
constexpr HeaderField kContentType{"content-type", "application/grpc"};
// Decoding a message of this size takes 64 KiB at most, whatever is in it.
constexpr std::size_t kShortMessageBytes = 1024;

// Clients go by the last words, which are etcd's: they show this text, and ask for no password.
constexpr const char* kOnlyThisMachine =
    "this server serves only its own machine. To let others in, add the user root and run "
    "`conclave auth enable` there, "
    "demand certificates with --trusted-ca-file, or start conclaved with --trust-network. At "
    "present, authentication is not enabled";

OpenCall::Terms terms_of(const Fields& head, Time now, bool is_endless) {
  OpenCall::Terms terms{.is_endless = is_endless, .wants_leader = head.find("hasleader") == "true"};
  if (const auto timeout = parse_timeout(head.find("grpc-timeout"))) {
    constexpr std::chrono::microseconds kForever = std::chrono::hours(24 * 365);
    terms.deadline = now + std::min(*timeout, kForever);
  }
  return terms;
}

// The message begins with gRPC's own wording, because clients recognize that.
api::Outcome too_long_request(std::size_t bytes_max) {
  return {api::StatusCode::resource_exhausted,
          formatted("grpc: received message larger than max ({} bytes, by --max-request-bytes)",
                    bytes_max)};
}

api::Outcome unreadable_request() {
  return {api::StatusCode::internal, "the request cannot be decoded: it is malformed"};
}

api::Outcome too_deep_request() {
  return {api::StatusCode::internal, "the request cannot be decoded: it is nested more than " +
                                         std::to_string(kNestingMax) + " levels deep"};
}

api::Outcome too_many_fields(const google::protobuf::Descriptor& type, std::size_t fields_max) {
  if (&type == etcdserverpb::TxnRequest::descriptor()) {
    return api::Refusal::too_many_operations;
  }
  return {api::StatusCode::resource_exhausted,
          formatted("the request has more than {} fields (--max-txn-ops)", fields_max)};
}

}  // namespace

api::Outcome without_code(const api::Outcome& outcome) {
  const bool keeps_code = outcome || outcome.is_in_other_words() ||
                          outcome.code() == api::StatusCode::unavailable ||
                          outcome == api::Refusal::not_supported_for_learner;
  if (keeps_code) return outcome;
  return {api::StatusCode::unknown, std::string(outcome.text())};
}

api::Outcome status_in(std::string_view code, std::string_view message) {
  const auto number = static_cast<api::StatusCode>(leading_integer<int>(code));
  if (number == api::StatusCode::ok) return {};
  return {number, percent_decoded(message)};
}

api::Outcome status_in(std::span<const HeaderField> fields) {
  const auto value_of = [fields](std::string_view name) {
    const auto found = std::ranges::find(fields, name, &HeaderField::name);
    return found != fields.end() ? found->value : std::string_view();
  };
  return status_in(value_of("grpc-status"), value_of("grpc-message"));
}

api::Outcome too_much_retained() {
  return {api::StatusCode::resource_exhausted,
          "etcdserver: the calls and watchers of this connection take more than half of "
          "--max-client-memory"};
}

api::Outcome missing_request() {
  return {api::StatusCode::internal, "grpc: a unary call without a request"};
}

bool decode(std::string_view bytes, google::protobuf::MessageLite& message) {
  // Faster, but limited to the default depth.
  if (bytes.size() <= kShortMessageBytes &&
      message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return true;
  }
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kNestingMax);
  return message.ParseFromCodedStream(&input) && input.ConsumedEntireMessage();
}

GrpcCall::GrpcCall(std::shared_ptr<Calls> calls, const Fields& head, Kind kind)
    : OpenCall(terms_of(head, calls->timers.now(), kind == Kind::endless)),
      calls_(std::move(calls)),
      client_(calls_->client),
      buffered_(client_->share, MemoryKind::retained),
      reserved_(client_->share, MemoryKind::arriving),
      held_(client_->share, MemoryKind::retained),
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
  if (auto entered = calls_->enter(*this); !entered) return end(entered);
  if (client_->share.retains_too_much()) return end(too_much_retained());
  if (!turns_away()) on_open();
}

// Ends the call unless its client is let in. Authentication can be turned off while a call is open,
// so each request and each message of a stream is checked too.
bool GrpcCall::turns_away() {
  if (!client_->needs_login || is_public()) return false;
  const Login login = calls_->handler.login();
  if (login == Login::on) return false;
  end(login == Login::off ? api::Outcome{api::StatusCode::permission_denied, kOnlyThisMachine}
                          : api::Refusal::no_leader);
  return true;
}

void GrpcCall::on_body(std::string_view bytes) {
  if (is_ended_) return consume(bytes.size());
  unconsumed_bytes_ += bytes.size();
  deframer_.add(bytes);
  go_on();
}

void GrpcCall::on_end() {
  is_complete_ = true;
  go_on();
}

void GrpcCall::on_close() {
  if (!std::exchange(is_ended_, true)) count(api::StatusCode::cancelled);
  OpenCall::unlink();
  stop_waiting();
  deframer_.clear();
  buffered_.set(0);
  reserved_.set(0);
  on_over();
}

void GrpcCall::count(api::StatusCode code) {
  ++counts_->handled.at(static_cast<std::size_t>(code));
  if (calls_->limits.times_calls) counts_->handling.add(Clock::now() - begun_);
}

void GrpcCall::read_on() {
  if (!std::exchange(is_held_back_, false)) return;
  go_on();
}

void GrpcCall::on_admitted(Resource resource) {
  if (resource == Resource::response) return on_response_admitted();
  if (resource == Resource::input) reserve_next();
  has_time_ = resource == Resource::time;
  go_on();
}

// Takes the messages that may be taken now, and counts the memory of the rest.
void GrpcCall::go_on() {
  take_messages();
  is_ended_ ? deframer_.clear() : deframer_.keep();
  const std::uint64_t bytes = deframer_.held_bytes();
  buffered_.set(bytes - std::min(bytes, reserved_.bytes()));
  if (buffered_.bytes() > kUncountedBytes && client_->share.retains_too_much()) {
    end(too_much_retained());
    deframer_.clear();
  }
  if (!is_ended_) return;
  buffered_.set(0);
  reserved_.set(0);
}

// A long message waits for its memory before the client may send more than a window of it, and for
// time before it is inflated and decoded.
bool GrpcCall::may_take_next() {
  if (is_waiting()) return false;
  const std::optional<Deframer::Head> head = deframer_.next_head();
  if (!head) return true;
  const bool is_long = head->is_compressed || head->size >= kLongRequestBytes;
  if (!is_long && !requests_wait_) return true;
  if (is_long && reserved_.bytes() == 0) {
    if (!calls_->admission.admit(client_, *this, Resource::input)) return false;
    reserve_next();
  }
  if (!head->has_arrived) return true;
  reserved_.set(reserved_.bytes(), MemoryKind::request);
  return std::exchange(has_time_, false) || calls_->admission.admit(client_, *this, Resource::time);
}

void GrpcCall::reserve_next() {
  const std::optional<Deframer::Head> head = deframer_.next_head();
  if (!head) return;
  reserved_.set(head->is_compressed ? calls_->limits.message_bytes_max : head->size,
                MemoryKind::arriving);
}

api::Outcome GrpcCall::read_request(std::string_view message, google::protobuf::Message& request) {
  // A shorter request cannot take much more than the session counts for its stream.
  constexpr std::size_t kHarmlessBytes = 64;
  decoded_bytes_ = message.size();
  // An arena tells afterwards what a short request takes, which is cheaper than to work it out.
  const google::protobuf::Arena* arena = request.GetArena();
  if (arena != nullptr && message.size() <= kShortMessageBytes && !is_long_request_ &&
      request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
    if (message.size() <= kHarmlessBytes) return {};
    decoded_bytes_ += arena->SpaceUsed();
    return client_->share.retains_too_much() ? too_much_retained() : api::Outcome();
  }
  if (message.size() > kHarmlessBytes) {
    const google::protobuf::Descriptor& type = *request.GetDescriptor();
    const RequestCost cost = cost_of(message, type, calls_->limits.fields_max);
    decoded_bytes_ = cost.bytes;
    if (is_long_request_) calls_->admission.spend(cost.bytes);
    if (cost.fault == RequestCost::Fault::malformed) return unreadable_request();
    if (cost.fault == RequestCost::Fault::too_deep) return too_deep_request();
    if (cost.fault != RequestCost::Fault::none)
      return too_many_fields(type, calls_->limits.fields_max);
    if (!is_long_request_ && client_->share.retains_too_much()) return too_much_retained();
  }
  if (!decode(message, request)) return unreadable_request();
  return {};
}

void GrpcCall::take_messages() {
  while (!is_ended_ && !is_held_back_ && deframer_.has_rest() && may_take_next()) {
    const auto message = deframer_.next();
    if (!message || turns_away()) break;
    ++counts_->received;
    counts_->received_bytes += message->bytes.size();
    is_long_request_ = message->is_compressed || message->bytes.size() >= kLongRequestBytes;
    message->is_compressed ? take_compressed(message->bytes) : on_message(message->bytes);
    reserved_.set(0);
  }
  if ((is_held_back_ || is_waiting()) && !is_ended_) return;
  if (unconsumed_bytes_ > 0) consume(std::exchange(unconsumed_bytes_, 0));
  if (is_ended_) return;
  if (deframer_.is_too_long()) return end(too_long_request(calls_->limits.message_bytes_max));
  if (!is_complete_) return;
  if (deframer_.has_rest()) {
    end({api::StatusCode::internal, "grpc: the request ends within a message"});
  } else if (terms().is_endless || !turns_away()) {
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
  calls_->admission.spend(bytes ? bytes->size() : calls_->limits.message_bytes_max);
  if (!bytes) {
    return end({api::StatusCode::internal, "grpc: the message is not compressed as it says"});
  }
  if (bytes->size() > calls_->limits.message_bytes_max)
    return end(too_long_request(calls_->limits.message_bytes_max));
  on_message(*bytes);
}

void GrpcCall::reply(std::string frame, std::shared_ptr<const std::string> rest) {
  if (is_ended_ || (terms().is_endless && turns_away())) return;
  ++counts_->sent;
  counts_->sent_bytes += frame.size() + (rest ? rest->size() : 0) - kFrameHeadBytes;
  if (!std::exchange(has_replied_, true)) respond({kStatus, kContentType});
  send(std::move(frame), std::move(rest));
}

void GrpcCall::reply(std::vector<std::string> pieces) {
  reply(std::move(pieces.front()));
  if (is_ended_) return;
  for (std::size_t i = 1; i < pieces.size(); ++i) {
    counts_->sent_bytes += pieces[i].size();
    send(std::move(pieces[i]));
  }
}

void GrpcCall::end(const api::Outcome& status) {
  if (std::exchange(is_ended_, true)) return;
  count(status.code());
  OpenCall::unlink();
  stop_waiting();
  std::array<char, 4> digits;
  const char* end =
      std::to_chars(digits.begin(), digits.end(), static_cast<int>(status.code())).ptr;
  const HeaderField code{"grpc-status", std::string_view(digits.begin(), end)};
  if (status.text().empty()) {
    return has_replied_ ? finish({code}) : respond_and_finish({kStatus, kContentType, code});
  }
  const std::string text = percent_encoded(status.text(), "%");
  const HeaderField message{"grpc-message", text};
  if (has_replied_) {
    finish({code, message});
  } else {
    respond_and_finish({kStatus, kContentType, code, message});
  }
}

}  // namespace conclave::front
