#include "conclave/runner/health/probe.h"

#include <algorithm>
#include <filesystem>
#include <mutex>

#include <netdb.h>
#include <openssl/ssl.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"
#include "conclave/registry/instance.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave {
namespace {

constexpr std::size_t kProbeReasonBytesMax = 200;

Error wrong_target(std::string message) {
  return {Errc::invalid_argument, std::move(message)};
}

bool is_word_with(std::string_view text, std::string_view signs) {
  return !text.empty() && is_alphanumeric_or(text, signs);
}

// Parses an HTTP status, replacing a trailing "xx" with `digit`. Returns 0 if it is invalid.
int status_in(std::string_view text, char digit) {
  std::string digits = lower_cased(trimmed(text));
  if (digits.ends_with("xx")) std::ranges::replace(digits, 'x', digit);
  const int status = parse_integer<int>(digits).value_or(0);
  return status >= 200 && status <= 599 ? status : 0;
}

}  // namespace

bool ProbeTarget::is_address(std::string_view text) {
  text = trimmed(text);
  const std::size_t scheme = text.find(":/");
  if (scheme != text.npos && is_word_with(text.substr(0, scheme), "+.-")) return true;
  return parse_host_port(text.substr(0, text.find('/'))).has_value();
}

Result<ProbeTarget> ProbeTarget::parse(std::string_view url) {
  url = trimmed(url);
  const std::string scheme = lower_cased(url.substr(0, url.find("://")));
  ProbeTarget target;
  target.has_tls = scheme == "https" || scheme == "grpcs";
  if (scheme == "http" || scheme == "https") target.protocol = Protocol::http;
  if (scheme == "grpc" || scheme == "grpcs") target.protocol = Protocol::grpc;
  if (scheme.size() == url.size() || (target.protocol == Protocol::tcp && scheme != "tcp")) {
    return wrong_target("an address begins with http://, https://, grpc://, grpcs:// or tcp://");
  }
  std::string_view rest = url.substr(scheme.size() + 3);
  rest = rest.substr(0, rest.find('#'));
  std::string address(rest.substr(0, rest.find_first_of("/?")));
  rest.remove_prefix(address.size());
  if (address.contains('@')) {
    return wrong_target("an address has no user or password; send a header Authorization");
  }
  if (target.protocol == Protocol::http &&
      address.find(':', address.rfind(']') + 1) == std::string::npos) {
    address += target.has_tls ? ":443" : ":80";
  }
  Result<HostPort> at = parse_host_port(address);
  if (!at) return at.error();
  target.host = std::move(at->host);
  target.port = at->port;
  if (target.protocol == Protocol::http)
    target.path = (rest.starts_with('/') ? "" : "/") + percent_encoded(rest, " ");
  if (target.protocol == Protocol::tcp && !rest.empty()) {
    return wrong_target("tcp:// takes a host and a port, and no path");
  }
  if (target.protocol == Protocol::grpc && !rest.empty()) {
    if (rest.starts_with('?') || !is_utf8(rest)) {
      return wrong_target("grpc:// takes HOST:PORT or HOST:PORT/SERVICE");
    }
    target.path = rest.substr(1);
  }
  return target;
}

Result<void> ProbeTarget::add_header(std::string_view line) {
  // The value may be a secret, so no message repeats it.
  const std::size_t colon = line.find(':');
  std::string name = lower_cased(trimmed(line.substr(0, colon)));
  if (colon == line.npos || !is_word_with(name, "!#$%&'*+-.^_`|~")) {
    return wrong_target("a header is of the form 'NAME: VALUE'");
  }
  const std::string_view value = trimmed(line.substr(colon + 1));
  if (std::ranges::any_of(value, is_ascii_control)) {
    return wrong_target("the value of " + name + " has a line end or another control character");
  }
  if (name == "connection" || name == "content-length" || name == "transfer-encoding") {
    return wrong_target("the check sets " + name + " by itself");
  }
  headers.emplace_back(std::move(name), value);
  return {};
}

Result<void> ProbeTarget::set_statuses(std::string_view list) {
  Statuses parsed;
  for (const std::string_view range : split_at(list, ',')) {
    const std::size_t dash = range.find('-');
    const int from = status_in(range.substr(0, dash), '0');
    const int to = status_in(dash == range.npos ? range : range.substr(dash + 1), '9');
    if (from == 0 || to < from) {
      return wrong_target("\"" + std::string(range) +
                          "\" is no status from 200 to 599, and no range such as 200-299");
    }
    parsed.emplace_back(from, to);
  }
  statuses = std::move(parsed);
  return {};
}

std::string ProbeTarget::authority() const {
  for (const auto& [name, value] : headers) {
    if (name == "host") return value;
  }
  return Url{"", host, port}.address();
}

