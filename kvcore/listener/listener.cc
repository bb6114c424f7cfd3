#include "conclave/listener/listener.h"

#include <future>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include "conclave/base/check.h"
#include "conclave/base/os/resources.h"
#include "conclave/listener/library.h"
#include "conclave/tls/certificates.h"
#include "conclave/tls/client_check.h"

namespace conclave::listener {
namespace {

constexpr std::chrono::milliseconds kCloseTime{500};

// Reloads the certificate files when they change, so that rotation needs no restart. gRPC's own C++
// credentials load them only once.
class CertificateFetcher {
 public:
  CertificateFetcher(std::shared_ptr<tls::Certificates> certificates, bool refuses_in_calls)
      : certificates_(std::move(certificates)), refuses_in_calls_(refuses_in_calls) {}
  CertificateFetcher(const CertificateFetcher&) = delete;
  CertificateFetcher& operator=(const CertificateFetcher&) = delete;

  // The caller owns the result, which must not outlive this object.
  grpc_server_credentials* make_credentials() {
    const auto ask = certificates_->files().require_client_certificate
                         ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                         : GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE;
    return grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(ask, &fetch, this));
  }

 private:
  // gRPC calls this before each handshake and when the port is added, never concurrently.
  static grpc_ssl_certificate_config_reload_status fetch(
      void* self, grpc_ssl_server_certificate_config** config) {
    return static_cast<CertificateFetcher*>(self)->fetch(config);
  }
  grpc_ssl_certificate_config_reload_status fetch(grpc_ssl_server_certificate_config** config) {
    std::shared_ptr<const tls::Pem> pem = certificates_->current();
    if (pem == loaded_) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    loaded_ = std::move(pem);
    const grpc_ssl_pem_key_cert_pair pair{loaded_->private_key.c_str(),
                                          loaded_->certificate.c_str()};
    // gRPC requires a CA even without client authentication, so the server's own certificate stands
    // in if no CA is configured.
    const std::string& trusted =
        loaded_->trusted_ca.empty() ? loaded_->certificate : loaded_->trusted_ca;
    *config = grpc_ssl_server_certificate_config_create(trusted.c_str(), &pair, 1);
    if (certificates_->files().require_client_certificate) check_clients(trusted);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }
  // gRPC makes its context on this thread, as soon as fetch() returns.
  void check_clients(const std::string& trusted) const {
    tls::Files files = certificates_->files();
    files.refuses_in_calls = refuses_in_calls_;
    auto rules =
        tls::ClientRules::make(files, {.trusted_ca = trusted, .revoked = loaded_->revoked});
    // With a revocation list that cannot be read, each call is refused, and is told why.
    if (!rules) rules = tls::ClientRules::make(files, {.trusted_ca = trusted});
    tls::check_clients_of_next_context(*rules, [tell = files.on_refused](const std::string& why) {
      if (tell) tell("the certificate of a caller was refused: " + why);
    });
  }

  const std::shared_ptr<tls::Certificates> certificates_;
  const bool refuses_in_calls_;  // of this port, while other ports may share the certificates
  std::shared_ptr<const tls::Pem> loaded_;
};

// In a current gRPC, the base class owns the credentials and adds the port.
template <class Base, bool = std::is_abstract_v<Base>>
class TlsCredentials final : CertificateFetcher, public Base {
 public:
  TlsCredentials(std::shared_ptr<tls::Certificates> certificates, bool refuses_in_calls)
      : CertificateFetcher(std::move(certificates), refuses_in_calls), Base(make_credentials()) {}
};

// In an older gRPC, the base class is only an interface.
template <class Base>
class TlsCredentials<Base, true> final : CertificateFetcher, public Base {
 public:
  using CertificateFetcher::CertificateFetcher;
  ~TlsCredentials() override { grpc_server_credentials_release(credentials_); }

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {
    CONCLAVE_CHECK(false, "auth metadata processors are not supported");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_ = make_credentials();
};

Result<std::shared_ptr<grpc::ServerCredentials>> credentials_for(const Url& url,
                                                                 const tls::Files& files) {
  if (!url.is_tls()) return grpc::InsecureServerCredentials();
  auto certificates = tls::Certificates::read(files);
  if (!certificates) return std::move(certificates).error();
  return std::shared_ptr<grpc::ServerCredentials>(
      std::make_shared<TlsCredentials<grpc::ServerCredentials>>(*std::move(certificates),
                                                                files.refuses_in_calls));
}

}  // namespace

Result<std::unique_ptr<Listener>> Listener::open(const std::vector<Url>& urls,
                                                 const tls::Files& tls,
                                                 grpc::ServerBuilder& builder,
                                                 int reserved_descriptors) {
  using Type = grpc::ServerBuilder::experimental_type::ExternalConnectionType;
  auto listener = std::make_unique<Listener>();
  for (const Url& url : urls) {
    auto credentials = credentials_for(url, tls);
    if (!credentials) return std::move(credentials).error();
    auto acceptor = Acceptor::bind(url, reserved_descriptors);
    if (!acceptor) return std::move(acceptor).error();
    auto server = builder.experimental().AddExternalConnectionAcceptor(Type::FROM_FD, *credentials);
    listener->ports_.push_back({*std::move(credentials), *std::move(acceptor), std::move(server)});
  }
  return listener;
}

std::vector<Url> Listener::urls() const {
  std::vector<Url> urls;
  for (const Port& port : ports_) urls.push_back(port.acceptor->url());
  return urls;
}

Error Listener::build_error() const {
  std::string urls;
  for (const Port& port : ports_) urls += " " + port.acceptor->url().text();
  return {Errc::io, "gRPC cannot serve on" + urls};
}

Result<void> Listener::start(const Sorter& sorter, const Acceptor::OnShortage& on_shortage) {
  for (const Port& port : ports_) {
    const auto serve = [this, server = port.server.get()](int listener, int connection) {
      accepted_.add(connection);
      grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters taken;
      taken.listener_fd = listener;
      taken.fd = connection;
      // Debian's gRPC makes its TLS connection on this thread, before the next call returns.
      const tls::CallerScope caller(connection);
      server->HandleNewConnection(&taken);
    };
    const auto take = [serve, sorter](int listener, int fd) {
      if (!sorter) return serve(listener, fd);
      sorter(fd, [serve, listener](int connection) { serve(listener, connection); });
    };
    const Result<void> started = port.acceptor->start(take, on_shortage);
    if (!started) return started;
  }
  return {};
}

void Listener::stop() {
  for (const Port& port : ports_) port.acceptor->stop();
}

void Listener::shut_down(grpc::Server& server, std::chrono::milliseconds grace) {
  stop();
  std::promise<void> closed;
  // Shutdown() can block past its deadline on a slow reader. This thread unblocks it by forcing the
  // remaining connections closed.
  const auto cut_late = [this, grace, all_closed = closed.get_future().share()] {
    if (all_closed.wait_for(grace + kCloseTime) == std::future_status::timeout) accepted_.cut_all();
  };
  std::jthread cutter;
  if (!try_to_start([&] { cutter = std::jthread(cut_late); })) accepted_.cut_all();
  server.Shutdown(grpc_time(grace));
  closed.set_value();
}

}  // namespace conclave::listener
