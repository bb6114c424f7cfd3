#pragma once

#include <memory>

#include "conclave/front/grpc/grpc_routes.h"
#include "conclave/front/pages/web_answer.h"
#include "conclave/front/pages/web_routes.h"

namespace conclave::front {

// What a port serves.
enum class Offer { everything, grpc, web, pages };

struct PortTraits {
  Offer offer = Offer::everything;
  bool has_tls = false;
};

// Creates the exchange that answers a request, in any version of HTTP.
class Router {
 public:
  explicit Router(const WebAccess& access)
      : access_(access),
        is_open_to_all_(access.allows_any_origin() && access.allows_host("*")),
        web_(access, grpc_) {}

  // Never null.
  std::shared_ptr<Exchange> open(const PortTraits& port, const std::shared_ptr<Calls>& calls,
                                 const Fields& head);

 private:
  Result<void, const FixedAnswer::Text*> check_access(const PortTraits& port, const Fields& head,
                                                      bool is_grpc) const;

  const WebAccess access_;
  const bool is_open_to_all_;
  GrpcRoutes grpc_;
  WebRoutes web_;
};

}  // namespace conclave::front
