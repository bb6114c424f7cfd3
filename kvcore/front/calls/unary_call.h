#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <google/protobuf/arena.h>

#include "conclave/api/calls.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/memory/call_room.h"
#include "conclave/front/memory/response_bounds.h"

namespace conclave::front {

// One unary call of the API, whatever its messages. The object embeds the first block of its
// protobuf arena, so that a small call needs only one allocation.
//
// Lifetime: the handler may answer on any thread, and after the client has left. Until then the
// call holds a pointer to itself.
class UnaryCall final : public GrpcCall {
 public:
  using Message = google::protobuf::Message;
  using AsCall = api::AnyCall (*)(const Message* request, Message* response,
                                  const api::Credentials* credentials);

  // All that differs between the methods.
  struct Traits {
    const Message& request;  // prototypes
    const Message& response;
    AsCall as_call;
    bool hides_codes;
    bool waits_for_turn;  // and leaves a key behind unless the node learns that the client has gone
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
  // A response in its frame: in `whole` if it is short, else in `pieces`.
  struct Encoded {
    std::string whole{};
    std::vector<std::string> pieces{};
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
  void send_answer(Encoded encoded, const api::Outcome& outcome);
  void abandon();

  const AsCall as_call_;
  const bool hides_codes_;
  const bool waits_for_turn_;
  const bool is_status_;
  std::unique_ptr<const api::Credentials> credentials_;
  bool has_request_ = false;
  bool is_abandoned_ = false;
  std::uint64_t request_bytes_ = 0;
  std::uint64_t reserved_bytes_ = 0;  // in the connection's ResponseWindow
  std::shared_ptr<GrpcCall> self_;    // while the handler has the request
  alignas(std::max_align_t) std::byte block_[1024];
  google::protobuf::Arena arena_;
  // Both lie in block_, so their addresses stay this call's own after answer() has freed them.
  Message* const request_;
  Message* const response_;
  CallRoom room_;
};

}  // namespace conclave::front
