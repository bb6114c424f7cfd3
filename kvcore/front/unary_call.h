#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <google/protobuf/arena.h>

#include "conclave/api/calls.h"
#include "conclave/front/credentials.h"
#include "conclave/front/grpc_call.h"

namespace conclave::front {

// One unary call of the API. The object embeds the first block of its protobuf arena, so that a
// small call needs only one allocation.
//
// Lifetime: the handler may answer on any thread, and after the client has left. Until then the
// call holds a pointer to itself.
template <class ApiCall>
class UnaryCall final : public GrpcCall {
 public:
  UnaryCall(std::shared_ptr<Calls> calls, const Fields& head)
      : GrpcCall(std::move(calls), head, Kind::answered_once), arena_(options(block_)) {
    request_ = google::protobuf::Arena::CreateMessage<typename ApiCall::Request>(&arena_);
    response_ = google::protobuf::Arena::CreateMessage<typename ApiCall::Response>(&arena_);
    if (this->calls().handler.needs_credentials()) {
      credentials_ = credentials_of(this->calls(), head);
    }
  }

  void give_up(api::Refusal reason) override {
    end(status_of(reason));
    abandon();
  }

 private:
  static google::protobuf::ArenaOptions options(std::byte (&block)[1024]) {
    google::protobuf::ArenaOptions options;
    options.initial_block = reinterpret_cast<char*>(block);
    options.initial_block_size = sizeof(block);
    return options;
  }

  void on_message(std::string_view message) override {
    if (std::exchange(has_request_, true)) {
      return end({api::StatusCode::internal, "grpc: a unary call with a second request"});
    }
    if (!decode(message, *request_)) end(unreadable_request());
  }

  void on_last_message() override {
    if (!has_request_) return end(missing_request());
    self_ = shared_from_this();
    // Captures a bare pointer, so that std::function allocates nothing.
    calls().handler.submit(ApiCall{{request_, response_, credentials_.get()}},
                           [this](api::Outcome outcome) { answer(std::move(outcome)); });
  }

  void on_over() override { abandon(); }

  // Called on any thread, which encodes the response, so that a long one does not delay other
  // calls.
  void answer(api::Outcome outcome) {
    std::string frame = outcome.is_refused() ? std::string() : framed(*response_);
    const std::shared_ptr<Mailbox>& mailbox = calls().mailbox;
    if (mailbox->is_here()) return send_answer(std::move(frame), outcome);
    const bool posted = mailbox->post([this, frame = std::move(frame), outcome]() mutable {
      send_answer(std::move(frame), outcome);
    });
    if (!posted) std::shared_ptr<GrpcCall>().swap(self_);
  }

  void send_answer(std::string frame, const api::Outcome& outcome) {
    const std::shared_ptr<GrpcCall> self = std::move(self_);
    if (!outcome.is_refused()) reply(std::move(frame));
    end(ApiCall::kHidesCodes ? status_without_code(outcome) : status_of(outcome));
  }

  // Tells the handler that the client no longer waits, so that it need not complete the answer.
  void abandon() {
    if (self_ == nullptr || std::exchange(is_abandoned_, true)) return;
    calls().handler.abandon(response_, [self = self_] {});
  }

  std::unique_ptr<const api::Credentials> credentials_;
  bool has_request_ = false;
  bool is_abandoned_ = false;
  std::shared_ptr<GrpcCall> self_;  // while the handler has the request
  alignas(std::max_align_t) std::byte block_[1024];
  google::protobuf::Arena arena_;
  typename ApiCall::Request* request_;
  typename ApiCall::Response* response_;
};

}  // namespace conclave::front
