#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/core/channel.h"
#include "conclave/client/grpc/loop.h"
#include "conclave/client/tls_options.h"

namespace conclave::client {

struct GrpcOptions {
  std::chrono::milliseconds dial_timeout{2000};
  TlsOptions tls{};
};

// Makes channels over gRPC. Their completions become tasks of the executor.
//
// A call to an endpoint that cannot be reached fails as soon as that is known. While a call is
// open, pings notice within 9 seconds that a connection has gone silent.
//
// Lifetime: destroy it after its channels and after the last task of the executor, but before the
// executor itself.
class GrpcChannelFactory final : public ChannelFactory {
 public:
  // Errors: io: the TLS file that it names cannot be read. invalid_argument: of certificate and key
  // only one is given.
  static Result<std::unique_ptr<GrpcChannelFactory>> create(LoopExecutor& executor,
                                                            const GrpcOptions& options);
  ~GrpcChannelFactory() override;

  GrpcChannelFactory(const GrpcChannelFactory&) = delete;
  GrpcChannelFactory& operator=(const GrpcChannelFactory&) = delete;

  // Errors: also io, for an endpoint with TLS: the file that it names cannot be used.
  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override;

 private:
  struct Impl;
  explicit GrpcChannelFactory(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace conclave::client
