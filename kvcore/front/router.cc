#include "conclave/front/router.h"

#include "conclave/front/web_answer.h"

namespace conclave::front {
namespace {

constexpr FixedAnswer::Text kOnlyGrpc{"415", kPlainText, "only gRPC is served here\n"};
constexpr FixedAnswer::Text kGrpcIsPosted{"405", kPlainText, "a gRPC call is a POST\n", "POST"};

}  // namespace

std::shared_ptr<Exchange> Router::open(const PortTraits& port, const std::shared_ptr<Calls>& calls,
                                       const Fields& head) {
  const bool is_grpc = head.find("content-type").starts_with("application/grpc");
  if (port.offer == Offer::grpc && !is_grpc) {
    return std::make_shared<FixedAnswer>(head, "", kOnlyGrpc);
  }
  if (port.offer == Offer::grpc || (port.offer == Offer::everything && is_grpc)) {
    if (head.find(":method") == "POST") return grpc_.open(calls, head);
    return std::make_shared<FixedAnswer>(head, "", kGrpcIsPosted);
  }
  return web_.open(calls, head, {.has_api = port.offer != Offer::pages, .has_tls = port.has_tls});
}

}  // namespace conclave::front
