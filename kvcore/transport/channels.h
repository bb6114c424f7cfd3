#pragma once

#include <memory>
#include <mutex>
#include <string>

#include <grpcpp/grpcpp.h>

#include "conclave/base/result.h"
#include "conclave/base/text/url.h"
#include "conclave/tls/certificates.h"
#include "conclave/transport/links.h"

namespace conclave::transport {

// Makes the connections to peers. Thread-safe.
class ChannelMaker {
 public:
  // Reads the TLS files, if any is named. Errors: Errc::io.
  static Result<ChannelMaker> create(const Options& options);

  // The host's last known addresses, which are looked up again in the background. Errors:
  // would_block: there are none yet, and a lookup is running; unavailable: the lookup has failed.
  static Result<std::string> target_of(const Url& url);

  // Every call gives a separate connection, which is opened when it is first used. Call it once
  // target_of() has succeeded.
  std::shared_ptr<grpc::Channel> connect(const Url& url) const;

  // This member's TLS certificate and trusted CA. Returns a new object after the files change;
  // existing channels keep the old certificate.
  std::shared_ptr<grpc::ChannelCredentials> credentials() const;

 private:
  struct Tls {
    std::shared_ptr<tls::Certificates> certificates;
    std::mutex mutex;
    std::shared_ptr<const tls::Pem> pem;
    std::shared_ptr<grpc::ChannelCredentials> credentials;
  };

  ChannelMaker(std::shared_ptr<tls::Certificates> certificates, grpc::ChannelArguments arguments)
      : tls_(std::make_shared<Tls>()), arguments_(std::move(arguments)) {
    tls_->certificates = std::move(certificates);
  }

  std::shared_ptr<Tls> tls_;
  grpc::ChannelArguments arguments_;
};

void set_server_arguments(const Options& options, grpc::ServerBuilder& builder);

}  // namespace conclave::transport
