#include "conclave/tls/client_check.h"

#include <atomic>
#include <cstddef>
#include <cstring>
#include <ctime>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "conclave/base/check.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/text/url.h"

namespace conclave::tls {
namespace {

// The client check of one TLS context. It is freed with that context, which handshakes in flight
// may still use after a reload has replaced it.
struct ClientCheck {
  ClientCheck(ClientRules given, std::function<void(const std::string&)> tell)
      : rules(std::move(given)), on_refused(std::move(tell)) {}

  const ClientRules rules;
  const std::function<void(const std::string&)> on_refused;
  std::atomic<std::time_t> reported_in{0};  // the last ten-second period with a report
  std::once_flag is_restored;
};

thread_local std::unique_ptr<ClientCheck> check_of_next_context;

// What a connection knows of its other end. It is freed together with the connection.
struct TlsCaller {
  std::string address;
  std::string refused_certificate{};  // from ClientRules::explain()
};

thread_local std::optional<std::string> address_in_scope;

void attach_caller(SSL* ssl, int slot, const std::string& address) {
  const int kept = SSL_set_ex_data(ssl, slot, new TlsCaller{address});
  CONCLAVE_CHECK(kept == 1, "OpenSSL keeps no data for a connection");
}

// Returns the ex_data index of a connection's TlsCaller. After the first call, OpenSSL calls back
// whenever a connection is created or freed.
int caller_slot() {
  static const int slot = SSL_get_ex_new_index(
      0, nullptr,
      [](void* ssl, void*, CRYPTO_EX_DATA*, int index, long, void*) {
        if (address_in_scope) attach_caller(static_cast<SSL*>(ssl), index, *address_in_scope);
      },
      nullptr,
      [](void*, void* caller, CRYPTO_EX_DATA*, int, long, void*) {
        delete static_cast<TlsCaller*>(caller);
      });
  return slot;
}

// Null for a connection that was made outside of a CallerScope.
TlsCaller* caller_of(const SSL* ssl) {
  return static_cast<TlsCaller*>(SSL_get_ex_data(ssl, caller_slot()));
}

bool lacks_certificate() {
  return ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE;
}

// Called for every TLS message of a connection, to see the alert that ends a failed handshake.
void report_refusal(int is_sent, int, int kind, const void*, std::size_t, SSL* ssl,
                    void* argument) {
  if (is_sent == 0 || kind != SSL3_RT_ALERT) return;
  if (SSL_get_verify_result(ssl) == X509_V_OK && !lacks_certificate()) return;
  ClientCheck& check = *static_cast<ClientCheck*>(argument);
  const std::time_t period = std::time(nullptr) / 10;
  if (check.reported_in.exchange(period) != period) check.on_refused(explain_failure(*ssl));
}

Chain shown_in(X509_STORE_CTX* handshake) {
  Chain shown;
  const auto add = [&shown](X509* certificate) {
    X509_up_ref(certificate);
    shown.emplace_back(certificate, &X509_free);
  };
  add(X509_STORE_CTX_get0_cert(handshake));
  const STACK_OF(X509)* others = X509_STORE_CTX_get0_untrusted(handshake);
  for (int i = 0; i < sk_X509_num(others); ++i) add(sk_X509_value(others, i));
  return shown;
}

int verify_client(X509_STORE_CTX* handshake, void* argument) {
  const ClientCheck& check = *static_cast<const ClientCheck*>(argument);
  auto* ssl = static_cast<SSL*>(
      X509_STORE_CTX_get_ex_data(handshake, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const Chain shown = shown_in(handshake);
  const ChainVerdict verdict = check.rules.judge(shown, Purpose::client, std::time(nullptr));
  X509_STORE_CTX_set_error(handshake, verdict.fault);
  if (verdict.fault != X509_V_OK) {
    // Recent gRPC versions create the connection on another thread, outside of the CallerScope.
    if (caller_of(ssl) == nullptr) attach_caller(ssl, caller_slot(), "a caller");
    caller_of(ssl)->refused_certificate = check.rules.explain(shown, verdict.fault);
    return 0;
  }
  // Store the expiry in the session's tickets. Tickets issued after a resumption inherit it.
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &verdict.valid_until,
                                         sizeof(verdict.valid_until));
}

// An ignored ticket leads to a full handshake. Only the expiry needs a check: if the files change,
// a new context is created, which cannot decrypt the old tickets.
SSL_TICKET_RETURN verify_ticket(SSL*, SSL_SESSION* session, const unsigned char*, std::size_t,
                                SSL_TICKET_STATUS status, void*) {
  const bool is_read = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
  void* data = nullptr;
  std::size_t size = 0;
  std::time_t valid_until = 0;
  if (is_read) SSL_SESSION_get0_ticket_appdata(session, &data, &size);
  if (size == sizeof(valid_until)) std::memcpy(&valid_until, data, size);
  if (std::time(nullptr) > valid_until) return SSL_TICKET_RETURN_IGNORE_RENEW;
  return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

// Recent gRPC versions replace verify_client() with their own callback after creating the context.
// So the first handshake restores verify_client(), and other handshakes wait until it is restored.
int restore_check(SSL* ssl, int*, void* argument) {
  std::call_once(static_cast<ClientCheck*>(argument)->is_restored, SSL_CTX_set_cert_verify_callback,
                 SSL_get_SSL_CTX(ssl), verify_client, argument);
  return SSL_CLIENT_HELLO_SUCCESS;
}

void attach_check(SSL_CTX* context, int slot, std::unique_ptr<ClientCheck> check) {
  SSL_CTX_set_cert_verify_callback(context, verify_client, check.get());
  SSL_CTX_set_client_hello_cb(context, restore_check, check.get());
  if (check->on_refused) {
    SSL_CTX_set_msg_callback(context, report_refusal);
    SSL_CTX_set_msg_callback_arg(context, check.get());
  }
  SSL_CTX_set_session_ticket_cb(context, nullptr, verify_ticket, nullptr);
  // Disable resumption by session id, which would bypass verify_ticket().
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  const int kept = SSL_CTX_set_ex_data(context, slot, check.release());
  CONCLAVE_CHECK(kept == 1, "OpenSSL keeps no data for a context");
}

// Returns the ex_data index of a context's ClientCheck. After the first call, OpenSSL calls back
// whenever a context is created or freed.
int check_slot() {
  static const int slot = SSL_CTX_get_ex_new_index(
      0, nullptr,
      [](void* context, void*, CRYPTO_EX_DATA*, int index, long, void*) {
        if (check_of_next_context == nullptr) return;
        attach_check(static_cast<SSL_CTX*>(context), index, std::move(check_of_next_context));
      },
      nullptr,
      [](void*, void* check, CRYPTO_EX_DATA*, int, long, void*) {
        delete static_cast<ClientCheck*>(check);
      });
  return slot;
}

}  // namespace

std::string peer_address_of(int socket) {
  SocketAddress peer{.size = sizeof(sockaddr_storage)};
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&peer.storage), &peer.size) != 0)
    return "a caller that has left";
  return peer.family() == AF_UNIX ? "a local caller" : Url{"", peer.ip(), peer.port()}.address();
}

