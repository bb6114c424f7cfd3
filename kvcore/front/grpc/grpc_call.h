#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/outcome.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/grpc/grpc_frame.h"
#include "conclave/front/http/exchange.h"
#include "conclave/front/http/fields.h"
#include "conclave/front/pages/method_counts.h"

namespace conclave::front {

// For calls that hide the codes of refusals (api/calls.h): the code becomes UNKNOWN, unless it
// makes clients try another member.
api::Outcome without_code(const api::Outcome& outcome);

// Parses a wrapped call's status from its trailers, or from its headers if it has no body.
api::Outcome status_in(std::string_view code, std::string_view message);
api::Outcome status_in(std::span<const HeaderField> fields);

// The status for a request that is refused because of BudgetShare::retains_too_much().
api::Outcome too_much_retained();
// The status for a call that needs a request and has ended without one.
api::Outcome missing_request();

// Decodes a message. Protobuf's default refuses messages nested deeper than 100 levels, but nested
// transactions may be deeper.
bool decode(std::string_view bytes, google::protobuf::MessageLite& message);

// A gRPC call: receives messages from the client, and sends it messages and a status.
//
// Lifetime: the session keeps the call until on_over(). Whatever uses the call for longer holds a
// shared pointer.
class GrpcCall : public Exchange,
                 public OpenCall,
                 private Waiter,
                 public std::enable_shared_from_this<GrpcCall> {
 public:
  // Call it before on_begin(). The counts must live as long as the front does.
  void count_in(MethodCounts& counts) { counts_ = &counts; }

  // The carrier has already waited for Resource::input for the next message, which has this size.
  void take_over_reservation(std::size_t bytes) { reserved_.set(bytes, MemoryKind::request); }

  void on_begin() final;
  void on_body(std::string_view bytes) final;
  void on_end() final;
  void on_close() final;

 protected:
  enum class Kind { answered_once, endless };
  GrpcCall(std::shared_ptr<Calls> calls, const Fields& head, Kind kind);

  // Called first, unless the call is refused.
  virtual void on_open() {}
  virtual void on_message(std::string_view message) = 0;
  // The client has sent its last message.
  virtual void on_last_message() = 0;
  // The call has ended for its client, answered or not.
  virtual void on_over() {}

  // Whether even a client that is not let in gets an answer.
  virtual bool is_public() const { return false; }

  // See admit_response().
  virtual void on_response_admitted() {}

  Calls& calls() const { return *calls_; }
  Client& client() const { return *client_; }
  std::shared_ptr<BudgetShare> lasting_share() const { return {client_, &client_->share}; }

  // For on_message(): decodes the request, unless that would cost too much.
  api::Outcome read_request(std::string_view message, google::protobuf::Message& request);
  // The last request's size in memory once decoded, and whether it counted as a long request.
  std::uint64_t decoded_bytes() const { return decoded_bytes_; }
  bool is_long_request() const { return is_long_request_; }
  // Sets the memory that this call holds for its requests. Little of it counts as none.
  void hold(std::uint64_t bytes, MemoryKind kind) {
    held_.set(bytes < kUncountedBytes ? 0 : bytes, kind);
  }
  // Asks for a place in the connection's ResponseWindow. False: on_response_admitted() follows,
  // unless the call ends before.
  bool admit_response() { return calls_->admission.admit(client_, *this, Resource::response); }

  // Makes each request of this call wait for Resource::time, however short it is.
  void make_requests_wait() { requests_wait_ = true; }

  // Pauses reading until read_on(). Flow control then stops the client once its window is full.
  void hold_back() { is_held_back_ = true; }
  void read_on();

  // Sends a framed message. Its end may come as `rest`, since many calls may send the same bytes.
  void reply(std::string frame, std::shared_ptr<const std::string> rest = nullptr);
  // The same for a frame in chunks.
  void reply(std::vector<std::string> pieces);
  // Ends the call after its replies. If called again, it does nothing: the first status counts.
  void end(const api::Outcome& status);
  bool is_ended() const { return is_ended_; }

 private:
  enum class Encoding { identity, inflatable, unknown };
  static Encoding encoding_of(const Fields& head);

  // The session counts this much for every stream, and more: bytes_of_stream().
  static constexpr std::uint64_t kUncountedBytes = 1024;

  void on_admitted(Resource resource) final;

  bool turns_away();
  void count(api::StatusCode code);
  void go_on();
  bool may_take_next();
  void reserve_next();
  void take_messages();
  void take_compressed(std::string_view message);

  const std::shared_ptr<Calls> calls_;
  const std::shared_ptr<Client> client_;
  Charge buffered_;  // what deframer_ has beyond reserved_
  Charge reserved_;  // for the long message that comes next
  Charge held_;
  std::uint64_t decoded_bytes_ = 0;
  bool is_long_request_ = false;
  bool has_time_ = false;  // for the next long message
  bool requests_wait_ = false;
  Deframer deframer_;
  const Encoding encoding_;  // of compressed messages
  std::size_t unconsumed_bytes_ = 0;
  bool is_held_back_ = false;
  bool is_complete_ = false;  // the client has sent its last message
  bool has_replied_ = false;
  bool is_ended_ = false;
  MethodCounts* counts_;
  const Time begun_ = calls_->timers.now();
};

}  // namespace conclave::front
