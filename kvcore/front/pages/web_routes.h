#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/os/work_thread.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/grpc/grpc_routes.h"
#include "conclave/front/http/exchange.h"
#include "conclave/front/http/fields.h"
#include "conclave/front/http/web_access.h"
#include "conclave/front/json/json_call.h"

namespace conclave::front {

// Creates the exchange that answers a request other than gRPC: the API in JSON, or a page.
class WebRoutes {
 public:
  WebRoutes(WebAccess access, GrpcRoutes& calls) : access_(std::move(access)), calls_(calls) {}

  // Never null. Without `has_api` the port has only the pages for health, version and metrics.
  std::shared_ptr<Exchange> open(const std::shared_ptr<Calls>& calls, const Fields& head,
                                 bool has_api);

 private:
  std::shared_ptr<Exchange> open_json(const std::shared_ptr<Calls>& calls, const Fields& head,
                                      const std::string& readers, std::string_view name);
  std::string readers_of(const Fields& head) const;

  const WebAccess access_;
  GrpcRoutes& calls_;
  // They start with the server, which may get no further thread once it runs.
  WorkThread quick_worker_;
  WorkThread slow_worker_;
};

}  // namespace conclave::front
