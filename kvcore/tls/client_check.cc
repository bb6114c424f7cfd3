#include "conclave/tls/client_check.h"

#include <atomic>
#include <cstddef>
#include <cstring>
#include <ctime>
#include <memory>
#include <utility>

#include <openssl/ssl.h>

#include "conclave/base/check.h"

namespace conclave::tls {
namespace {

// It is freed together with its context, which handshakes under way may still use after it was
// replaced.
struct ClientCheck {
  ClientCheck(ClientRules given, std::function<void(const std::string&)> tell)
      : rules(std::move(given)), on_refused(std::move(tell)) {}

  const ClientRules rules;
  const std::function<void(const std::string&)> on_refused;
  std::atomic<std::time_t> reported_in{0};  // the number of a period of ten seconds
};

thread_local std::unique_ptr<ClientCheck> check_of_next_context;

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

int judge_client(X509_STORE_CTX* handshake, void* argument) {
  ClientCheck& check = *static_cast<ClientCheck*>(argument);
  const std::time_t now = std::time(nullptr);
  const ChainVerdict verdict = check.rules.judge(shown_in(handshake), Purpose::client, now);
  X509_STORE_CTX_set_error(handshake, verdict.fault);
  if (verdict.fault != X509_V_OK) {
    if (check.on_refused && check.reported_in.exchange(now / 10) != now / 10) {
      check.on_refused(X509_verify_cert_error_string(verdict.fault));
    }
    return 0;
  }
  // The time travels in the session's tickets, also in those that are issued after a resumption.
  const auto* ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(handshake, SSL_get_ex_data_X509_STORE_CTX_idx()));
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &verdict.valid_until,
                                         sizeof(verdict.valid_until));
}

// A ticket that is ignored leads to a full handshake. Only the time needs a check: when the files
// change there is a new context, which cannot read the tickets of this one.
SSL_TICKET_RETURN judge_ticket(SSL*, SSL_SESSION* session, const unsigned char*, std::size_t,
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

void attach_check(SSL_CTX* context, int slot, std::unique_ptr<ClientCheck> check) {
  SSL_CTX_set_cert_verify_callback(context, judge_client, check.get());
  SSL_CTX_set_session_ticket_cb(context, nullptr, judge_ticket, nullptr);
  // Sessions that are resumed by their id would not pass judge_ticket().
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  const int kept = SSL_CTX_set_ex_data(context, slot, check.release());
  CONCLAVE_CHECK(kept == 1, "OpenSSL keeps no data for a context");
}

// Where a context keeps its check. From the first call on, OpenSSL reports each context that is
// made or freed.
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

void check_clients(ssl_ctx_st& context, const ClientRules& rules) {
  attach_check(&context, check_slot(), std::make_unique<ClientCheck>(rules, nullptr));
}

void check_clients_of_next_context(const ClientRules& rules,
                                   std::function<void(const std::string& why)> on_refused) {
  check_slot();
  check_of_next_context = std::make_unique<ClientCheck>(rules, std::move(on_refused));
}

}  // namespace conclave::tls
