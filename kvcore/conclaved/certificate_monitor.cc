#include "conclave/conclaved/certificate_monitor.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "conclave/base/metrics.h"
#include "conclave/base/text/format.h"

namespace conclave::server {
namespace {

// One file may serve as certificate, key and CA at once, and then has the server's own key.
bool holds_foreign_key(const tls::Pem& pem) {
  return pem.trusted_ca != pem.private_key && tls::holds_private_key(pem.trusted_ca);
}

// A certificate's file may also hold its key, which must not leave this process.
std::string first_certificate_in(const std::string& pem) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  const std::size_t begin = pem.find("-----BEGIN CERTIFICATE-----");
  const std::size_t end = pem.find(kEnd, begin);
  return end == std::string::npos ? "" : pem.substr(begin, end + kEnd.size() - begin) + "\n";
}

}  // namespace

CertificateMonitor::CertificateMonitor(Config& config, Log& log)
    : log_(log), is_proxy_(config.proxy.has_value()) {
  tls::Files& clients = config.front.tls;
  tls::Files& members = config.node.peer_tls;
  clients.on_refused = members.on_refused = [this](const std::string& text) { warn_once(text); };
  if (config.serves_clients_with_tls) {
    client_port_ = clients.shared =
        watch(clients, "clients", config.auto_tls ? "auto-tls" : "cert-file", "trusted-ca-file");
  }
  if (config.proxy) {
    const auto& store = config.proxy->tls;
    // The CA file may be a pipe, which can be read only once: by the proxy's client, not here.
    std::error_code unknown;
    const bool is_pipe = std::filesystem::is_other(store.ca_file, unknown);
    watch({store.cert_file, store.key_file, is_pipe ? "" : store.ca_file}, "store",
          "proxy-cert-file", "proxy-trusted-ca-file");
  } else if (config.serves_members_with_tls) {
    members.shared =
        watch(members, "members", config.peer_auto_tls ? "peer-auto-tls" : "peer-cert-file",
              "peer-trusted-ca-file");
    if (!members.client_certificate.empty()) {
      members.shared_for_dialling =
          watch(members.for_dialling(), "dialling", "peer-client-cert-file", nullptr);
    }
  }
}

std::shared_ptr<tls::Certificates> CertificateMonitor::watch(const tls::Files& files,
                                                             const char* port, const char* flag,
                                                             const char* ca_flag) {
  auto read = tls::Certificates::read(files);
  if (!read) return nullptr;
  if (!files.certificate.empty()) files_.push_back({flag, *read, port});
  if (!files.trusted_ca.empty() && ca_flag != nullptr) files_.push_back({ca_flag, *read, nullptr});
  return *read;
}

// Several ports often report the same fault in a shared file, so duplicates are dropped.
void CertificateMonitor::warn_once(const std::string& text) {
  {
    const std::lock_guard guard(mutex_);
    const std::time_t now = std::time(nullptr);
    if (std::exchange(warned_at_, now) != now) warned_.clear();
    if (!warned_.insert(text).second) return;
  }
  log_.warn(text);
}

void CertificateMonitor::check(std::time_t now) {
  if (files_.empty() || std::exchange(checked_at_, now) == now) return;
  std::vector<std::string> warnings;
  MetricsText ends;
  MetricsText soon;
  ends.begin("conclave_certificate_expiry_timestamp_seconds", "gauge",
             "When the certificate that is in use expires, in seconds since 1970.");
  soon.begin("conclave_certificate_expires_soon", "gauge",
             "1 if the certificate that is in use is near its end, or is not valid.");
  for (WatchedFile& file : files_) {
    const std::shared_ptr<const tls::Pem> pem = file.certificates->current(now);
    const tls::Validity validity = file.port != nullptr
                                       ? tls::validity_of_chain(pem->certificate)
                                       : tls::validity_of_authorities(pem->trusted_ca, now);
    const bool is_due = validity.expires_soon(now) || !validity.contains(now);
    ends.add({{"flag", file.flag}}, static_cast<double>(validity.not_after));
    soon.add({{"flag", file.flag}}, is_due ? 1 : 0);
    // A proxy's warnings are listed with the upstream member's warnings, so name the proxy.
    const std::string flag = (is_proxy_ ? "the proxy's --" : "--") + file.flag;
    if (file.port == nullptr && holds_foreign_key(*pem)) {
      warnings.push_back("the file in " + flag +
                         " holds a private key; if that is the CA's key, replace the CA");
    }
    if (!is_due) continue;
    warnings.push_back(formatted("the certificate in {} {}", flag, validity.describe(now)));
    log_expiry(file, validity, now);
  }
  const std::string clients = check_clients(now, warnings);
  const std::lock_guard guard(mutex_);
  warnings_ = std::move(warnings);
  metrics_ = ends.take() + soon.take() + clients;
}

