#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/arena.h>

#include "conclave/api/calls.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"
#include "conclave/front/memory/response_bounds.h"

namespace conclave::front {

// Serves one unary call of any API method. The object embeds the first block of its protobuf arena,
// so that a small call needs only one allocation. The handler may respond on any thread, even after
// the client has left, so the call keeps itself alive until then.
class UnaryCall final : public GrpcCall {
 public:
  using Message = google::protobuf::Message;
  using AsCall = api::AnyCall (*)(const Message* request, Message* response,
                                  const api::Credentials* credentials);

  // Describes the API method that a call serves.
  struct Traits {
    const Message& request;  // `request` and `response` are the prototypes of the message types
    const Message& response;
    AsCall as_call;
    bool hides_codes;
    // True for Lock and Campaign. The node must be told if the client of such a call leaves, or the
    // call's key would stay in the queue.
    bool waits_for_turn;
    bool is_status;
  };

  template <class ApiCall>
  static Traits traits_of() {
    using Request = typename ApiCall::Request;
    using Response = typename ApiCall::Response;
    const AsCall as_call = [](const Message* request, Message* response,
                              const api::Credentials* credentials) -> api::AnyCall {
      return ApiCall{
          {static_cast<const Request*>(request), static_cast<Response*>(response), credentials}};
    };
    return {.request = Request::default_instance(),
            .response = Response::default_instance(),
            .as_call = as_call,
            .hides_codes = ApiCall::kHidesCodes,
            .waits_for_turn =
                std::same_as<ApiCall, api::LockCall> || std::same_as<ApiCall, api::CampaignCall>,
            .is_status = std::same_as<ApiCall, api::StatusCall>};
  }

  UnaryCall(std::shared_ptr<Calls> calls, const Fields& head, const Traits& traits);

  void give_up(api::Refusal reason) override;

 private:
  // A response in its gRPC frame. A short response is in `whole`, and a long response in `chunks`.
  struct Encoded {
    std::string whole{};
    std::vector<std::string> chunks{};
    std::size_t size = 0;
  };

  void on_message(std::string_view message) override;
  void on_last_message() override;
  void on_input_ended() override;
  void on_response_admitted() override { submit(); }
  void on_over() override;

  void submit();
  void answer(const api::Outcome& outcome);
  Encoded encode();
  void send_response(Encoded encoded, const api::Outcome& outcome);
  void abandon();

  const AsCall as_call_;
  const bool hides_codes_;
  const bool waits_for_turn_;
  const bool is_status_;
  std::unique_ptr<const api::Credentials> credentials_;
  bool has_request_ = false;
  bool is_abandoned_ = false;
  std::uint64_t request_bytes_ = 0;
  std::uint64_t reserved_bytes_ = 0;  // the bytes reserved in the connection's ResponseWindow
  std::shared_ptr<GrpcCall> self_;    // keeps this call alive until the handler responds
  alignas(std::max_align_t) std::byte block_[1024];
  google::protobuf::Arena arena_;
  // Both messages live in block_, so no other call can reuse their addresses after answer().
  Message* const request_;
  Message* const response_;
  CallRoom room_;
};

}  // namespace conclave::front
