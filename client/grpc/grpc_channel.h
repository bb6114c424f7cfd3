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
  // Errors: io if a TLS file cannot be read; the message names the file. invalid_argument if only
  // one of certificate and key is given.
  static Result<std::unique_ptr<GrpcChannelFactory>> create(LoopExecutor& executor,
                                                            const GrpcOptions& options);
  ~GrpcChannelFactory() override;

  GrpcChannelFactory(const GrpcChannelFactory&) = delete;
  GrpcChannelFactory& operator=(const GrpcChannelFactory&) = delete;

  // Also fails with io if the endpoint uses TLS and a TLS file is unusable.
  Result<std::unique_ptr<Channel>> open(const std::string& endpoint) override;

 private:
  struct Impl;
  explicit GrpcChannelFactory(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace conclave::client
