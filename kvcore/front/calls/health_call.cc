#include "conclave/front/calls/health_call.h"

#include <utility>

namespace conclave::front {

void HealthCall::on_message(std::string_view message) {
  if (std::exchange(is_asked_, true)) return;
  grpc::health::v1::HealthCheckRequest request;
  if (const auto refusal = read_request(message, request)) return end(*refusal);
  // As in etcd, a learner refuses the check. Clients that choose a member by its health then choose
  // another one.
  if (calls().handler.is_learner()) {
    return end(status_of(api::Refusal::not_supported_for_learner));
  }
  const bool is_known = request.service().empty();
  if (method_ == Method::watch) {
    return tell(is_known ? Response::SERVING : Response::SERVICE_UNKNOWN);
  }
  if (!is_known) return end({api::StatusCode::not_found, "unknown service"});
  tell(Response::SERVING);
  end({});
}

void HealthCall::give_up(api::Refusal reason) {
  if (method_ == Method::watch) tell(Response::NOT_SERVING);
  end(status_of(reason));
}

void HealthCall::tell(Response::ServingStatus status) {
  Response response;
  response.set_status(status);
  reply(framed(response));
}

}  // namespace conclave::front
