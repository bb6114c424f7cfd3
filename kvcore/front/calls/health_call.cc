#include <memory>
#include <string_view>
#include <utility>

#include "conclave/api/health.pb.h"
#include "conclave/front/calls/streams.h"
#include "conclave/front/grpc/grpc_call.h"

namespace conclave::front {
namespace {

// grpc.health.v1: reports the health of the server as a whole, which is SERVING until the server
// ends. Check is answered once; Watch gets a second answer when the server ends.
class HealthCall final : public GrpcCall {
 public:
  enum class Method { check, watch };

  HealthCall(std::shared_ptr<Calls> calls, const Fields& head, Method method)
      : GrpcCall(std::move(calls), head,
                 method == Method::watch ? Kind::endless : Kind::answered_once),
        method_(method) {}

  void give_up(api::Refusal reason) override {
    if (method_ == Method::watch) tell(Response::NOT_SERVING);
    end(reason);
  }

 private:
  using Response = grpc::health::v1::HealthCheckResponse;

  bool is_public() const override { return true; }

  void on_message(std::string_view message) override {
    if (std::exchange(is_asked_, true)) return;
    grpc::health::v1::HealthCheckRequest request;
    if (auto read = read_request(message, request); !read) return end(read);
    // As in etcd, a learner refuses the check. Clients that choose a member by its health then
    // choose another one.
    if (calls().handler.is_learner()) return end(api::Refusal::not_supported_for_learner);
    const bool is_known = request.service().empty();
    if (method_ == Method::watch) {
      return tell(is_known ? Response::SERVING : Response::SERVICE_UNKNOWN);
    }
    if (!is_known) return end({api::StatusCode::not_found, "unknown service"});
    tell(Response::SERVING);
    end({});
  }

  void on_last_message() override {
    if (!is_asked_) end(missing_request());
  }

  void tell(Response::ServingStatus status) {
    Response response;
    response.set_status(status);
    reply(framed(response));
  }

  const Method method_;
  bool is_asked_ = false;
};

}  // namespace

std::shared_ptr<GrpcCall> make_health_check_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<HealthCall>(std::move(calls), head, HealthCall::Method::check);
}

std::shared_ptr<GrpcCall> make_health_watch_call(std::shared_ptr<Calls> calls, const Fields& head) {
  return std::make_shared<HealthCall>(std::move(calls), head, HealthCall::Method::watch);
}

}  // namespace conclave::front