std::string CertificateMonitor::check_clients(std::time_t now, std::vector<std::string>& warnings) {
  // A fleet's certificates tend to expire together, so only this many get a warning each.
  constexpr std::size_t kNamedMax = 10;
  if (!client_port_) return {};
  auto due = client_port_->clients().expiring(now);
  if (due.size() > kNamedMax) {
    warnings.push_back(formatted("the certificates of {} clients expire soon", due.size()));
    due.resize(kNamedMax);
  }
  MetricsText text;
  text.begin(
      "conclave_client_certificate_expiry_timestamp_seconds", "gauge",
      "When a client's certificate expires; only for the first ten that are near their end.");
  for (const auto& [name, host, validity, at] : due) {
    text.add({{"client", name}, {"address", host}}, static_cast<double>(validity.not_after));
    warnings.push_back(std::string("the certificate of the client ")
                           .append(name)
                           .append(" at ")
                           .append(host)
                           .append(" ") +
                       validity.describe(now));
  }
  return text.take();
}

void CertificateMonitor::log_expiry(WatchedFile& file, const tls::Validity& validity,
                                    std::time_t now) {
  constexpr std::time_t kDay_s = std::time_t{24} * 60 * 60;
  const std::string text = "the certificate in --" + file.flag + " " + validity.describe(now);
  if (text == file.logged && now - file.logged_at < kDay_s) return;
  file.logged = text;
  file.logged_at = now;
  const tls::Files& paths = file.certificates->files();
  const LogField path{"file", file.port != nullptr ? paths.certificate : paths.trusted_ca};
  if (validity.contains(now)) {
    log_.warn(text + "; renew it", {path});
  } else {
    log_.error(text + "; new connections fail", {path});
  }
}

void CertificateMonitor::report(std::time_t now) {
  for (WatchedFile& file : files_) file.logged.clear();
  checked_at_ = 0;
  check(now);
  for (const WatchedFile& file : files_) {
    if (file.port == nullptr) continue;
    if (const Result<void> loaded = file.certificates->last_reload(); !loaded) {
      log_.error("the former certificate stays in use",
                 {{"for", file.port}, {"error", loaded.error().message}});
      continue;
    }
    const auto validity = tls::validity_of_chain(file.certificates->current(now)->certificate);
    log_.info("new connections use the certificate as it is now",
              {{"for", file.port}, {"validity", validity.describe(now)}});
  }
}

std::vector<std::string> CertificateMonitor::warnings() const {
  const std::lock_guard guard(mutex_);
  return warnings_;
}

// If several ports share a file, the client port's copy is used, which is first in files_. That
// copy is the freshest, because the port checks the file for each new client.
std::vector<std::string> CertificateMonitor::own_certificates() const {
  std::set<std::string> paths;
  std::vector<std::string> shown;
  for (const WatchedFile& file : files_) {
    if (file.port == nullptr || !paths.insert(file.certificates->files().certificate).second) {
      continue;
    }
    std::string pem = first_certificate_in(file.certificates->last()->certificate);
    if (!pem.empty()) shown.push_back(std::move(pem));
  }
  return shown;
}

std::string CertificateMonitor::metrics() const {
  const std::lock_guard guard(mutex_);
  return metrics_;
}

}  // namespace conclave::server
