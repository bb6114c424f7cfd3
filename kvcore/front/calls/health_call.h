#pragma once

#include <memory>
#include <string_view>

#include "conclave/api/health.pb.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {

// grpc.health.v1: reports the health of the server as a whole, which is SERVING until the server
// ends. Check is answered once; Watch gets a second answer when the server ends.
class HealthCall final : public GrpcCall {
 public:
  enum class Method { check, watch };

  HealthCall(std::shared_ptr<Calls> calls, const Fields& head, Method method)
      : GrpcCall(std::move(calls), head,
                 method == Method::watch ? Kind::endless : Kind::answered_once),
        method_(method) {}

  void give_up(api::Refusal reason) override;

 private:
  using Response = grpc::health::v1::HealthCheckResponse;

  void on_message(std::string_view message) override;
  void on_last_message() override {
    if (!is_asked_) end(missing_request());
  }

  void tell(Response::ServingStatus status);

  const Method method_;
  bool is_asked_ = false;
};

}  // namespace conclave::front
