#pragma once

#include <memory>
#include <string>

#include "conclave/base/result.h"

namespace api_gateway {

// A gRPC server on 127.0.0.1, at a port that the system chooses. gRPC's own health service stands
// for the real one, so that the demo needs no .proto.
struct GrpcServer {
  static conclave::Result<GrpcServer> listen();

  std::string address;
  std::shared_ptr<void> running;  // its end finishes the calls in flight
};

}  // namespace api_gateway