Probe::Probe(ProbeTarget target)
    : target_(std::move(target)), lookups_(std::make_shared<HostLookups>(target_.port)) {
  if (!target_.has_tls || !target_.trusted_ca.empty() || target_.trusts_any) return;
  // Share one copy of the system's CAs, because a process may have thousands of probes.
  static std::mutex mutex;
  static std::weak_ptr<X509_STORE> shared;
  const std::lock_guard lock(mutex);
  system_cas_ = shared.lock();
  if (system_cas_) return;
  system_cas_.reset(X509_STORE_new(), X509_STORE_free);
  X509_STORE_set_default_paths(system_cas_.get());
  shared = system_cas_;
}

Result<Probe> Probe::make(ProbeTarget target) {
  Probe probe(std::move(target));
  if (const auto context = probe.tls_context(); !context) return context.error();
  return probe;
}

Result<std::vector<SocketAddress>> Probe::resolve(Instant deadline,
                                                  const std::stop_token& stop) const {
  if (auto numeric = resolve_host(target_.host, target_.port, AI_NUMERICHOST)) return numeric;
  Error failure{Errc::io, "the name " + target_.host + " is not resolved in time"};
  const auto learn = [&](const std::vector<HostLookups::Answer>& responses) {
    for (const auto& [host, addresses, at] : responses) {
      if (!addresses) failure.message = host + ": " + addresses.error().message;
      if (addresses || addresses.error().code == Errc::not_found)
        known_addresses_ = addresses.value_or(std::vector<SocketAddress>());
    }
  };
  // If an earlier check's lookup is still running, wait for it, so that lookups do not pile up.
  learn(lookups_->take_responses());
  if (!lookups_->is_busy()) lookups_->ask(target_.host);
  // If an address is known, give DNS only a tenth of the timeout, so the check still has time.
  if (!known_addresses_.empty()) deadline -= (deadline - BootClock::now()) * 9 / 10;
  learn(lookups_->await_responses(deadline, stop));
  if (known_addresses_.empty()) return failure;
  return known_addresses_;
}

Result<std::shared_ptr<SSL_CTX>> Probe::tls_context() const {
  if (!target_.has_tls) return std::shared_ptr<SSL_CTX>();
  const std::shared_ptr<SSL_CTX> made(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX* const context = made.get();
  CONCLAVE_CHECK(context != nullptr, "OpenSSL makes no context");
  SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE);
  SSL_CTX_set_verify(context, target_.trusts_any ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  // Allow the trusted file to hold the server's own certificate or an intermediate certificate.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  const auto unusable = [](const std::string& file) {
    return Error{Errc::io, "the TLS file " + file + " cannot be used: " + take_tls_reason()};
  };
  // Check the sizes first, as OpenSSL has no limit. Skip pipes, which can be read only once.
  for (const std::string& file : {target_.trusted_ca, target_.certificate, target_.private_key}) {
    if (std::error_code unknown; std::filesystem::is_fifo(file, unknown)) continue;
    if (const auto bytes = read_file_if_present(file); !bytes) return bytes.error();
  }
  if (!target_.trusted_ca.empty()) {
    if (SSL_CTX_load_verify_file(context, target_.trusted_ca.c_str()) != 1) {
      return unusable(target_.trusted_ca);
    }
  } else if (system_cas_) {
    SSL_CTX_set1_cert_store(context, system_cas_.get());
  }
  if (target_.certificate.empty()) return made;
  // OpenSSL would ask at the terminal for the password of an encrypted key.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  if (SSL_CTX_use_certificate_chain_file(context, target_.certificate.c_str()) != 1) {
    return unusable(target_.certificate);
  }
  if (SSL_CTX_use_PrivateKey_file(context, target_.private_key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return unusable(target_.private_key);
  }
  return made;
}

Result<void> Probe::run(Duration timeout, const std::stop_token& stop) const {
  const Instant deadline = BootClock::now() + timeout;
  const auto addresses = resolve(deadline, stop);
  if (!addresses) return addresses.error();
  const auto context = tls_context();
  if (!context) return context.error();
  ProbeConnection connection(deadline, stop);
  Result<void> opened = connection.open(target_, *addresses, context->get());
  if (!opened || target_.protocol == ProbeTarget::Protocol::tcp) return opened;
  const Result<void> verdict = target_.protocol == ProbeTarget::Protocol::http
                                   ? ask_by_http(connection, target_)
                                   : ask_by_grpc(connection, target_);
  if (verdict) return {};
  // Sanitize the message, because it quotes the server and goes to a terminal or a log.
  std::string reason = as_utf8(verdict.error().message.substr(0, kProbeReasonBytesMax));
  std::ranges::replace_if(reason, is_ascii_control, ' ');
  return Error{Errc::io, std::move(reason)};
}

}  // namespace conclave
