#include "conclave/front/http/router.h"

namespace conclave::front {
namespace {

constexpr FixedAnswer::Text kOnlyGrpc{"415", kPlainText, "only gRPC is served here\n"};
constexpr FixedAnswer::Text kGrpcIsPosted{"405", kPlainText, "a gRPC call is a POST\n", "POST"};
constexpr FixedAnswer::Text kUnknownHost{"421", kPlainText,
                                         "this server has no such name (--host-whitelist)\n"};
constexpr FixedAnswer::Text kUnknownOrigin{
    "403", kPlainText, "pages of this origin may not use this server (--cors)\n"};

}  // namespace

// A web page can set gRPC's content type too. But a browser speaks HTTP/2 only over TLS, and sends
// Origin with every POST. That identifies real gRPC clients, which are exempt from the Host check.
Result<void, const FixedAnswer::Text*> Router::check_access(const PortTraits& port,
                                                            const Fields& head,
                                                            bool is_grpc) const {
  if (is_open_to_all_ || head.is_too_long()) return {};  // the routes refuse a long head
  const std::string_view origin = head.find("origin");
  const bool is_grpc_client = is_grpc && origin.empty() && !head.find(":scheme").empty();
  if (!port.has_tls && !is_grpc_client && !access_.allows_host(head.find(":authority"))) {
    return &kUnknownHost;
  }
  if (!access_.allows_origin(origin)) return &kUnknownOrigin;
  return {};
}

std::shared_ptr<Exchange> Router::open(const PortTraits& port, const std::shared_ptr<Calls>& calls,
                                       const Fields& head) {
  const bool is_grpc = head.find("content-type").starts_with("application/grpc");
  if (const auto allowed = check_access(port, head, is_grpc); !allowed) {
    return std::make_shared<FixedAnswer>(head, "", *allowed.error());
  }
  if (port.offer == Offer::grpc && !is_grpc) {
    return std::make_shared<FixedAnswer>(head, "", kOnlyGrpc);
  }
  if (port.offer == Offer::grpc || (port.offer == Offer::everything && is_grpc)) {
    // A browser adds its user's certificate to the requests of any page.
    if (!calls->certificate_name.empty() && !head.find("origin").empty()) {
      calls->certificate_name.clear();
    }
    if (head.find(":method") == "POST") return grpc_.open(calls, head, head.find(":path"));
    return std::make_shared<FixedAnswer>(head, "", kGrpcIsPosted);
  }
  return web_.open(calls, head, /*has_api=*/port.offer != Offer::pages);
}

}  // namespace conclave::front
