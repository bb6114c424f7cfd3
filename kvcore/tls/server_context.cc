#include "conclave/tls/server_context.h"

#include <string>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "conclave/base/check.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/pem.h"
#include "conclave/base/text/utf8.h"
#include "conclave/tls/client_check.h"
#include "conclave/tls/common_name.h"

namespace conclave::tls {
namespace {

// The cipher suites of TLS 1.2 that HTTP/2 does not forbid (RFC 9113, appendix A).
constexpr const char* kModernCiphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr unsigned char kProtocols[] = "\x02h2\x08http/1.1";  // the preferred one first
constexpr unsigned char kSessions[] = "clients";

bool use_certificate(SSL_CTX* context, const Pem& pem) {
  const Chain chain = certificates_in(pem.certificate);
  if (chain.empty() || SSL_CTX_use_certificate(context, chain.front().get()) != 1) return false;
  for (std::size_t i = 1; i < chain.size(); ++i) {
    if (SSL_CTX_add1_chain_cert(context, chain[i].get()) != 1) return false;
  }
  const auto key = first_private_key(pem.private_key);
  return key != nullptr && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
}

// A server that requires certificates also names the CAs that may sign them.
bool require_client_certificates(SSL_CTX* context, const Pem& pem, const ClientRules& rules) {
  X509_STORE* trusted = SSL_CTX_get_cert_store(context);  // completes the server's own chain
  for (const auto& authority : certificates_in(pem.trusted_ca)) {
    if (X509_STORE_add_cert(trusted, authority.get()) != 1) return false;
    if (SSL_CTX_add_client_CA(context, authority.get()) != 1) return false;
  }
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  check_clients(*context, rules);
  return true;
}

// A client that uses ALPN must offer a protocol that this server supports.
int choose_protocol(SSL*, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned int offered_size, void*) {
  unsigned char* found = nullptr;
  const int result = SSL_select_next_proto(&found, size, kProtocols, sizeof(kProtocols) - 1,
                                           offered, offered_size);
  *chosen = found;
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace

void FreeSsl::operator()(ssl_st* ssl) const {
  SSL_free(ssl);
}

Result<ServerContext::Context> ServerContext::context_of(const Files& files, const Pem& pem) {
  const Result<ClientRules> rules = ClientRules::make(files, pem);
  if (!rules) return rules.error();
  Context made(SSL_CTX_new(TLS_server_method()), &SSL_CTX_free);
  SSL_CTX* context = made.get();
  CONCLAVE_CHECK(context != nullptr, "OpenSSL makes no context");
  const auto version = [](Files::Version version) {
    return version == Files::Version::tls12 ? TLS1_2_VERSION : TLS1_3_VERSION;
  };
  SSL_CTX_set_min_proto_version(context, version(files.version_min));
  SSL_CTX_set_max_proto_version(context, version(files.version_max));
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // Without SSL_MODE_RELEASE_BUFFERS, each idle connection would keep two 16 KiB buffers.
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr);
  SSL_CTX_set_session_id_context(context, kSessions, sizeof(kSessions) - 1);
  const std::string& ciphers = files.cipher_list;
  const bool usable =
      SSL_CTX_set_cipher_list(context, ciphers.empty() ? kModernCiphers : ciphers.c_str()) == 1 &&
      use_certificate(context, pem) &&
      (!files.require_client_certificate || require_client_certificates(context, pem, *rules));
  if (usable) return made;
  const char* why = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return Error{Errc::io, "the TLS file " + files.certificate +
                             " cannot be used: " + (why != nullptr ? why : "unknown reason")};
}

Result<std::unique_ptr<ServerContext>> ServerContext::make(Files files) {
  auto certificates = Certificates::read(std::move(files));
  if (!certificates) return std::move(certificates).error();
  std::shared_ptr<const Pem> pem = (*certificates)->current();
  Result<Context> context = context_of((*certificates)->files(), *pem);
  if (!context) return std::move(context).error();
  return std::unique_ptr<ServerContext>(
      new ServerContext(*std::move(certificates), std::move(pem), *std::move(context)));
}

Ssl ServerContext::accept(int fd) {
  std::shared_ptr<const Pem> pem = certificates_->current();
  if (pem != used_) {
    used_ = std::move(pem);
    Result<Context> renewed = context_of(certificates_->files(), *used_);
    if (renewed) {
      context_ = *std::move(renewed);
    } else if (certificates_->files().on_refused) {
      certificates_->files().on_refused(renewed.error().message);
    }
  }
  const CallerScope caller(fd);
  Ssl ssl(SSL_new(context_.get()));
  CONCLAVE_CHECK(ssl != nullptr && SSL_set_fd(ssl.get(), fd) == 1, "OpenSSL takes no connection");
  SSL_set_accept_state(ssl.get());
  return ssl;
}

std::shared_ptr<const void> ServerContext::note_client(const ssl_st& connection) {
  const X509* certificate = SSL_get0_peer_certificate(&connection);
  if (certificate == nullptr || SSL_get_verify_result(&connection) != X509_V_OK) return nullptr;
  constexpr std::size_t kNameBytesMax = 64;
  const std::string address = peer_address_of(SSL_get_fd(&connection));
  return certificates_->clients().note(
      {.name = printable(as_utf8(common_name(*certificate).substr(0, kNameBytesMax))),
       .host = address.substr(0, address.rfind(':')),
       .validity = validity_of(*certificate),
       .at = std::time(nullptr)});
}

std::unique_ptr<RevocationGate::Pass> ServerContext::admit_client(const ssl_st& connection) const {
  const std::shared_ptr<RevocationGate>& gate = certificates_->files().revocations;
  const X509* certificate = SSL_get0_peer_certificate(&connection);
  if (gate == nullptr || certificate == nullptr) return nullptr;
  return gate->admit(facts_of(*certificate),
                     [fd = SSL_get_fd(&connection)] { ::shutdown(fd, SHUT_RDWR); });
}

}  // namespace conclave::tls