void check_clients(ssl_ctx_st& context, const ClientRules& rules) {
  attach_check(&context, check_slot(), std::make_unique<ClientCheck>(rules, nullptr));
}

void check_clients_of_next_context(const ClientRules& rules,
                                   std::function<void(const std::string& why)> on_refused) {
  check_slot();
  check_of_next_context = std::make_unique<ClientCheck>(rules, std::move(on_refused));
}

CallerScope::CallerScope(int socket) {
  caller_slot();
  address_in_scope = peer_address_of(socket);
}

CallerScope::~CallerScope() {
  address_in_scope.reset();
}

std::string explain_failure(const ssl_st& connection) {
  const TlsCaller* caller = caller_of(&connection);
  const std::string who = caller != nullptr ? caller->address : "a caller";
  if (caller != nullptr && !caller->refused_certificate.empty()) {
    return who + " showed " + caller->refused_certificate;
  }
  const auto* check = static_cast<const ClientCheck*>(
      SSL_CTX_get_ex_data(SSL_get_SSL_CTX(&connection), check_slot()));
  if (check != nullptr && lacks_certificate()) {
    return who + " showed " + check->rules.explain_absence();
  }
  const char* reason = ERR_peek_error() != 0 ? ERR_reason_error_string(ERR_peek_error()) : nullptr;
  return reason != nullptr ? who + " failed in the handshake: " + reason : "";
}

}  // namespace conclave::tls
