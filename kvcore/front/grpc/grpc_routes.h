#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "conclave/base/metrics.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/http/fields.h"
#include "conclave/front/pages/method_counts.h"

namespace conclave::front {

// Creates the exchange that answers a gRPC request: a call of the API, or a refusal that says what
// is wrong with the request.
class GrpcRoutes {
 public:
  GrpcRoutes();

  // Never null. `path` is that of the gRPC method, also for a request in JSON.
  std::shared_ptr<GrpcCall> open(const std::shared_ptr<Calls>& calls, const Fields& head,
                                 std::string_view path);

  void write_metrics(MetricsText& text, bool with_times) const;

 private:
  struct Route {
    std::shared_ptr<GrpcCall> (*make)(std::shared_ptr<Calls> calls, const Fields& head);
    std::string_view type{};  // "unary" or a kind of stream
    MethodCounts counts{};
  };
  // The calls of clients that name the same version of the API.
  struct Version {
    std::string name;
    std::uint64_t unary = 0;
    std::uint64_t streams = 0;
  };

  Version& version_of(const Fields& head);
  void write_versions(MetricsText& text) const;

  std::unordered_map<std::string_view, Route> routes_;  // by path
  std::vector<Version> versions_;
};

}  // namespace conclave::front
